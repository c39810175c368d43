package notify

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/internal/auth/secretfile"
	"github.com/binnacle-project/binnacle/internal/auth/secreturl"
)

// DefaultRepeat is the default of Settings.Repeat, and that of Alertmanager.
const DefaultRepeat = 4 * time.Hour

// DefaultTimeout is the default of Settings.Timeout. Mail servers delay their greeting and scan a
// mail before they take it, and some webhooks do their work before they respond.
const DefaultTimeout = 30 * time.Second

// maxTimeout is the upper bound of Settings.Timeout.
const maxTimeout = 5 * time.Minute

// Settings are what an operator chooses.
type Settings struct {
	// Alertmanagers are base URLs. AlertmanagerTokenFile holds a bearer token for them.
	Alertmanagers         []string
	AlertmanagerTokenFile string
	// Webhooks have the form [FORMAT=]URL, and WebhookFiles [FORMAT=]FILE, where the
	// file holds the URL. FORMAT is slack, teams, discord, telegram, googlechat, ntfy or json, the default.
	Webhooks, WebhookFiles []string
	// PagerDutyKeyFiles each hold the integration key of a service. They need PagerDutyURL.
	PagerDutyKeyFiles []string
	PagerDutyURL      string
	// Email names the mailboxes and their server.
	Email EmailSettings
	// Severities have the form RECEIVER=SEVERITY, and Groups RECEIVER=GROUP[,GROUP]. They limit
	// a receiver, such as slack-1, or all of a format, such as slack.
	Severities, Groups []string
	// Services and Environments have the form RECEIVER=NAME[,NAME]. An exclamation mark before a name excludes it.
	Services, Environments []string
	// Weekly have the form RECEIVER=WEEKDAY TIME ZONE. They ask for the weekly message.
	Weekly []string
	// Repeat is the time after which a webhook is told again of an alert that still
	// fires; 0 means never.
	Repeat time.Duration
	// Timeout bounds one request to a receiver, or one session with the mail server; 0 means DefaultTimeout.
	Timeout time.Duration
	// PageURL is where browsers reach the manager. Messages link to it if it is set.
	PageURL string
}

// Validate names the flag at fault. Its errors hold no URL.
func (s Settings) Validate() error {
	targets, err := s.targets()
	if err == nil {
		_, err = s.choices(targets)
	}
	return err
}

// choices returns those of each target.
func (s Settings) choices(targets []target) ([]choices, error) {
	all := make([]choices, len(targets))
	filters, err := s.filters(targets)
	for i, t := range targets {
		all[i] = choices{filter: filters[i], mailbox: t.mailbox}
	}
	return all, errors.Join(err, s.setWeeklyTimes(targets, all))
}

// nextSetting matches the comma before a further RECEIVER= in one value. A variable cannot be repeated like a flag.
var nextSetting = regexp.MustCompile(`,[,\s]*((?:alertmanager|json|slack|teams|discord|telegram|googlechat|ntfy|pagerduty|email)(?:-\d+)?=)`)

// splitSettings returns each RECEIVER=VALUE of some values on its own.
func splitSettings(values []string) (settings []string) {
	const separator = "\x00" // No argument and no variable can have it.

	for _, value := range values {
		value = nextSetting.ReplaceAllString(strings.Trim(value, ", \t\r\n"), separator+"$1")
		for setting := range strings.SplitSeq(value, separator) {
			settings = append(settings, strings.TrimSpace(setting))
		}
	}
	return settings
}

func (s Settings) timeout() time.Duration { return cmp.Or(s.Timeout, DefaultTimeout) }

// target is where a receiver is and what it reads. Files are read for each request,
// so a secret can be replaced without a restart.
type target struct {
	format       string
	url, urlFile string // one of them
	tokenFile    string
	keyFile      string  // of PagerDuty
	mailbox      mailbox // of e-mail, in place of the others
	// flag is the one that gives it. A stored target has storedID instead, and key in place of keyFile.
	flag          string
	storedID, key string
}

func (t target) isStored() bool { return t.storedID != "" }

// id names a target in files and keys, so that the order of flags may change.
func (t target) id() string {
	if t.isStored() {
		return t.format + "-" + t.storedID
	}
	sum := sha256.Sum256([]byte(t.url + t.urlFile + t.keyFile + t.mailbox.to.Address))
	return fmt.Sprintf("%s-%x", t.format, sum[:8])
}

