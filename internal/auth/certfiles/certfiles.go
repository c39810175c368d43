// Package certfiles follows a TLS certificate and its key on disk. A renewed pair replaces the
// one in use, and a pair that is half written or does not match is ignored. The manager's page
// and the gateway use it.
package certfiles

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// WatchInterval is how often Watch reads the files.
const WatchInterval = time.Second

// ReadFunc returns the content of a file.
type ReadFunc func(name string) ([]byte, error)

// Pair is a certificate chain and its key in two PEM files. It is safe for concurrent use.
type Pair struct {
	certFile, keyFile string
	read              ReadFunc
	log               *slog.Logger
	state             atomic.Pointer[state]

	mu     sync.Mutex // serializes reloads, and guards loaded
	loaded digest     // of the pair in use
}

type state struct {
	cert    *tls.Certificate
	problem error
}

// content is what the files held at one time.
type content struct {
	cert, key []byte
	err       error
}

type digest [2][sha256.Size]byte

func (c content) digest() digest { return digest{sha256.Sum256(c.cert), sha256.Sum256(c.key)} }

// Load returns the pair in the two files, or an error if they do not hold one.
func Load(certFile, keyFile string, read ReadFunc, log *slog.Logger) (*Pair, error) {
	p := &Pair{certFile: certFile, keyFile: keyFile, read: read, log: log}
	c := p.content()
	cert, err := c.parse()
	if err != nil {
		return nil, err
	}
	p.loaded = c.digest()
	p.state.Store(&state{cert: cert})
	return p, nil
}

// File returns the name of the certificate's file.
func (p *Pair) File() string { return p.certFile }

// Certificate returns the last good pair, with its Leaf. It reads no file.
func (p *Pair) Certificate() *tls.Certificate { return p.state.Load().cert }

// Problem returns why the files are ignored, or nil if they hold the pair in use.
func (p *Pair) Problem() error { return p.state.Load().problem }

// Reload reads the files now.
func (p *Pair) Reload() { p.take(p.content()) }

// Watch reloads the files until ctx ends. It waits until two readings agree, because a renewal
// writes two files, and a chain that is cut between two certificates looks complete.
func (p *Pair) Watch(ctx context.Context) {
	tick := time.NewTicker(WatchInterval)
	defer tick.Stop()
	var last digest
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		c := p.content()
		if c.digest() == last {
			p.take(c)
		}
		last = c.digest()
	}
}

func (p *Pair) content() (c content) {
	if c.cert, c.err = p.read(p.certFile); c.err == nil {
		c.key, c.err = p.read(p.keyFile)
	}
	return c
}

func (c content) parse() (*tls.Certificate, error) {
	if c.err != nil {
		return nil, c.err
	}
	cert, err := tls.X509KeyPair(textfile.Decode(c.cert), textfile.Decode(c.key))
	if err == nil && cert.Leaf == nil { // GODEBUG can turn it off
		cert.Leaf, err = x509.ParseCertificate(cert.Certificate[0])
	}
	return &cert, err
}

// take puts c in use if it is a good renewal. It logs each problem once.
func (p *Pair) take(c content) {
	p.mu.Lock()
	defer p.mu.Unlock()
	old := p.state.Load()
	if c.err == nil && c.digest() == p.loaded {
		p.state.Store(&state{cert: old.cert})
		return
	}
	cert, err := c.parse()
	if err == nil {
		err = checkRenewal(c.cert, cert.Leaf, old.cert.Leaf, time.Now())
	}
	if err != nil {
		if old.problem == nil || old.problem.Error() != err.Error() {
			p.log.Warn("could not load the certificate files; keeping the previous certificate", "file", p.certFile, "err", err)
			p.state.Store(&state{old.cert, err})
		}
		return
	}
	p.loaded = c.digest()
	p.state.Store(&state{cert: cert})
	p.log.Info("loaded a renewed certificate", "file", p.certFile, "expires", cert.Leaf.NotAfter)
}

// checkRenewal finds what crypto/tls accepts although clients would not.
func checkRenewal(chain []byte, leaf, old *x509.Certificate, now time.Time) error {
	for {
		block, rest := pem.Decode(chain)
		if block == nil {
			break
		}
		chain = rest
	}
	isValid := func(c *x509.Certificate) bool { return !now.Before(c.NotBefore) && !now.After(c.NotAfter) }
	switch {
	case bytes.Contains(chain, []byte("-----BEGIN")) || bytes.HasPrefix(bytes.TrimSpace(chain), []byte("-")):
		return errors.New("the last certificate of the chain is incomplete")
	case isValid(old) && !isValid(leaf):
		return fmt.Errorf("the new certificate is valid only from %s to %s", leaf.NotBefore.UTC().Format(time.RFC3339), leaf.NotAfter.UTC().Format(time.RFC3339))
	}
	return nil
}
