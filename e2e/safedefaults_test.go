//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/chromium"
)

// A payments is a group of two nodes whose clients pay. Each path of its backend that begins with /bad fails a third of the calls.
type payments struct {
	*cluster
	backend string
	// failed counts what the backend has failed, and files numbers the bad files.
	failed atomic.Int64
	files  int
}

func startPayments(t *testing.T) *payments {
	p := &payments{cluster: startManager(t)}
	var calls atomic.Int64
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/bad") && calls.Add(1)%3 == 0 {
			p.failed.Add(1)
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, "{}")
	}))
	t.Cleanup(backend.Close)
	p.backend = backend.URL
	p.addNode("gw-1", p.config("/good"))
	p.addNode("gw-2", p.config("/good"))
	p.waitStates(testkit.Timeout, map[string]api.NodeState{"gw-1": api.Alive, "gw-2": api.Alive})
	p.must("config", "push", "--rollout=all", jsonFile(t, p.config("/good")))
	return p
}

func (p *payments) config(path string) map[string]any {
	backend := map[string]any{"host": []string{p.backend}, "url_pattern": path}
	return map[string]any{"version": 3, "endpoints": []any{map[string]any{"endpoint": "/pay", "backend": []any{backend}}}}
}

// sendTraffic makes requests until the test ends, and returns once the manager knows of them.
func (p *payments) sendTraffic(interval time.Duration) {
	var clients sync.WaitGroup
	p.t.Cleanup(clients.Wait)
	for _, n := range p.nodes {
		clients.Go(func() {
			for p.t.Context().Err() == nil {
				_ = once(defaultClient, "http://"+n.addr+"/pay") // The backend counts the failures.
				time.Sleep(interval)                             // Real time: the pace of clients.
			}
		})
	}
	testkit.WaitFor(p.t, "the manager has counted requests", func() bool {
		return strings.Contains(p.must("config", "diff", p.badFile()), "requests in 24 h, ")
	})
}

// badPath returns a path that no revision has had.
func (p *payments) badPath() string {
	p.files++
	return fmt.Sprint("/bad/", p.files)
}

func (p *payments) badFile() string { return jsonFile(p.t, p.config(p.badPath())) }

// storeBad makes a bad revision without a rollout.
func (p *payments) storeBad() binnacle.Revision {
	return must(p.client.CreateRevision(p.t.Context(), "default", api.NewRevision{Config: must(os.ReadFile(p.badFile()))})).Number
}

// flagsIn returns the flags in the part of a file that a pattern's group matches.
func flagsIn(file, pattern string) []string {
	part := regexp.MustCompile(pattern).FindSubmatch(must(os.ReadFile(file)))[1]
	return regexp.MustCompile(`--[\w-]+(=[^\s"]+)?`).FindAllString(string(part), -1)
}

func TestEachWayToStartARolloutTakesHarmBack(t *testing.T) {
	testkit.Parallel(t)
	browser, p := chromium.Start(t), startPayments(t)
	p.sendTraffic(40 * time.Millisecond)
	fails := func(args ...string) {
		if out, errs, code := p.cli(args...); code != 4 {
			t.Errorf("%q: got the exit code %d; want 4:\n%s%s", args, code, out, errs)
		}
	}
	pushWith := func(flags []string) { fails(slices.Concat([]string{"config", "push", p.badFile()}, flags)...) }
	for _, way := range []struct {
		name  string
		start func()
	}{
		{"the command that a push advises", func() {
			advice := regexp.MustCompile("`binnacle (rollout start [^`]+)`").FindStringSubmatch(p.must("config", "push", p.badFile()))
			fails(strings.Fields(advice[1])...)
		}},
		{"an edit", func() {
			fails("endpoint", "set", "GET", "/pay", "--backend", p.backend+p.badPath(), "--rollout=steps", "--wait")
		}},
		{"the API", func() { must(p.client.StartRollout(t.Context(), "default", api.NewRollout{Revision: p.storeBad()})) }},
		{"the page", func() {
			page := newTab(t, browser, p.cluster)
			page.open(fmt.Sprintf("%s/config/default?rollout=%d", p.base, p.storeBad()))
			page.click("start-rollout")
			page.endPreview()
			page.click("confirm")
			page.wait("the rollout has begun", `location.pathname.startsWith('/rollouts/')`)
			page.open("about:blank")
		}},
		{"the pipeline of the manual", func() { pushWith(flagsIn("../docs/tasks/pipeline.md", `push krakend.json (--rollout.*) --commit`)) }},
		{"the chart", func() {
			pushWith(flagsIn("../packaging/kubernetes/single.yaml", `(?s)- /etc/binnacle/krakend.json\n +(- --format.*?)env:`))
		}},
	} {
		failedBefore, rolloutsBefore := p.failed.Load(), len(must(p.client.Rollouts(t.Context())))
		way.start()
		var ro api.Rollout
		testkit.WaitFor(t, way.name+" has ended", func() bool {
			ro = must(p.client.Rollouts(t.Context()))[rolloutsBefore]
			return ro.State.Ended()
		})
		t.Logf("%s: %d requests failed in %v", way.name, p.failed.Load()-failedBefore, ro.Ended.Sub(ro.Started).Round(time.Second))
		if ro.State != api.RolloutFailed || len(ro.Confirmed) != 1 {
			t.Fatalf("%s: the rollout is %s on %d nodes (%s); want it failed on the canary", way.name, ro.State, len(ro.Confirmed), ro.Reason)
		}
		for _, n := range must(p.client.Nodes(t.Context())) {
			if got := n.Ledger.Applied.Number; got != 1 {
				t.Fatalf("%s: %s runs revision %d; want 1", way.name, n.Name, got)
			}
		}
	}
}

