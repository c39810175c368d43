package notify

import (
	"fmt"
	"log/slog"
	"net"
	"net/mail"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/mailserver"
)

func TestAllMailboxesShareOneRefusedLogin(t *testing.T) {
	o, server := mailOptions(t, schemeSTARTTLS)
	o.Email.To = []string{"a@example.com, b@example.com, c@example.com"}
	o.Email.PasswordFile = passwordFile(t, mailserver.Password+" \r\n \r\n")
	o.Email.HELO = "mon.example.com"
	n, _ := start(t, o)
	n.Update(down("a"))
	testkit.WaitFor(t, "each mailbox has tried twice", func() bool {
		return min(n.receivers[0].failures.Get(), n.receivers[1].failures.Get(), n.receivers[2].failures.Get()) >= 2
	})
	if got := server.Logins.Load(); got != 1 {
		t.Errorf("got %d logins; want 1", got)
	}
	problem := n.Test(t.Context(), "ann")[0].Error
	if got := server.Logins.Load(); got != 2 || !strings.Contains(problem, "ends with a space") || strings.Contains(problem, mailserver.Password) {
		t.Errorf("a test made %d logins in all, with the error %q; want 2, and a hint without the password", got, problem)
	}

	if err := os.WriteFile(o.Email.PasswordFile, []byte(mailserver.Password), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if m := testkit.Receive(t, server.Mails); m.HELO != o.Email.HELO {
			t.Errorf("got the greeting %q; want %q", m.HELO, o.Email.HELO)
		}
	}
}

func TestRefusedLoginIsTriedSeldom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		login := newMailLogin("ann", func() (string, error) { return "s3cret", nil })
		var minutes []int
		for minute := range 4 * 60 {
			_ = login.attempt(t.Context(), func(string) error { // Each attempt fails.
				minutes = append(minutes, minute)
				return errLoginRefused
			})
			testkit.Step(time.Minute)
		}
		if got, want := fmt.Sprint(minutes), "[0 2 6 14 30 62 122 182]"; got != want {
			t.Errorf("got logins in the minutes %s; want %s", got, want)
		}
	})
}

func TestHELOName(t *testing.T) {
	f := func(flag, host, from, local, want string) {
		t.Helper()
		b := mailbox{helo: flag, from: mail.Address{Address: from}}
		if got := b.heloName(host, &net.TCPAddr{IP: net.ParseIP(local)}); got != want {
			t.Errorf("flag %q, host %q, sender %q: got %q; want %q", flag, host, from, got, want)
		}
	}
	f("mx.example.org", "vm.example.net", "a@example.com", "192.0.2.1", "mx.example.org")
	f("[192.0.2.7]", "vm", "a@example.com", "192.0.2.1", "[192.0.2.7]")
	f("", "vm.example.net", "a@example.com", "192.0.2.1", "vm.example.net")
	for _, host := range []string{"binnacle", "", "localhost.localdomain", "my_vm.example.net", "10.0.0.1"} {
		f("", host, "a@example.com", "192.0.2.1", "example.com")
	}
	f("", "vm", "root@localhost", "192.0.2.1", "[192.0.2.1]")
	f("", "vm", "root@localhost", "2001:db8::1", "[IPv6:2001:db8::1]")

	for _, name := range []string{"binnacle", "a.example\r\nQUIT", "a b.example", "192.0.2.1"} {
		s := Settings{Email: EmailSettings{To: []string{"a@example.com"}, From: "b@example.com", URL: "smtp://mail.invalid", HELO: name}}
		if err := s.Validate(); err == nil || !strings.Contains(err.Error(), "--alert-smtp-helo") {
			t.Errorf("%q: got %v; want an error that names the flag", name, err)
		}
	}
}

func TestStraySpacesGetAWarning(t *testing.T) {
	for text, warns := range map[string]bool{
		"\ufeffs3cret word\r\n": false, "s3cret\n  \n": false,
		"s3cret \n": true, " s3cret": true, "s3cret\u00a0word": true, "s3cret\u200b": true,
	} {
		var log testkit.Buffer
		s := EmailSettings{To: []string{"a@example.com"}, URL: "smtp://mail.invalid", User: "b@example.com", PasswordFile: passwordFile(t, text)}
		if _, err := s.targets(); err != nil {
			t.Errorf("%q: %v", text, err)
		}
		s.warnOfPassword(slog.New(slog.NewTextHandler(&log, nil)))
		if got := log.String(); (got != "") != warns || strings.Contains(got, "s3cret") {
			t.Errorf("%q: got the log %q; want a warning: %v", text, got, warns)
		}
	}
}
