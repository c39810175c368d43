// Package pagetls provides the TLS configuration of the page and the operator API.
// It uses PEM files, which it reloads when they change, or its own certificate
// authority. Browsers refuse the cluster's Ed25519 key, so that authority has a
// separate P-256 key. Only package manager imports it.
package pagetls