func TestAScriptEndsWhereItsRolloutHasNoVerdict(t *testing.T) {
	testkit.Parallel(t)
	p := startPayments(t)
	p.shell(7, "runs revision 2, and the gate keeps watching", "binnacle config push --rollout=steps --steps=1/1s "+p.badFile())
	if got := must(p.client.Rollout(t.Context(), "r2")).Phase; got != api.RolloutPhaseAsking {
		t.Fatalf("the rollout is %s; want it to keep asking", got)
	}
	p.shell(7, "rollout promote r2 --step 1", "binnacle rollout watch r2")
	p.shell(4, "aborted", "binnacle rollout watch r2 --inconclusive abort")

	for _, n := range p.nodes {
		n.kill(t)
	}
	p.waitStates(testkit.Timeout, map[string]api.NodeState{"gw-1": api.Unreachable, "gw-2": api.Unreachable})
	p.shell(7, "no node runs revision 3", "binnacle config push --rollout=all "+jsonFile(t, p.config("/later")))
	p.shell(0, "has reached no node", "binnacle status || true")
	p.runNode(p.nodes[0])
	p.shell(0, "completed", "binnacle rollout watch r3")
}

func TestNoDoorOpensInSilence(t *testing.T) {
	testkit.Parallel(t)
	backend, c := startBackends(t).healthy.URL, startManager(t)
	closed := fileWithEndpoint(backend, "closed", map[string]any{"auth/api-keys": map[string]any{"roles": []string{"s3cret"}}})
	open := fileWithEndpoint(backend, "open", map[string]any{})
	open["extra_config"] = map[string]any{"auth/api-keys": map[string]any{"keys": []any{map[string]any{"key": "4d2c61e1-34c4-e96c-9456-15bd983c5019"}}}}
	n := c.addNode("gw", closed)
	c.waitStates(testkit.Timeout, map[string]api.NodeState{n.name: api.Alive})

	const loss = "protection_lost:GET /a"
	push := []string{"config", "push", "--rollout=all", jsonFile(t, open)}
	c.awaitCLI(0, "without the auth/api-keys", "config", "diff", push[3])
	c.refuses("--accept '"+loss+"'", push...)
	if got := statusOfA(n, ""); got != http.StatusUnauthorized {
		t.Fatalf("after the refusal: got status %d; want 401", got)
	}
	c.shell(0, "", `! binnacle-gateway status -c `+n.conf+` -o json | grep s3cret && ! binnacle apikey create early 2>&1 | grep 'protect nothing'`)
	c.shell(0, "auth/api-keys protects nothing", fmt.Sprintf("binnacle %s --accept '%s'", strings.Join(push, " "), loss))
	c.shell(0, "keys protect nothing", "binnacle apikey create late")

	// An endpoint in use is renamed, and loses its check.
	c.must("config", "push", "--rollout=all", "--expect=authentication", jsonFile(t, closed))
	statusOfA(n, "")
	open["endpoints"].([]any)[0].(map[string]any)["endpoint"] = "/b"
	push[3] = jsonFile(t, open)
	c.awaitCLI(0, "HAS TRAFFIC", "config", "diff", push[3])
	c.refuses("--accept 'endpoint_removed:GET /a' --accept 'protection_lost:GET /b'", push...)
	c.refuses("--accept 'protection_lost:GET /b'", append(push, "--accept", "endpoint_removed:GET /a")...)
	c.must(append(push, "--accept", "endpoint_removed:GET /a", "--accept", "protection_lost:GET /b")...)

	c.must("revocation", "add", "sub", "ann", "cy", "dee", "--expires-in", "1h")
	c.shell(0, "1 of the 3 values were not revoked", `printf 'sep=;\nid;sub\n1;ann\n \n2;bob\n3;cy\n' | binnacle revocation lift sub --from-file - --column sub`)
	if left := must(c.client.Revocations(t.Context(), "default", "", "", 10)).Items; len(left) != 1 || left[0].Value != "dee" {
		t.Errorf("got the revocations %+v; want only that of dee", left)
	}
}
