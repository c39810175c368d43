package main

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/secretfile"
)

// receiverFlags describe a stored receiver.
type receiverFlags struct {
	api.ReceiverSettings
	severity                       string
	urlFile, keyFile, passwordFile string
	tests                          bool
}

func (o *receiverFlags) register(f *pflag.FlagSet) {
	f.StringVar(&o.Format, "format", "", "`FORMAT` of its messages: slack, teams, discord, telegram, googlechat, ntfy, json, pagerduty or email")
	f.StringVar(&o.URL, "url", "", "`URL` of a chat's webhook, a topic of ntfy or a webhook of your own")
	f.StringVar(&o.urlFile, "url-file", "", "`FILE` with that URL, or -")
	f.StringVar(&o.keyFile, "key-file", "", "`FILE` with the integration key of a PagerDuty service, or -")
	f.StringVar(&o.To, "to", "", "`ADDRESS` of a mailbox")
	f.StringVar(&o.From, "from", "", "`ADDRESS` that its mails come from (default --user)")
	f.StringVar(&o.Server, "server", "", "`URL` of the mail server: smtp://HOST for STARTTLS, smtps://HOST for TLS, or smtp+insecure://HOST; "+
		"or that of PagerDuty's Events API outside the US")
	f.StringVar(&o.User, "user", "", "`USER` that logs in to the mail server")
	f.StringVar(&o.passwordFile, "password-file", "", "`FILE` with the password of --user, or -")
	f.StringVar(&o.severity, "severity", "", "lowest `SEVERITY` that it gets: critical or warning (default all)")
	f.StringSliceVar(&o.Services, "services", nil, "the only services that it hears of; ! before one of the `NAMES` excludes it")
	f.StringSliceVar(&o.Environments, "environments", nil, "the only environments that it hears of; ! before one of the `NAMES` excludes it")
	f.StringVar(&o.Weekly, "weekly", "", "`TIME` of the weekly message of a chat or a mailbox, such as 'mon 09:00 Europe/Berlin'")
	f.BoolVar(&o.tests, "test", false, "first send a test alert, and save only if it is accepted")
}

// apply copies the flags that were given into some settings, and reads the secrets.
func (o *receiverFlags) apply(cmd *cobra.Command, s *api.ReceiverSettings) error {
	if o.URL != "" && o.urlFile != "" {
		return errors.New("--url and --url-file cannot be combined: use one of them")
	}
	for name, set := range map[string]func(){
		"format":       func() { s.Format = o.Format },
		"url":          func() { s.URL = o.URL },
		"to":           func() { s.To = o.To },
		"from":         func() { s.From = o.From },
		"server":       func() { s.Server = o.Server },
		"user":         func() { s.User = o.User },
		"severity":     func() { s.Severity = api.Severity(o.severity) },
		"services":     func() { s.Services = o.Services },
		"environments": func() { s.Environments = o.Environments },
		"weekly":       func() { s.Weekly = o.Weekly },
	} {
		if cmd.Flags().Changed(name) {
			set()
		}
	}
	return errors.Join(
		readSecretFlag(cmd, "url-file", &s.URL),
		readSecretFlag(cmd, "key-file", &s.Key),
		readSecretFlag(cmd, "password-file", &s.Password),
	)
}

// readSecretFlag reads the one line of the file that a flag names, if it names one. A hyphen stands for the standard input.
func readSecretFlag(cmd *cobra.Command, flag string, secret *string) error {
	path := cmd.Flag(flag).Value.String()
	if path == "" {
		return nil
	}
	text, err := readSecretText(cmd.InOrStdin(), path)
	if err != nil {
		return fmt.Errorf("--%s: %w", flag, err)
	}
	var lines []string
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\r' || r == '\n' }) {
		if strings.TrimSpace(line) != "" {
			lines = append(lines, line)
		}
	}
	if len(lines) != 1 {
		return fmt.Errorf("--%s: want exactly one line", flag)
	}
	*secret = lines[0]
	return nil
}

func readSecretText(stdin io.Reader, path string) (string, error) {
	if path != "-" {
		return secretfile.Read(path)
	}
	return secretfile.ReadFrom(stdin)
}
