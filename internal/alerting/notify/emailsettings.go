package notify

import (
	"errors"
	"fmt"
	"net"
	"net/mail"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// EmailSettings say who gets alerts by e-mail, and through which server.
type EmailSettings struct {
	// To has addresses, or lists of them with commas. Each address is one receiver, so one that
	// the server refuses delays no other.
	To []string
	// From is the sender's address. Empty means User.
	From string
	// URL is smtp://HOST[:PORT] for STARTTLS, smtps://HOST[:PORT] for TLS, or
	// smtp+insecure://HOST[:PORT] for a relay without encryption and login.
	URL string
	// User and PasswordFile are the login; both or neither. The file is read for each mail.
	User, PasswordFile string
	// HELO is the name with which the manager greets the server. Empty means the host name if that
	// has a domain, and otherwise the domain of From.
	HELO string
}

// The schemes of EmailSettings.URL.
const (
	schemeSTARTTLS = "smtp"
	schemeTLS      = "smtps"
	schemeInsecure = "smtp+insecure"
)

var defaultSMTPPorts = map[string]string{schemeSTARTTLS: "587", schemeTLS: "465", schemeInsecure: "25"}

// A mailbox is one recipient, and the way to reach it.
type mailbox struct {
	from, to mail.Address
	server   url.URL // It always has a port.
	helo     string
	// isStored says that it was entered through the API, so its server is a stranger.
	isStored bool
	login    *mailLogin // All mailboxes share it. It is nil without a user.
}

// targets returns one target for each address.
func (s EmailSettings) targets() ([]target, error) {
	if len(s.To) == 0 {
		if s.URL != "" {
			return nil, errors.New("--alert-smtp-url needs --alert-email, the address that gets the alerts")
		}
		return nil, nil
	}
	server, err := parseSMTPURL(s.URL)
	if err != nil {
		return nil, fmt.Errorf("--alert-smtp-url: %w", err)
	}
	if err := s.checkLogin(server.Scheme); err != nil {
		return nil, err
	}
	if s.From == "" {
		s.From = s.User
	}
	from, err := mail.ParseAddress(s.From)
	if err != nil {
		return nil, fmt.Errorf("--alert-email-from: want the sender's address, such as binnacle@example.com: %w", err)
	}
	if s.HELO != "" && !isHELOName(s.HELO) {
		return nil, fmt.Errorf("--alert-smtp-helo %q: want a full host name such as binnacle.example.com, or an address such as [192.0.2.1]", s.HELO)
	}
	login := newMailLogin(s.User, func() (string, error) { return readPassword(s.PasswordFile) })
	var all []target
	for _, list := range s.To {
		addresses, err := mail.ParseAddressList(list)
		if err != nil || len(addresses) == 0 {
			return nil, fmt.Errorf("--alert-email %q: want an address such as ops@example.com, or several with commas", list)
		}
		for _, to := range addresses {
			if slices.ContainsFunc(all, func(t target) bool { return t.mailbox.to.Address == to.Address }) {
				continue
			}
			box := mailbox{from: *from, to: *to, server: *server, helo: s.HELO, login: login}
			all = append(all, target{format: formatEmail, mailbox: box, flag: "--alert-email"})
		}
	}
	return all, nil
}

func (s EmailSettings) checkLogin(scheme string) error {
	switch {
	case (s.User == "") != (s.PasswordFile == ""):
		return errors.New("--alert-smtp-user and --alert-smtp-password-file must be used together")
	case s.User == "":
		return nil
	case scheme == schemeInsecure:
		return errors.New("--alert-smtp-url: a password is sent only over TLS: use smtp:// or smtps://")
	}
	if _, err := readPassword(s.PasswordFile); err != nil {
		return fmt.Errorf("--alert-smtp-password-file: %w", err)
	}
	return nil
}

var errLoginInURL = errors.New("want no login in the URL: use --alert-smtp-user and --alert-smtp-password-file")

// parseSMTPURL adds the default port. Its errors do not quote the text, which may hold a password.
func parseSMTPURL(text string) (*url.URL, error) {
	if strings.Contains(text, "@") {
		return nil, errLoginInURL
	}
	u, err := url.Parse(text)
	isServer := err == nil && u.Hostname() != "" && u.RequestURI() == "/"
	if !isServer || defaultSMTPPorts[u.Scheme] == "" {
		return nil, errors.New("want smtp://HOST[:PORT] for STARTTLS, smtps://HOST[:PORT] for TLS, or smtp+insecure://HOST[:PORT]")
	}
	if u.Port() == "" {
		u.Host = net.JoinHostPort(u.Hostname(), defaultSMTPPorts[u.Scheme])
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); err != nil || port == 0 {
		return nil, errors.New("want a port from 1 to 65535")
	}
	if u.Scheme != schemeTLS && u.Port() == defaultSMTPPorts[schemeTLS] {
		return nil, errors.New("port 465 expects TLS from the start: use smtps://")
	}
	return u, nil
}
