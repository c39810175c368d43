package notify

import (
	"bytes"
	"html"
	"net/mail"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/brief"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/mailserver"
)

func passwordFile(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func mailOptions(t *testing.T, scheme string) (Options, *mailserver.Server) {
	server := mailserver.Start(t, scheme)
	t.Setenv("SSL_CERT_FILE", server.CAFile)
	o := Options{Dir: t.TempDir(), Labels: map[string]string{"cluster": "prod"}}
	o.Email = EmailSettings{To: []string{"ops@example.com"}, From: "Binnacle <alerts@example.com>", URL: server.URL}
	if scheme != schemeInsecure {
		o.Email.User = mailserver.User
		o.Email.PasswordFile = passwordFile(t, mailserver.Password+"\r\n")
	}
	return o, server
}

func TestMailDelivery(t *testing.T) {
	for name, c := range map[string]struct {
		scheme  string
		change  func(*EmailSettings)
		problem string
	}{
		"STARTTLS":       {scheme: schemeSTARTTLS},
		"TLS":            {scheme: schemeTLS},
		"relay":          {scheme: schemeInsecure},
		"no STARTTLS":    {schemeInsecure, func(s *EmailSettings) { s.URL = strings.Replace(s.URL, "+insecure", "", 1) }, "STARTTLS"},
		"another name":   {schemeTLS, func(s *EmailSettings) { s.URL = strings.Replace(s.URL, "127.0.0.1", "localhost", 1) }, "certificate"},
		"wrong password": {schemeSTARTTLS, func(s *EmailSettings) { s.PasswordFile = passwordFile(t, "s3cret") }, "535"},
	} {
		t.Run(name, func(t *testing.T) {
			o, server := mailOptions(t, c.scheme)
			if c.change != nil {
				c.change(&o.Email)
			}
			n, _ := start(t, o)
			got := n.Test(t.Context(), "ann")[0].Error
			if !strings.Contains(got, c.problem) || strings.Contains(got, "s3cret") {
				t.Errorf("got the error %q; want one with %q and without the password", got, c.problem)
			}
			wantsMail := c.problem == ""
			if (len(server.Mails) == 1) != wantsMail || (got == "") != wantsMail {
				t.Errorf("got %d mails and the error %q", len(server.Mails), got)
			}
		})
	}
}

func TestAServerWithoutAUsableLoginIsNamed(t *testing.T) {
	o, server := mailOptions(t, schemeSTARTTLS)
	n, _ := start(t, o)
	stored := api.ReceiverSettings{Format: formatEmail, Server: server.URL, To: "ops@example.com", User: mailserver.User, Password: mailserver.Password}
	for want, mechanisms := range map[string][]string{"offers no login with this port": nil, "only others such as OAuth": {"XOAUTH2"}} {
		server.Mechanisms.Store(&mechanisms)
		ofForm, err := n.TestSettings(t.Context(), "ann", stored)
		if ofFlag := n.Test(t.Context(), "ann")[0]; err != nil || !strings.Contains(ofForm.Error, want) || !strings.Contains(ofFlag.Error, want) {
			t.Errorf("%v: got %q, %q and %v; want %q", mechanisms, ofForm.Error, ofFlag.Error, err, want)
		}
	}
}

func TestIncidentIsOneThread(t *testing.T) {
	o, server := mailOptions(t, schemeSTARTTLS)
	store := statetest.Memory(t)
	o.Store = store
	n, stop := start(t, o)
	next := func(a api.Alert, in api.Incident, state string) mailserver.Mail {
		t.Helper()
		n.tell(storyOf(func(api.Alert) api.Incident { return in }))
		n.Update([]api.Alert{a})
		m := testkit.Receive(t, server.Mails)
		if !strings.HasPrefix(m.Body, state) {
			t.Fatalf("got the mail %q; want %s", m.Body, state)
		}
		return m
	}
	first := next(warning, api.Incident{ID: "7"}, "WARNING")
	testkit.WaitFor(t, "the manager knows of the delivery", func() bool { return !n.Receivers()[0].LastDelivery.IsZero() })

	// Another manager takes over.
	stop()
	o.Dir = t.TempDir()
	n, _ = start(t, o)
	ended := api.Incident{ID: "7", Until: time.Now().Add(-5 * time.Minute)}
	ids := map[string]bool{}
	for _, m := range []mailserver.Mail{
		next(critical, api.Incident{ID: "7"}, "CRITICAL escalated"),
		next(critical, ended, "RESOLVED"),
		next(critical, api.Incident{ID: "7", Returns: 1}, "RETURNED"),
		next(critical, ended, "RESOLVED"),
	} {
		id := m.Header.Get("Message-ID")
		if !m.Answers(first) || ids[id] {
			t.Errorf("%v is no new answer to %v", m.Header, first.Header)
		}
		ids[id] = true
	}
	if m := next(critical, api.Incident{ID: "8"}, "CRITICAL"); strings.Contains(m.Header.Get("References"), first.Header.Get("References")) {
		t.Errorf("another incident continues the thread: %v", m.Header)
	}
}

func TestMailPassesWhatIsHeldBack(t *testing.T) {
	o, server := mailOptions(t, schemeTLS)
	o.Email.To = []string{mailserver.Rejected + "@example.com, shop@example.com", "ops@example.com"}
	o.Groups = []string{"email-2=shop"}
	n, _ := start(t, o)
	n.tell(silencing("a"))
	n.Update(down("a", mailserver.Rejected, "z"))
	m := testkit.Receive(t, server.Mails)
	if m.Header.Get("To") != "<ops@example.com>" || m.Subject != "[Binnacle prod] z is down" {
		t.Errorf("got %v; want the mail about z for ops", m.Header)
	}
	testkit.WaitFor(t, "both refusals are shown, and their mails wait", func() bool {
		list := n.Receivers()
		return list[0].Error != "" && list[0].Waiting == 2 && list[2].Error != "" && list[2].Waiting == 1
	})
}

func TestBadEmailSettings(t *testing.T) {
	f := func(want string, change func(*EmailSettings)) {
		t.Helper()
		s := EmailSettings{To: []string{"ops@example.com"}, URL: "smtp://mail.invalid", User: "a@example.com", PasswordFile: passwordFile(t, "s3cret")}
		change(&s)
		err := Settings{Email: s}.Validate()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%+v: got %v; want an error about %s", s, err, want)
		}
	}
	for _, url := range []string{"", "mail.invalid:587", "smtp://a:s3cret@mail.invalid", "smtp://mail.invalid:465", "smtp://mail.invalid:70000", "smtp+insecure://mail.invalid"} {
		f("--alert-smtp-url", func(s *EmailSettings) { s.URL = url })
	}
	f("--alert-email", func(s *EmailSettings) { s.To = nil })
	f("--alert-email", func(s *EmailSettings) { s.To = []string{"ops@example.com\r\nBcc: b@example.com"} })
	f("--alert-email-from", func(s *EmailSettings) { s.User = "apikey" })
	f("--alert-smtp-user", func(s *EmailSettings) { s.User = "" })
	f("--alert-smtp-password-file", func(s *EmailSettings) { s.PasswordFile = passwordFile(t, "s3cret\ntwo") })
}

