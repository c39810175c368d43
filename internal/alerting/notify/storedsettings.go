package notify

import (
	"cmp"
	"errors"
	"fmt"
	"net/mail"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/secreturl"
)

// This file reads the settings of a stored receiver. They can name no file and no variable. Its errors name the
// field at fault, and quote no secret.

// A Stored is a receiver in the control state.
type Stored struct {
	// ID names its conversations. A receiver with another destination has another.
	ID       string               `json:"id"`
	Settings api.ReceiverSettings `json:"settings"`
	// Added is when it got its ID, and WeeklySince when it got its weekly time.
	Added       time.Time `json:"added"`
	WeeklySince time.Time `json:"weekly_since,omitzero"`
	// Removed is set once it only gets the ends of its open alerts.
	Removed time.Time `json:"removed,omitzero"`
}

// storedFormats has those that a stored receiver can have.
var storedFormats = []string{formatSlack, formatTeams, formatDiscord, formatTelegram, formatGoogleChat, formatNtfy, formatJSON, formatPagerDuty, formatEmail}

// guard makes the connections of all stored receivers.
var guard = secreturl.NewGuard()

// Tidy returns settings without the spaces that copying adds, and with the format that follows from them if they
// have none. It leaves the password as it is.
func Tidy(s api.ReceiverSettings) api.ReceiverSettings {
	isSpace := func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }
	for _, field := range []*string{&s.Name, &s.Format, &s.URL, &s.Key, &s.Server, &s.To, &s.From, &s.User, &s.Weekly} {
		*field = strings.TrimFunc(*field, isSpace)
	}
	s.Format = strings.ToLower(s.Format)
	u, err := secreturl.Parse(s.URL)
	switch {
	case s.Format != "":
	case s.Key != "":
		s.Format = formatPagerDuty
	case s.To != "":
		s.Format = formatEmail
	case err == nil:
		s.Format = formatOfURL(u)
	}
	return s
}

// Check returns what is wrong with the settings of a stored receiver, or nil.
func Check(s api.ReceiverSettings) error {
	_, _, err := Stored{Settings: s}.read()
	return err
}

// OutlastsRemoval reports whether a receiver keeps a state for each alert, which only an end closes.
func (s Stored) OutlastsRemoval() bool { return s.Settings.Format == formatPagerDuty }

// Destination is the destination of a receiver with some valid settings.
func Destination(s api.ReceiverSettings) string {
	t, _, _ := Stored{ID: "any", Settings: s}.read() // The caller has checked them.
	return t.destination()
}

// destination returns a text that is equal for targets whose messages go to the same place, or "" if its files
// cannot be read. It holds a secret.
func (t target) destination() string {
	address, addressErr := t.typedAddress()
	key, keyErr := t.routingKey()
	if addressErr != nil || keyErr != nil { // A delivery reports the error.
		return ""
	}
	server := address.String()
	if t.format == formatEmail { // Only a flag has the login in its address.
		server = address.Scheme + "://" + address.Host
	}
	return strings.Join([]string{t.format, server, key, t.mailbox.to.Address}, " ")
}

// SameServer reports whether the secret of some settings may be used for others. A password that followed a change
// of the server, the port or the encryption could be read by whoever runs the new one.
func SameServer(a, b api.ReceiverSettings) bool {
	server := func(s api.ReceiverSettings) string {
		if u, err := parseSMTPURL(s.Server); err == nil {
			return u.Scheme + "://" + u.Host
		}
		return cmp.Or(s.Server, DefaultPagerDutyURL)
	}
	return a.Format == b.Format && a.User == b.User && server(a) == server(b)
}

func (s Stored) read() (t target, c choices, err error) {
	t = target{format: s.Settings.Format, storedID: s.ID}
	if err := checkFields(s.Settings); err != nil {
		return t, c, err
	}
	switch t.format {
	case formatEmail:
		t.mailbox, err = readMailbox(s.Settings)
	case formatPagerDuty:
		t.key = s.Settings.Key
		t.url = cmp.Or(s.Settings.Server, DefaultPagerDutyURL)
		err = checkPagerDuty(t)
	default:
		t.url = s.Settings.URL
		err = inField("url", checkAddress(t))
	}
	if err != nil {
		return t, c, err
	}
	c = choices{mailbox: t.mailbox, weeklySince: s.WeeklySince, isRemoved: !s.Removed.IsZero()}
	return t, c, c.read(s.Settings)
}

