//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/chromium"
)

// previewLab is a cluster with one node, whose backend counts writes.
type previewLab struct {
	*cluster
	config         string
	posts, written atomic.Int64 // by the clients, and at the backend
	served         atomic.Int64
}

func startPreviewLab(t *testing.T) *previewLab {
	l := &previewLab{cluster: startManager(t)}
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			l.written.Add(1)
		}
		fmt.Fprintf(w, `{"at": %d, "customer": {"name": "Ann", "email": "ann@example.com"}, "items": [%s{"price": 1}]}`,
			time.Now().UnixNano(), strings.Repeat(`{"sku": "A-1", "price": 12.5}, `, 30))
	}))
	t.Cleanup(backend.Close)
	l.config = `{
  "version": 3,
  "timeout": "30s",
  "host": ["` + backend.URL + `"],
  "endpoints": [
    {"endpoint": "/orders", "backend": [{"url_pattern": "/orders", "deny": []}]},
    {"endpoint": "/orders", "method": "POST", "backend": [{"url_pattern": "/place"}]},
    {"endpoint": "/idle", "backend": [{"url_pattern": "/idle"}]}
  ]
}`
	return l
}

// join starts the node, and rolls the configuration out.
func (l *previewLab) join() {
	l.addNode("gw-1", object{"version": 3, "endpoints": []any{}})
	l.waitStates(testkit.Timeout, map[string]api.NodeState{"gw-1": api.Alive})
	l.must("config", "push", "--rollout=all", l.file("", ""))
}

// file returns a file with the configuration, in which new replaces old.
func (l *previewLab) file(old, new string) string {
	return textFile(l.t, strings.Replace(l.config, old, new, 1))
}

// load sends reads and writes until stop is called. Each must get the running revision's response.
func (l *previewLab) load(clients int, pause time.Duration) (stop func()) {
	var wg sync.WaitGroup
	quit := make(chan struct{})
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: clients}}
	for range clients {
		wg.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-quit:
					return
				case <-time.After(pause):
				}
				req := must(http.NewRequest(http.MethodGet, "http://"+l.nodes[0].addr+"/orders", nil))
				if i%4 == 0 {
					req.Method = http.MethodPost
					l.posts.Add(1)
				}
				resp, err := client.Do(req)
				if err != nil {
					l.t.Errorf("a client was harmed: %v", err)
					return
				}
				body, _ := io.ReadAll(resp.Body)
				resp.Body.Close()
				l.served.Add(1)
				if !strings.Contains(string(body), "ann@example.com") {
					l.t.Errorf("a client got %s: %s", resp.Status, body)
					return
				}
			}
		})
	}
	stop = sync.OnceFunc(func() { close(quit); wg.Wait() })
	l.t.Cleanup(stop)
	return stop
}

// children returns the pids of the agent's children: the worker, and the candidate if there is one.
func (l *previewLab) children() (pids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, file := range files {
		if f := procStat(file); len(f) > 1 && f[1] == strconv.Itoa(l.nodes[0].cmd.Process.Pid) {
			pids = append(pids, must(strconv.Atoi(filepath.Base(filepath.Dir(file)))))
		}
	}
	return pids
}

// procStat returns the fields after the name of a process, or none if it has ended.
func procStat(file string) []string {
	b, _ := os.ReadFile(file)
	return strings.Fields(string(b[strings.LastIndexByte(string(b), ')')+1:]))
}

// begin starts a preview that cannot get enough samples, and waits until it has compared requests.
func (l *previewLab) begin(old, new string, duration time.Duration) api.Preview {
	ctx, t := l.t.Context(), l.t
	p := must(l.client.StartPreview(ctx, binnacle.DefaultGroup, []byte(strings.Replace(l.config, old, new, 1)), api.PreviewOptions{Duration: duration, Samples: 1000}))
	testkit.WaitFor(t, "the node to compare requests", func() bool {
		p = must(l.client.Preview(ctx, p.Group, p.ID))
		return !p.Ended.IsZero() || slices.ContainsFunc(p.Endpoints, func(e api.PreviewEndpoint) bool { return e.Compared > 0 })
	})
	return p
}

func (l *previewLab) awaitNoCandidate() {
	testkit.WaitFor(l.t, "the candidate's process to end", func() bool { return len(l.children()) == 1 })
}

