package api

import "time"

// What a node uses a certificate for.
const (
	CertificateServer = "server" // the tls block
	CertificateClient = "client" // client_tls, towards backends
)

// Certificate describes a TLS certificate that a node has in use.
type Certificate struct {
	// Use is CertificateServer or CertificateClient.
	Use  string `json:"use"`
	File string `json:"file"`
	// Names holds the first of its DNS names and IP addresses, or else its common name.
	Names  []string `json:"names,omitempty"`
	Issuer string   `json:"issuer,omitempty"`
	// Serial is in hexadecimal.
	Serial  string    `json:"serial"`
	Expires time.Time `json:"expires"`
	// Problem says why the node ignores what is in the files now. It is empty if they hold this certificate.
	Problem string `json:"problem,omitempty"`
}
