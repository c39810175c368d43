//go:build drill

package e2e

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// groupFault takes one manager away, and returns what brings it back.
type groupFault struct {
	name  string
	begin func(l *faultLab, victim *cluster) (end func())
}

var groupFaults = []groupFault{
	{"kill", func(l *faultLab, c *cluster) func() {
		c.manager.kill(l.t)
		return c.runManager
	}},
	{"cable", func(_ *faultLab, c *cluster) func() {
		c.host.cable(false)
		return func() { c.host.cable(true) }
	}},
	{"pause", func(_ *faultLab, c *cluster) func() {
		_ = c.manager.cmd.Process.Signal(syscall.SIGSTOP)
		return func() { _ = c.manager.cmd.Process.Signal(syscall.SIGCONT) }
	}},
	{"disk", func(l *faultLab, c *cluster) func() {
		filler := filepath.Join(c.dataDir(), "filler")
		if out, _ := exec.Command("dd", "if=/dev/zero", "of="+filler, "bs=1M").CombinedOutput(); !bytes.Contains(out, []byte("No space")) {
			l.t.Fatalf("the disk is not full: %s", out)
		}
		return func() {
			_ = os.Remove(filler)
			select {
			case <-c.manager.done: // as systemd would
				c.runManager()
			case <-time.After(time.Second):
			}
		}
	}},
	{"partition", func(l *faultLab, c *cluster) func() { // the nodes reach both sides
		for _, other := range l.by {
			if other != c {
				c.host.cut(other.host)
			}
		}
		return c.host.heal
	}},
}

// faultLab is three managers on machines and disks of their own, and ten gateways
// under 200 strict clients.
type faultLab struct {
	*managerGroup
	loads     []*frontLoad
	revisions int
}

// faultResult sums the runs of one fault up.
type faultResult struct {
	requests, failed, changes, spans, spansLost int
	takeover, spanWindow                        time.Duration // the longest
}

// TestGroupFaults takes a manager away during a rollout in steps: the leader in two runs
// of three, and with a bad revision in every other. See make test-group.
func TestGroupFaults(t *testing.T) {
	l := newFaultLab(t)
	runs, _ := strconv.Atoi(cmp.Or(os.Getenv("RUNS"), "10"))
	results := make([]faultResult, len(groupFaults))
	for run := 0; run < runs && !t.Failed(); run++ {
		for i, f := range groupFaults {
			if strings.Contains(f.name, os.Getenv("FAULT")) && !t.Failed() {
				l.run(f, run, &results[i])
			}
		}
	}
	for i, r := range results {
		t.Logf("%-9s  %d of %d requests failed; %d changes kept; next change after %.1f s; %d of %d spans missing, from %.1f s", groupFaults[i].name,
			r.failed, r.requests, r.changes, r.takeover.Seconds(), r.spansLost, r.spans, r.spanWindow.Seconds())
	}
}

const faultBackend = "http://127.0.0.1:8081"

func newFaultLab(t *testing.T) *faultLab {
	lab := newNetLab(t)
	prepare := func() *cluster {
		h := lab.host()
		c := &cluster{t: t, dir: t.TempDir(), host: h, base: "http://" + h.ip + ":9897", nodeAPI: h.ip + ":9899", otlp: "http://" + h.ip + ":4318"}
		if err := errors.Join(os.Mkdir(c.dataDir(), 0o700), syscall.Mount("tmpfs", c.dataDir(), "tmpfs", 0, "size=1500m")); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = syscall.Unmount(c.dataDir(), syscall.MNT_DETACH) })
		c.args = []string{"run", "--data-dir", c.dataDir(), "--tokens-dir", filepath.Join(c.dir, "tokens"), "--advertise", h.ip, "--http-addr", ":9897", "--otlp-anonymous"}
		return c
	}
	a, secret := prepare(), textFile(t, rand.Text()+rand.Text())
	a.args = append(a.args, "--name", "a", "--join-secret-file", secret)
	a.runManager()
	l := &faultLab{managerGroup: newManagerGroup(a)}
	for _, name := range []string{"b", "c"} {
		l.add(name, prepare(), "--join", a.nodeAPI, "--join-secret-file", secret)
	}
	fleet := &netCluster{a, lab}
	for i := range 10 {
		fleet.add(fmt.Sprint("gw-", i), lab.host(), nil)
	}
	l.watchDiscovery(len(a.nodes))
	l.awaitRollout(a, l.startRollout(a, faultBackend, nil), func(r api.Rollout) bool { return r.State == api.RolloutCompleted })
	for _, n := range a.nodes {
		load := startStrictLoadFrom(n.host.dial, n.addr, 20, 10)
		l.loads = append(l.loads, load)
		t.Cleanup(load.stop)
		t.Cleanup(every(100*time.Millisecond, func() { _ = once(n.host.client, "http://"+n.addr+"/judged") })) // a bad revision breaks this one
	}
	time.Sleep(20 * time.Second) // traffic that gates take as usual
	return l
}