// routingKey returns the integration key of PagerDuty, or "" for other formats.
func (t target) routingKey() (string, error) {
	if t.format != formatPagerDuty {
		return "", nil
	}
	if t.isStored() {
		return t.key, nil
	}
	key, err := secretfile.Word(t.keyFile)
	if err == nil && len(key) != routingKeyLength {
		return "", fmt.Errorf("%s has %d characters: want the %d of an integration key for the Events API v2", t.keyFile, len(key), routingKeyLength)
	}
	return key, err
}

func (s Settings) targets() ([]target, error) {
	var all []target
	var errs []error
	add := func(flag string, i int, t target) {
		t.flag, _, _ = strings.Cut(flag, " ")
		if t.keyFile != "" {
			t.flag = "--alert-pagerduty-key-file"
		}
		if _, err := t.address(); err != nil {
			errs = append(errs, fmt.Errorf("%s, number %d: %w", flag, i+1, err))
		} else if !slices.Contains(all, t) {
			all = append(all, t)
		}
	}
	for i, u := range s.Alertmanagers {
		add("--alertmanager-url", i, target{format: formatAlertmanager, url: u, tokenFile: s.AlertmanagerTokenFile})
	}
	for i, w := range s.Webhooks {
		format, u := splitFormat(w)
		add("--alert-webhook [discord=|telegram=|googlechat=|ntfy=|slack=|teams=|json=]URL", i, target{format: format, url: u})
	}
	for i, w := range s.WebhookFiles {
		format, file := splitFormat(w)
		add("--alert-webhook-file [discord=|telegram=|googlechat=|ntfy=|slack=|teams=|json=]FILE", i, target{format: format, urlFile: file})
	}
	for i, file := range s.PagerDutyKeyFiles {
		t := target{format: formatPagerDuty, url: s.PagerDutyURL, keyFile: file}
		if _, err := t.routingKey(); err != nil {
			errs = append(errs, fmt.Errorf("--alert-pagerduty-key-file, number %d: %w", i+1, err))
		}
		add("--alert-pagerduty-url", i, t)
	}
	mailboxes, err := s.Email.targets()
	all = append(all, mailboxes...)
	errs = append(errs, err)
	if s.AlertmanagerTokenFile != "" {
		if _, err := secretfile.Word(s.AlertmanagerTokenFile); err != nil {
			errs = append(errs, fmt.Errorf("--alertmanager-token-file: %w", err))
		}
	}
	if s.Repeat != 0 && s.Repeat < time.Minute {
		errs = append(errs, fmt.Errorf("--alert-repeat %v: want at least 1m, or 0 for never", s.Repeat))
	}
	if s.timeout() < time.Second || s.timeout() > maxTimeout {
		errs = append(errs, fmt.Errorf("--alert-timeout %v: want 1s to %v", s.Timeout, maxTimeout))
	}
	if s.PageURL != "" {
		if _, err := secreturl.Parse(s.PageURL); err != nil {
			errs = append(errs, fmt.Errorf("--alert-page-url: %w", err))
		}
	}
	return all, errors.Join(errs...)
}

func splitFormat(s string) (format, rest string) {
	format, rest, _ = strings.Cut(s, "=")
	switch format = strings.ToLower(format); format {
	case formatSlack, formatTeams, formatDiscord, formatTelegram, formatGoogleChat, formatNtfy, formatJSON:
		return format, rest
	}
	return formatJSON, s
}

const alertmanagerPath = "/api/v2/alerts"

// typedAddress returns the URL as the operator has given it, or that of the mail server.
func (t target) typedAddress() (u *url.URL, err error) {
	if t.format == formatEmail {
		return &t.mailbox.server, nil
	}
	text := t.url
	if t.urlFile != "" {
		if text, err = secretfile.Word(t.urlFile); err != nil {
			return nil, err
		}
	}
	return secreturl.Parse(text)
}

// address returns the URL to post to, or that of the mail server.
func (t target) address() (*url.URL, error) {
	u, err := t.typedAddress()
	if err != nil {
		return nil, err
	}
	if t.format == formatAlertmanager && !strings.HasSuffix(u.Path, alertmanagerPath) {
		u = u.JoinPath(alertmanagerPath)
	}
	switch t.format {
	case formatDiscord:
		return confirmedByDiscord(u), nil
	case formatTelegram:
		return u, checkTelegramURL(u)
	case formatNtfy:
		return u, checkNtfyURL(u)
	}
	return u, nil
}
