package pagetls

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"time"

	"golang.org/x/time/rate"

	"github.com/binnacle-project/binnacle/internal/auth/certfiles"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// reloadInterval is how often a handshake checks the files for changes.
const reloadInterval = 10 * time.Second

// Files returns a configuration for the certificate chain and key in two PEM files,
// or an error if they do not load. It reloads them when they change. If a reload
// fails, it warns and keeps the last good pair.
func Files(certFile, keyFile string, log *slog.Logger) (*tls.Config, error) {
	p, err := certfiles.Load(certFile, keyFile, textfile.Read, log)
	if err != nil {
		return nil, fmt.Errorf("%s, %s: %w", certFile, keyFile, err)
	}
	reloads := &rate.Sometimes{Interval: reloadInterval}
	return config(func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		reloads.Do(p.Reload)
		return p.Certificate(), nil
	}), nil
}

// config returns the settings that Files and Auto share.
func config(get func(*tls.ClientHelloInfo) (*tls.Certificate, error)) *tls.Config {
	return &tls.Config{GetCertificate: get, MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1"}}
}