func FuzzMailKeepsText(f *testing.F) {
	for _, text := range []string{"a\r\nBcc: b@example.com\r\n\r\n.\r\n", "=?utf-8?q?fine=0A?=", "<b>größer</b> =3D", "\xff\x00", strings.Repeat("x", 2000), strings.Repeat("界=?", 90)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		a := down(text)[0]
		a.Labels["cluster"] = text
		address := mail.Address{Address: "ops@example.com"}
		m := message{alerts: []notice{{entry{Alert: a}, stepStart}}}
		var wire bytes.Buffer
		if _, err := m.email(address, address).WriteTo(&wire); err != nil {
			t.Fatal(err)
		}
		got, err := mailserver.Parse(&wire)
		if err != nil {
			t.Fatal(err)
		}
		if want := m.thread().Subject; got.Subject != want || got.Header.Get("Bcc") != "" {
			t.Errorf("got the subject %q in %v; want %q", got.Subject, got.Header, want)
		}
		title := short(brief.OfText(a.Summary()).Headline)
		if !strings.HasPrefix(got.Body, "CRITICAL "+title) {
			t.Errorf("got the body %q; want the summary %q", got.Body, a.Summary())
		}
		_, shown, _ := strings.Cut(got.HTML, "CRITICAL</span> ")
		shown, _, _ = strings.Cut(shown, "<")
		if html.UnescapeString(shown) != title {
			t.Errorf("the HTML shows %q; want %q", shown, title)
		}
	})
}