// every calls f at a pace until stop.
func every(d time.Duration, f func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		for tick := time.Tick(d); ctx.Err() == nil; <-tick {
			f()
		}
	})
	return func() { cancel(); wg.Wait() }
}

func (l *faultLab) startRollout(c *cluster, judged string, steps []api.NewStep) string {
	l.revisions++
	conf := strictConfig(faultBackend)
	conf["name"], conf["endpoints"] = fmt.Sprint(l.revisions), append(conf["endpoints"].([]any), passThrough("GET", "/judged", judged))
	b, _ := json.Marshal(conf)
	rev, err := c.client.CreateRevision(l.t.Context(), binnacle.DefaultGroup, api.NewRevision{Config: b})
	if err != nil {
		l.t.Fatal(err)
	}
	order := api.NewRollout{Revision: rev.Number, Strategy: "all", Steps: steps, MaxUnavailable: 10}
	if steps != nil {
		order.Strategy = "steps"
	}
	ro, err := c.client.StartRollout(l.t.Context(), binnacle.DefaultGroup, order)
	if err != nil {
		l.t.Fatal(err)
	}
	return ro.ID
}

func (l *faultLab) awaitRollout(c *cluster, id string, done func(api.Rollout) bool) (ro api.Rollout) {
	testkit.WaitFor(testkit.Within(l.t, 4*time.Minute), "rollout "+id, func() (err error) {
		if ro, err = c.client.Rollout(l.t.Context(), id); err == nil && !done(ro) {
			err = fmt.Errorf("%+v", ro)
		}
		return err
	})
	return ro
}

func (l *faultLab) run(f groupFault, run int, sum *faultResult) {
	t := l.t
	name := l.await("any one may fail", l.except()...)
	if run%3 == 2 {
		name = l.except(name)[run%2]
	}
	victim, survivor := l.by[name], l.by[l.except(name)[run%2]]
	judged, want := faultBackend, api.RolloutCompleted
	if run%2 == 1 {
		judged, want = "http://127.0.0.1:8099", api.RolloutFailed
	}
	id := l.startRollout(survivor, judged, []api.NewStep{{Nodes: 3, Bake: 12}, {Percent: 100}})

	var changes []string
	var takeover time.Duration
	last := time.Now()
	stopChanges := every(250*time.Millisecond, func() {
		if token, err := survivor.client.CreateToken(t.Context(), api.NewToken{Kind: "join"}); err == nil {
			changes, takeover, last = append(changes, token.ID), max(takeover, time.Since(last)), time.Now()
		}
	})
	defer stopChanges()
	spans, stopSpans := sendSpans(victim)
	defer stopSpans()
	time.Sleep(time.Duration(1000+run*370%3000) * time.Millisecond) // another moment of the rollout in each run
	stopSpans()
	began, end := time.Now(), f.begin(l, victim)
	defer end()

	lasts := 12 * time.Second
	if run == 0 {
		lasts = 90 * time.Second // beyond the grace of nodes whose manager is silent
	}
	ro := l.awaitRollout(survivor, id, func(r api.Rollout) bool { return r.State.Ended() && time.Since(began) > lasts })
	stopChanges()
	takeover = max(takeover, time.Since(last))
	var window time.Duration
	for trace, at := range spans {
		if !survivor.hasTrace(trace) {
			sum.spansLost, window = sum.spansLost+1, max(window, began.Sub(at))
		}
	}
	t.Logf("%s, run %d, %s of %s: next change after %.1f s; %s after %.0f s; %s", began.Format(time.TimeOnly), run, f.name, name, takeover.Seconds(), ro.State, time.Since(began).Seconds(), ro.Reason)
	if ro.State != want || takeover > 10*time.Second || window > time.Second {
		t.Errorf("want %s, the next change within 10 s, and at most a second of spans missing; %v are", want, window)
	}
	for _, other := range l.except(name) {
		testkit.WaitFor(t, "all acknowledged changes", func() error { return l.by[other].hasTokens(changes...) })
	}
	for _, load := range l.loads {
		calls := load.take()
		n, first := failures(calls)
		sum.requests, sum.failed = sum.requests+len(calls), sum.failed+n
		if n > 0 {
			t.Errorf("%d requests failed: %s", n, first)
		}
	}
	sum.changes, sum.spans = sum.changes+len(changes), sum.spans+len(spans)
	sum.takeover, sum.spanWindow = max(sum.takeover, takeover), max(sum.spanWindow, window)
}

// sendSpans sends traces of one span. After stop, acknowledged says when each was taken.
func sendSpans(c *cluster) (acknowledged map[string]time.Time, stop func()) {
	acknowledged = map[string]time.Time{}
	return acknowledged, every(50*time.Millisecond, func() {
		now := time.Now().UnixNano()
		id := fmt.Sprintf("1%031x", now)
		req, _ := http.NewRequest(http.MethodPost, c.otlp+"/v1/traces", strings.NewReader(fmt.Sprintf(tracesExport, id, now-1, now, 0)))
		req.Header.Set("Content-Type", "application/json")
		if do(c.caller(), req) == nil {
			acknowledged[id] = time.Now()
		}
	})
}
