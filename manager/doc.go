// Package manager assembles the manager: it opens the stores, gives every
// feature what it asks for, and runs the servers. Open is one straight function
// that shows the whole graph. The routes of :9897 are in manager/operatorapi,
// those of :9899 in manager/nodeapi. What a feature decides, it decides in its own
// package; here features meet, and nothing else imports them all.
package manager
