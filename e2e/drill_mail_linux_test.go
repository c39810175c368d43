//go:build drill

package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit/mailserver"
)

// TestDrillMail follows the Compose recipe to its end, and then stops the backend and starts it again.
func TestDrillMail(t *testing.T) {
	withCompose(t, func(p *composeProject) {
		server := mailserver.Serve(t, "smtp", must(p.machine.listen(":587")))
		backend := p.serveOrders()
		p.followRecipe()
		shell(t, p.dir, `cp "$1" certs/ca-certificates.crt`, server.CAFile)
		p.write("smtp.password", mailserver.Password+"\n")
		p.merge(blocksOf(composeTask, "yaml")[1])
		p.run(blocksOf(composeTask, "sh")[2])

		// expect sends requests until a mail arrives. With an empty text, none may arrive in that time.
		expect := func(text string, within time.Duration) (m mailserver.Mail) {
			t.Helper()
			began := time.Now()
			for m.Body == "" && time.Since(began) < within {
				select {
				case m = <-server.Mails:
					t.Logf("after %v: %s\n%s", time.Since(began).Round(time.Second), m.Subject, m.Body)
				case <-time.After(100 * time.Millisecond):
					if err := p.order(); err != nil {
						t.Fatal(err)
					}
				}
			}
			if !strings.HasPrefix(m.Body, text) || text == "" && m.Body != "" {
				t.Fatalf("got the mail %q; want %q", m.Body, text)
			}
			return m
		}
		expect("WARNING Test alert", time.Minute)
		expect("", 40*time.Second)
		backend.Close()
		first := expect("CRITICAL", 2*time.Minute)
		expect("", 30*time.Second)
		p.serveOrders()
		if last := expect("RESOLVED", 5*time.Minute); !last.Answers(first) {
			t.Errorf("%v does not answer %v", last.Header, first.Header)
		}
	})
}
