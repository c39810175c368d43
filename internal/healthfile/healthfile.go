// Package healthfile lets the health check of a container find the program in it. The program
// writes the address of its health endpoint into a file, so the check follows flags, variables
// and reloads without reading any of them. The images name that file in Variable.
//
// The file holds one URL. Its scheme is http or https, or tcp if there is no health endpoint.
package healthfile

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
)

// Variable is the environment variable that names the file.
const Variable = "BINNACLE_HEALTH_FILE"

// Endpoint is where a program shows whether it is ready.
type Endpoint struct {
	// Addr is the HOST:PORT that the program listens on. An empty or unspecified host means loopback.
	Addr string
	TLS  bool
	// Path is empty if the program has no health endpoint.
	Path string
}

func (e Endpoint) url() *url.URL {
	u := &url.URL{Scheme: "http", Host: e.Addr, Path: e.Path}
	host, port, _ := net.SplitHostPort(e.Addr) // A faulty address fails when it is dialed.
	if host == "" || net.ParseIP(host).IsUnspecified() {
		u.Host = net.JoinHostPort("127.0.0.1", port)
	}
	switch {
	case e.Path == "":
		u.Scheme = "tcp"
	case e.TLS:
		u.Scheme = "https"
	}
	return u
}

// Publish writes e into the file that Variable names, if any. It only logs a failure, because
// the program can serve without the file.
func Publish(e Endpoint, log *slog.Logger) {
	file := os.Getenv(Variable)
	if file == "" {
		return
	}
	// The check may run as another user, and must not read half a file.
	next := file + ".new"
	err := os.WriteFile(next, []byte(e.url().String()+"\n"), 0o644)
	if err == nil {
		err = os.Rename(next, file)
	}
	if err != nil {
		log.Warn("the health check cannot learn this program's address; set "+Variable+" to a file that the program can write", "err", err)
	}
}

// ErrNotPublished means that no program has written the file.
var ErrNotPublished = errors.New("no program has published its health endpoint")

// Check asks the program that has published its endpoint. If that program works, Check returns
// "ready", or a sentence that says why only its port could be checked.
func Check(ctx context.Context) (status string, err error) {
	file := os.Getenv(Variable)
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return "", ErrNotPublished
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", Variable, err)
	}
	u, ok := parse(string(text))
	if !ok {
		return "", fmt.Errorf("%s: %s holds no health endpoint: name a file that nothing else uses, and restart the program", Variable, file)
	}
	if u.Scheme == "tcp" {
		return checkPort(ctx, u.Host)
	}
	return checkURL(ctx, u)
}

func parse(text string) (u *url.URL, ok bool) {
	u, err := url.Parse(strings.TrimSpace(text))
	if err != nil {
		return nil, false
	}
	hasAddress := u.Hostname() != "" && u.Port() != ""
	return u, hasAddress && slices.Contains([]string{"http", "https", "tcp"}, u.Scheme)
}

func checkPort(ctx context.Context, addr string) (string, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return "", err
	}
	return "listening; readiness is unknown, because the health endpoint is disabled", conn.Close()
}

func checkURL(ctx context.Context, u *url.URL) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return "", err
	}
	var wantsCertificate atomic.Bool
	// The certificate names the public host, not loopback. Not verifying it is safe here: this
	// transport sends no secret, follows no redirect, uses no proxy, and makes only this request.
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{
		InsecureSkipVerify: true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			wantsCertificate.Store(true)
			return &tls.Certificate{}, nil
		},
	}}
	resp, err := transport.RoundTrip(req)
	isRefusedAsClient := err != nil && wantsCertificate.Load() && ctx.Err() == nil
	if isRefusedAsClient {
		return "listening; readiness is unknown, because the port requires a client certificate", nil
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", u, err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s answers %s", u, resp.Status)
	}
	return "ready", nil
}
