// Package mailserver runs the SMTP server of github.com/emersion/go-smtp for tests. It shares no
// code with the manager's client, and passes the mails that it takes to the test.
package mailserver

import (
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net"
	"net/http/httptest"
	"net/mail"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"
)

const (
	// User and Password are the login that a server with TLS requires.
	User     = "binnacle@example.com"
	Password = "four words with spaces"
	// Rejected is a word for which the server refuses a recipient or a subject.
	Rejected = "rejected"
)

// Server is a running server.
type Server struct {
	URL string
	// CAFile holds its certificate, which names 127.0.0.1 and is the same for all servers.
	CAFile string
	Mails  <-chan Mail
	// Logins counts the attempts to log in.
	Logins *atomic.Int64
	// Mechanisms has those that it offers for the login.
	Mechanisms *atomic.Pointer[[]string]
}

// Mail is a mail whose subject and body are decoded.
type Mail struct {
	Header mail.Header
	// Body is its plain text.
	Subject, Body, HTML string
	// HELO is the name with which the client has greeted.
	HELO string
}

// Answers reports whether mail programs show m in the thread of first. They share a reference, so that
// also holds behind a server that replaces each Message-ID.
func (m Mail) Answers(first Mail) bool {
	id := first.Header.Get("Message-ID")
	root := first.Header.Get("References")
	refers := m.Header.Get("In-Reply-To") == id && root != "" && m.Header.Get("References") == root+" "+id
	return refers && m.Header.Get("Message-ID") != id && m.Subject == "Re: "+first.Subject
}

// Parse reads a mail with plain text, and HTML as its alternative.
func Parse(r io.Reader) (Mail, error) {
	m, err := mail.ReadMessage(r)
	if err != nil {
		return Mail{}, err
	}
	subject, err := new(mime.WordDecoder).DecodeHeader(m.Header.Get("Subject"))
	if err != nil {
		return Mail{}, err
	}
	kind, params, err := mime.ParseMediaType(m.Header.Get("Content-Type"))
	if err != nil || kind != "multipart/alternative" {
		return Mail{}, fmt.Errorf("got the type %q; want multipart/alternative", m.Header.Get("Content-Type"))
	}
	parsed := Mail{Header: m.Header, Subject: subject}
	parts := multipart.NewReader(m.Body, params["boundary"])
	for _, text := range []*string{&parsed.Body, &parsed.HTML} {
		part, err := parts.NextPart()
		if err != nil {
			return Mail{}, err
		}
		body, err := io.ReadAll(part)
		if err != nil {
			return Mail{}, err
		}
		*text = strings.ReplaceAll(string(body), "\r\n", "\n")
	}
	return parsed, nil
}

// Start serves on loopback until the test ends. scheme is smtp for STARTTLS, smtps for TLS, or smtp+insecure.
func Start(t testing.TB, scheme string) *Server {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return Serve(t, scheme, ln)
}

// Serve is Start with a listener.
func Serve(t testing.TB, scheme string, ln net.Listener) *Server {
	t.Helper()
	lender := httptest.NewTLSServer(nil) // Only its certificate is used.
	lender.Close()
	caFile := filepath.Join(t.TempDir(), "ca.pem")
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: lender.Certificate().Raw})
	if err := os.WriteFile(caFile, ca, 0o600); err != nil {
		t.Fatal(err)
	}

	mails := make(chan Mail, 100)
	logins := new(atomic.Int64)
	mechanisms := new(atomic.Pointer[[]string])
	mechanisms.Store(&[]string{sasl.Plain})
	isRelay := scheme == "smtp+insecure"
	server := smtp.NewServer(smtp.BackendFunc(func(c *smtp.Conn) (smtp.Session, error) {
		// Postfix does the same with reject_non_fqdn_helo_hostname.
		if !strings.ContainsAny(c.Hostname(), ".[") {
			return nil, &smtp.SMTPError{Code: 504, Message: "need a fully qualified host name"}
		}
		return &session{mails: mails, logins: logins, mechanisms: *mechanisms.Load(), helo: c.Hostname(), admitted: isRelay}, nil
	}))
	if !isRelay {
		server.TLSConfig = &tls.Config{Certificates: lender.TLS.Certificates}
	}
	if scheme == "smtps" {
		ln = tls.NewListener(ln, server.TLSConfig)
	}
	go func() { _ = server.Serve(ln) }() // It ends with Close.
	t.Cleanup(func() { _ = server.Close() })
	return &Server{URL: scheme + "://" + ln.Addr().String(), CAFile: caFile, Mails: mails, Logins: logins, Mechanisms: mechanisms}
}

// session implements smtp.AuthSession.
type session struct {
	mails      chan<- Mail
	logins     *atomic.Int64
	mechanisms []string
	helo       string
	admitted   bool
}

func (s *session) AuthMechanisms() []string { return s.mechanisms }

func (s *session) Auth(string) (sasl.Server, error) {
	return sasl.NewPlainServer(func(_, user, password string) error {
		s.logins.Add(1)
		s.admitted = user == User && password == Password
		if !s.admitted {
			return &smtp.SMTPError{Code: 535, Message: "wrong password " + password}
		}
		return nil
	}), nil
}

func (s *session) Mail(string, *smtp.MailOptions) error {
	if !s.admitted {
		return &smtp.SMTPError{Code: 530, Message: "authentication required"} // as in RFC 4954
	}
	return nil
}

func (s *session) Rcpt(to string, _ *smtp.RcptOptions) error {
	if strings.Contains(to, Rejected) {
		return &smtp.SMTPError{Code: 550, Message: "no such user"}
	}
	return nil
}

func (s *session) Data(r io.Reader) error {
	m, err := Parse(r)
	if err != nil {
		return err
	}
	if strings.Contains(m.Subject, Rejected) {
		return &smtp.SMTPError{Code: 554, Message: "this looks like spam"}
	}
	m.HELO = s.helo
	s.mails <- m
	return nil
}

func (s *session) Reset() {}

func (s *session) Logout() error { return nil }