// TestPreview runs previews under traffic. TestManagerGroup runs one in a group of managers.
func TestPreview(t *testing.T) {
	testkit.Parallel(t)
	l := startPreviewLab(t)
	l.join()
	worker := l.children()[0]
	stop := l.load(2, 20*time.Millisecond)
	expect := func(code int, want string, args ...string) string {
		t.Helper()
		stdout, stderr, got := l.cli(append([]string{"config"}, args...)...)
		if got != code || !strings.Contains(stdout+stderr, want) {
			t.Fatalf("binnacle config %v: got exit code %d; want %d and %q:\n%s%s", args, got, code, want, stderr, stdout)
		}
		return stdout
	}
	lossy := l.file(`"deny": []`, `"deny": ["customer.email"]`)
	script := func(code string) string {
		return l.file(`"deny": []`, `"extra_config": {"modifier/lua-backend": {"allow_open_libs": true, "pre": "`+code+`"}}`)
	}

	expect(6, "responses lose `customer.email`", "push", "--preview", "--preview-samples=5", "--rollout=all", lossy)
	if revisions := must(l.client.Revisions(t.Context(), binnacle.DefaultGroup)); len(revisions) != 1 {
		t.Errorf("a stopped push left %d revisions; want 1", len(revisions))
	}
	var p api.Preview
	out := expect(6, `"unsent": true`, "preview", "--samples=5", "-o", "json", l.file("/place", "/plaice"))
	if err := json.Unmarshal([]byte(out), &p); err != nil || p.Verdict != api.PreviewBreaking || strings.Contains(out, "Ann") {
		t.Errorf("got the verdict %q, %v; want breaking, and no values", p.Verdict, err)
	}
	expect(7, "inconclusive", "preview", "--duration=1s", l.file(`"url_pattern": "/idle"`, `"url_pattern": "/other"`))
	expect(3, "line 3", "preview", l.file(`"30s"`, `"soon"`))
	expect(6, "node gw-1: the candidate was rejected", "preview", l.file(`"/place"`, `"/${env:PLACE}"`))
	expect(6, "check scripts for endless loops", "preview", script("while true do end"))
	expect(6, "the candidate was killed", "preview", script("local t = {} while true do t[#t+1] = string.rep('x', 1000000) end"))

	t.Log("a candidate crashes")
	l.awaitNoCandidate()
	p = l.begin(`"30s"`, `"40s"`, time.Minute)
	if _, err := l.client.StartPreview(t.Context(), p.Group, []byte(l.config), api.PreviewOptions{}); err == nil || !strings.Contains(err.Error(), p.ID) {
		t.Errorf("a second preview: got %v; want a conflict with %s", err, p.ID)
	}
	for _, pid := range l.children() {
		if pid != worker {
			_ = syscall.Kill(pid, syscall.SIGKILL) // the next wait fails if this does
		}
	}
	testkit.WaitFor(t, "the report of the crash", func() bool {
		p = must(l.client.Preview(t.Context(), p.Group, p.ID))
		return !p.Ended.IsZero() && strings.Contains(p.Nodes[0].Detail, "crashed")
	})

	t.Run("the editor", func(t *testing.T) {
		if testing.Short() {
			t.Skip("needs a browser")
		}
		page := newTab(t, chromium.Start(t), l.cluster)
		page.open(l.base + "/config/default/edit")
		page.wait("the text is there", editorShows(".cm-content", "/orders"))
		page.overtype(`"deny": []`, `"target": "customer"`)
		page.click("review")
		page.click("preview")
		page.wait("the result is shown", shows("preview-result", "Breaking differences")+" && "+shows("preview-GET /orders", "lose items"))
		page.inspect("preview")
		page.calm("the preview")
	})

	expect(0, "revision 2 of group default", "push", "--preview", "--preview-samples=5", "--accept", "GET /orders", lossy)

	t.Log("the manager disappears")
	l.awaitNoCandidate()
	l.begin(`"30s"`, `"40s"`, 3*time.Second)
	l.manager.kill(t)
	l.awaitNoCandidate()

	stop()
	if posts, written := l.posts.Load(), l.written.Load(); posts != written || l.children()[0] != worker {
		t.Errorf("clients sent %d writes, and the backend got %d; the worker was %d and is %v", posts, written, worker, l.children())
	}
}
