// Package node is how the engine reaches the files and credentials of its machine on
// behalf of a configuration. It enforces what the node's owner allows; package engine
// reports the refusals. A test fails if another part of the engine goes around it.
package node

import (
	"crypto/tls"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// maxFileBytes bounds a file that is read into memory. Keys, certificates and queries
// are far smaller.
const maxFileBytes = 16 << 20

// Access is what one configuration may use. A nil Access allows everything, as for the
// node's own file.
type Access struct {
	Allow krakendfile.AllowList
	// Destinations may receive credentials whatever Allow says. See Destination.String.
	Destinations []string
}

// Open opens a file or folder for reading. If it is not allowed, the error wraps
// krakendfile.ErrNotAllowed.
func (a *Access) Open(name string) (*os.File, error) {
	if a == nil {
		return os.Open(name)
	}
	path, err := absolute(name)
	if err != nil {
		return nil, err
	}
	return a.Allow.Open(path)
}

// Check returns nil if name is empty or allowed. It only serves early errors: the file must
// still be opened with Open.
func (a *Access) Check(name string) error {
	if a == nil || name == "" {
		return nil
	}
	path, err := absolute(name)
	if err == nil {
		_, err = a.Allow.FindFile(path)
	}
	return err
}

// absolute is filepath.Abs without the cleaning, which would turn link/../file into
// another file than the one that the system opens.
func absolute(name string) (string, error) {
	if filepath.IsAbs(name) {
		return name, nil
	}
	dir, err := os.Getwd()
	return dir + "/" + name, err
}

// ReadFile returns the content of a file.
func (a *Access) ReadFile(name string) ([]byte, error) {
	f, err := a.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if len(data) > maxFileBytes {
		return nil, fmt.Errorf("%s is larger than %d MiB", name, maxFileBytes>>20)
	}
	return data, err
}

// KeyPair reads a certificate and its private key from PEM files.
func (a *Access) KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := a.ReadFile(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := a.ReadFile(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}
