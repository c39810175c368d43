//go:build drill

package e2e

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit/mailserver"
)

// TestDrillGuide follows the first guide with a stock gateway, and logs the output that the guide quotes.
func TestDrillGuide(t *testing.T) {
	withCompose(t, func(p *composeProject) {
		mail := mailserver.Serve(t, "smtp", must(p.machine.listen(":587")))
		backend := p.serveOrders()
		p.merge(blocksOf(firstGuide, "yaml")[0])
		delete(p.services, "orders") // The test is that backend.
		p.merge(`services: {krakend: {command: [stockgateway, run, -c, /etc/krakend/krakend.json]}}`)
		p.write("krakend.json", shopFile("", "/orders/{id}", "/invoices"))
		p.up()
		shell(t, p.dir, `cp "$1" certs/ca-certificates.crt`, mail.CAFile)

		exporter := blocksOf(firstGuide, "json")[0]
		p.write("smtp.password", mailserver.Password+"\n")
		p.merge(blocksOf(firstGuide, "yaml")[1])
		p.write("krakend.json", shopFile(exporter, "/orders/{id}", "/invoices"))
		p.write("new.json", shopFile(exporter, "/orders/{id}"))

		var mu sync.Mutex // guards p.containers against the loop of requests
		get := func(path string) {
			mu.Lock()
			defer mu.Unlock()
			resp, err := p.machine.client.Get("http://" + p.containers["krakend"].host.ip + ":8080" + path)
			if err == nil {
				resp.Body.Close()
			}
		}

		// follow runs the next block of commands, whose last one must print each of the texts.
		blocks := blocksOf(firstGuide, "sh")[1:] // The first block builds the image.
		var started string
		follow := func(texts ...string) {
			t.Helper()
			var out string
			for _, line := range strings.Split(blocks[0], "\n") {
				switch {
				case strings.HasPrefix(line, "binnacle() "):
				case strings.HasPrefix(line, "while "):
					go func() {
						for t.Context().Err() == nil {
							time.Sleep(100 * time.Millisecond)
							get("/orders/7")
							get("/invoices")
						}
					}()
				case strings.HasPrefix(line, "curl "):
					get("/orders/42")
				case strings.HasPrefix(line, "started="):
					started = shell(t, p.dir, line+`; echo "$started"`)
				case line == "docker compose stop orders":
					backend.Close()
				case line == "docker compose start orders":
					p.serveOrders()
				case line == "docker compose up -d --force-recreate krakend":
					mu.Lock()
					p.down("krakend")
					p.up("krakend")
					mu.Unlock()
				case strings.HasPrefix(line, "binnacle "):
					line = strings.ReplaceAll(line, "$started", started)
					out = p.run("docker compose exec -T binnacle " + line + ` || echo "exit $?"`)
					t.Logf("%s\n%s", line, out)
				default:
					p.run(strings.ReplaceAll(line, "$(binnacle ", "$(docker compose exec -T binnacle binnacle "))
				}
			}
			blocks = blocks[1:]
			for _, text := range texts {
				if !strings.Contains(out, text) {
					t.Errorf("the output lacks %q", text)
				}
			}
		}
		expectMail := func(state string, within time.Duration) {
			t.Helper()
			began := time.Now()
			select {
			case m := <-mail.Mails:
				t.Logf("after %v: %s\n%s", time.Since(began).Round(time.Second), m.Subject, m.Body)
				if !strings.HasPrefix(m.Body, state) {
					t.Errorf("got the mail %q; want %s", m.Body, state)
				}
			case <-time.After(within):
				t.Fatalf("no mail with %s came within %v", state, within)
			}
		}

		follow("http://127.0.0.1:9897/")
		follow()
		time.Sleep(time.Minute)
		follow("/orders/{id}", "/invoices")
		follow()
		expectMail("WARNING Test alert", time.Minute)
		follow()
		expectMail("CRITICAL", time.Minute)
		follow("/orders/42", "connection refused")
		follow()
		expectMail("RESOLVED", 3*time.Minute)
		follow("GET /invoices", "exit 4")
		follow("GET /invoices", "exit 4")
		follow()
		if len(blocks) > 0 {
			t.Errorf("the drill has not run %q", blocks)
		}
	})
}

// shopFile returns the krakend.json of the guide's shop.
func shopFile(extraConfig string, routes ...string) string {
	var endpoints []string
	for _, route := range routes {
		const endpoint = `{"endpoint": %q, "backend": [{"host": ["http://orders:8000"], "url_pattern": %[1]q}]}`
		endpoints = append(endpoints, fmt.Sprintf(endpoint, route))
	}
	return fmt.Sprintf(`{"version": 3, "port": 8080, "extra_config": {%s}, "endpoints": [%s]}`, extraConfig, strings.Join(endpoints, ", "))
}
