package pagetls

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"
)

// reloadInterval is how often a handshake checks the files for changes.
const reloadInterval = 10 * time.Second

// Files returns a configuration for the certificate chain and key in two PEM files,
// or an error if they do not load. It reloads them when they change. If a reload
// fails, it warns and keeps the last good pair.
func Files(certFile, keyFile string, log *slog.Logger) (*tls.Config, error) {
	p := &pair{certFile: certFile, keyFile: keyFile, log: log}
	if err := p.load(p.stat()); err != nil {
		return nil, err
	}
	p.looked = time.Now()
	return config(p.get), nil
}

// config returns the settings that Files and Auto share.
func config(get func(*tls.ClientHelloInfo) (*tls.Certificate, error)) *tls.Config {
	return &tls.Config{GetCertificate: get, MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1"}}
}

// pair is a certificate on disk.
type pair struct {
	certFile, keyFile string
	log               *slog.Logger

	mu     sync.Mutex // guards what follows
	cert   *tls.Certificate
	seen   [2]stamp // of the files as last read, also when they did not load
	looked time.Time
}

// stamp identifies a version of a file.
type stamp struct {
	modified time.Time
	size     int64
}

func (p *pair) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := time.Now(); now.Sub(p.looked) >= reloadInterval {
		p.looked = now
		if at := p.stat(); at != p.seen {
			if err := p.load(at); err != nil {
				p.log.Warn("the new certificate of the page does not load: the old one stays", "err", err)
			} else {
				p.log.Info("the certificate of the page was read again", "file", p.certFile)
			}
		}
	}
	return p.cert, nil
}

// stat returns the state of both files; a missing one has the zero stamp.
func (p *pair) stat() (at [2]stamp) {
	for i, name := range []string{p.certFile, p.keyFile} {
		if fi, err := os.Stat(name); err == nil {
			at[i] = stamp{fi.ModTime(), fi.Size()}
		}
	}
	return at
}

// load reads the pair. at holds the files' stamps from before the read.
func (p *pair) load(at [2]stamp) error {
	p.seen = at
	cert, err := tls.LoadX509KeyPair(p.certFile, p.keyFile)
	if err != nil {
		return fmt.Errorf("%s, %s: %w", p.certFile, p.keyFile, err)
	}
	p.cert = &cert
	return nil
}
