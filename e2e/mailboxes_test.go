//go:build e2e

package e2e

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/mailserver"
)

// TestStoredMailboxesHearOfAnOutageAndItsEnd has one mailbox with STARTTLS and one with TLS. Package truth has the
// other kinds of receivers.
func TestStoredMailboxesHearOfAnOutageAndItsEnd(t *testing.T) {
	testkit.Parallel(t)
	servers := map[string]*mailserver.Server{"starttls": mailserver.Start(t, "smtp"), "tls": mailserver.Start(t, "smtps")}
	c := prepareManager(t)
	c.env = append(c.env, "SSL_CERT_FILE="+servers["tls"].CAFile)
	c.runManager()
	refuses := func(reason string, args ...string) {
		t.Helper()
		if _, got, code := c.cli(args...); code != 1 || !strings.Contains(got, reason) {
			t.Errorf("%v: got exit code %d and %q; want 1 and %q", args, code, got, reason)
		}
	}
	for name, server := range servers {
		add := []string{"receivers", "add", name, "--server", server.URL, "--from", mailserver.User, "--test", "--to"}
		login := []string{"--user", mailserver.User, "--password-file", textFile(t, mailserver.Password)}
		refuses("wants a login", append(add, "ops@example.com")...)
		refuses("550", append(append(add, mailserver.Rejected+"@example.com"), login...)...)
		c.must(append(append(add, "ops@example.com"), login...)...)
		testkit.Receive(t, server.Mails)
	}
	c.manager.stop(t)
	c.runManager()
	if out := c.must("alert"); strings.Contains(out, "not called yet") {
		t.Errorf("after a restart: got %s; want the tests before the save as deliveries", out)
	}

	s := newStage(c, scene{name: "shop"})
	backend := s.backend()
	s.node(drillConfig(drillEndpoint("/orders", backend.URL)))
	s.client("/orders", 10)
	s.open()
	c.awaitCLI(0, "/orders", "traffic", "--by", "endpoint")
	await := func(state string) {
		t.Helper()
		for name, server := range servers {
			for isTold := false; !isTold; {
				select {
				case m := <-server.Mails:
					t.Logf("%s has got: %s", name, m.Body)
					isTold = strings.HasPrefix(m.Body, state) && strings.Contains(m.Body, "GET /orders")
				case <-time.After(4 * time.Minute): // An all-clear waits for 90 s.
					t.Fatalf("%s has got no mail with %s", name, state)
				}
			}
		}
	}
	backend.set(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	await("CRITICAL")
	backend.set(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{"orders": [1, 2, 3]}`)) })
	await("RESOLVED")
}
