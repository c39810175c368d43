// Package pki is the cluster's public key infrastructure: the authority, the
// certificates of nodes and managers, membership certificates for gossip, and both
// sides' TLS configurations. A certificate proves only identity. The registry
// decides whether a node still has access.
package pki
