//go:build slow && e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/cookiejar"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

const composeTask = "docs/tasks/monitor-compose.md"

// serveOrders starts the backend of the user's gateway.
func (p *composeProject) serveOrders() *http.Server {
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"id": 1}`) })}
	ln := must(p.machine.listen(":8000"))
	go func() { _ = server.Serve(ln) }() // It ends with Close.
	p.t.Cleanup(func() { server.Close() })
	return server
}

// order sends one request through the user's gateway.
func (p *composeProject) order() error {
	resp, err := p.machine.client.Get("http://" + p.containers["krakend"].host.ip + ":8080/orders")
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// followRecipe starts a user's project, and makes the edits of the manual. It returns the login link.
func (p *composeProject) followRecipe() string {
	const file = `{"version": 3, "port": 8080, "extra_config": {"router": {"disable_access_log": true}%s},
		"endpoints": [{"endpoint": "/orders", "backend": [{"host": ["http://orders:8000"], "url_pattern": "/"}]}]}`
	p.write("krakend.json", fmt.Sprintf(file, ""))
	p.write(".env", "LAST_LINE=unfinished")
	p.services["krakend"] = composeService{
		Image:   "krakend",
		Command: []string{"stockgateway", "run", "-c", "/etc/krakend/krakend.json"},
		Volumes: []string{"./krakend.json:/etc/krakend/krakend.json"},
	}
	p.up()
	testkit.WaitFor(p.t, "the gateway serves", p.order)

	p.merge(blocksOf(composeTask, "yaml")[0])
	p.write("krakend.json", fmt.Sprintf(file, ", "+blocksOf(composeTask, "json")[0]))
	return p.run(blocksOf(composeTask, "sh")[1]) // The first block builds the image.
}

// browser returns a client with cookies, which reaches the published ports.
func (p *composeProject) browser() *http.Client {
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		for _, c := range p.containers {
			for _, published := range c.service.Ports {
				if port, ok := strings.CutPrefix(published, addr+":"); ok {
					return p.machine.dial(ctx, network, net.JoinHostPort(c.host.ip, port))
				}
			}
		}
		return nil, fmt.Errorf("no service publishes %s", addr)
	}
	return &http.Client{Jar: must(cookiejar.New(nil)), Transport: &http.Transport{DialContext: dial}}
}

func TestComposeRecipe(t *testing.T) {
	withCompose(t, func(p *composeProject) {
		p.serveOrders()
		began := time.Now()
		link := p.followRecipe()
		for range 25 {
			testkit.WaitFor(t, "the gateway serves", p.order)
		}
		browser := p.browser()
		page := &cluster{t: t, client: must(api.NewClient("http://127.0.0.1:9897", "", browser))}
		if _, err := page.client.Cluster(t.Context()); err == nil {
			t.Error("the page needs no login")
		}
		must(browser.Get(link)).Body.Close()
		expectTraffic(t, page, api.TrafficQuery{By: api.ByCluster}, "25")
		t.Logf("the first count took %v\n%s", time.Since(began), p.run("docker compose exec binnacle binnacle status"))

		resp := must(p.machine.client.Post("http://"+p.containers["binnacle"].host.ip+":4318/v1/metrics", "application/json", strings.NewReader("{}")))
		resp.Body.Close()
		if resp.StatusCode != http.StatusUnauthorized {
			t.Errorf("an export without the token: got %s; want 401", resp.Status)
		}
	})
}

func TestComposeSurvivesDownAndUp(t *testing.T) {
	withCompose(t, func(p *composeProject) {
		p.merge(string(must(os.ReadFile("../compose.yaml"))))
		shell(t, "..", `cp -r compose "$1"`, p.dir)
		gateways := []string{"gw-1", "gw-2", "gw-3"}
		up := func() (ids []string) {
			began := time.Now()
			p.up("credentials")
			testkit.Receive(t, p.containers["credentials"].done)
			p.up("--wait", "manager")
			p.up(gateways...)
			token := shell(t, p.dir, "cat tokens/admin.token")
			client := must(api.NewClient("http://127.0.0.1:9897", token, p.browser()))
			var nodes []api.Node
			testkit.WaitFor(t, "three nodes poll", func() error {
				nodes = must(client.Nodes(t.Context()))
				polling := slices.DeleteFunc(slices.Clone(nodes), func(n api.Node) bool { return n.State != api.Alive || n.LastPoll.Before(began) })
				if len(polling) != len(gateways) {
					return fmt.Errorf("have %s", must(json.Marshal(nodes)))
				}
				return nil
			})
			for _, n := range nodes {
				ids = append(ids, n.Name+" "+string(n.ID))
			}
			slices.Sort(ids)
			return ids
		}
		down := func() {
			p.down(gateways...)
			p.down("manager", "credentials")
		}
		before := up()
		down()
		if after := up(); !slices.Equal(before, after) {
			t.Errorf("the nodes changed from %q to %q", before, after)
		}
		down()
	})
}