// checkFields refuses an unknown format, a field that it does not use, and one that is too long for the control state.
func checkFields(s api.ReceiverSettings) error {
	const maxFieldBytes = 2000

	if !slices.Contains(storedFormats, s.Format) {
		return errors.New("format: want one of " + strings.Join(storedFormats, ", ") + "; json is for a webhook of your own")
	}
	isMail, isPagerDuty := s.Format == formatEmail, s.Format == formatPagerDuty
	for _, f := range []struct {
		name, value string
		isUsed      bool
	}{
		{"url", s.URL, !isMail && !isPagerDuty},
		{"key", s.Key, isPagerDuty},
		{"server", s.Server, isMail || isPagerDuty},
		{"to", s.To, isMail},
		{"from", s.From, isMail},
		{"user", s.User, isMail},
		{"password", s.Password, isMail},
		{"weekly", s.Weekly, isChat(s.Format)},
		{"services", strings.Join(s.Services, ","), true},
		{"environments", strings.Join(s.Environments, ","), true},
	} {
		switch {
		case f.value != "" && !f.isUsed:
			return fmt.Errorf("%s: the format %s does not take it", f.name, s.Format)
		case len(f.value) > maxFieldBytes, strings.ContainsAny(f.value, "\r\n\x00"):
			return fmt.Errorf("%s: want one line of at most %d bytes", f.name, maxFieldBytes)
		}
	}
	return nil
}

func checkAddress(t target) error {
	u, err := t.address()
	if err != nil {
		return err
	}
	return secreturl.CheckHost(u.Hostname())
}

func checkPagerDuty(t target) error {
	if len(t.key) != routingKeyLength {
		return fmt.Errorf("key: it has %d characters: want the %d of an integration key for the Events API v2", len(t.key), routingKeyLength)
	}
	if strings.ContainsAny(t.url, "@?#") { // Admins can read the server back.
		return errors.New("server: want a URL without a login or a query, such as " + DefaultPagerDutyURL)
	}
	return inField("server", checkAddress(t))
}

func readMailbox(s api.ReceiverSettings) (box mailbox, _ error) {
	server, err := parseSMTPURL(s.Server)
	if errors.Is(err, errLoginInURL) {
		return box, errors.New("server: want no login in it: give the user and the password on their own")
	}
	if err == nil {
		err = secreturl.CheckHost(server.Hostname())
	}
	if err != nil {
		return box, inField("server", err)
	}
	to, err := mail.ParseAddress(s.To)
	if err != nil {
		return box, errors.New("to: want one address, such as ops@example.com; add a receiver for each further one")
	}
	from, err := mail.ParseAddress(cmp.Or(s.From, s.User))
	switch {
	case err != nil:
		return box, errors.New("from: want the sender's address, such as binnacle@example.com")
	case s.User == "" && s.Password != "":
		return box, errors.New("user: a password needs one")
	case s.User != "" && server.Scheme == schemeInsecure:
		return box, errors.New("server: a password is sent only over TLS: choose an encryption, which is smtp:// or smtps:// in a URL")
	case s.User != "" && s.Password == "":
		return box, errors.New("password: a user needs one")
	}
	login := newMailLogin(s.User, func() (string, error) { return s.Password, nil })
	return mailbox{from: *from, to: *to, server: *server, login: login, isStored: true}, nil
}

// read sets the filter and the weekly time.
func (c *choices) read(s api.ReceiverSettings) error {
	errs := []error{
		inField("services", addEach(&c.filter.names.Services, s.Services)),
		inField("environments", addEach(&c.filter.names.Environments, s.Environments)),
	}
	if s.Severity != "" {
		errs = append(errs, inField("severity", c.filter.setSeverity(string(s.Severity))))
	}
	if s.Weekly != "" {
		when, err := parseWeeklyTime(s.Weekly)
		errs = append(errs, inField("weekly", err))
		c.weekly = &when
	}
	return errors.Join(errs...)
}

func inField(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", name, err)
}
