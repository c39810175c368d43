//go:build e2e

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
	"github.com/binnacle-project/binnacle/internal/testing/released"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// mustRun runs a command to its end and returns what it printed.
func mustRun(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
	return string(out)
}

// TestMixedVersions takes the manager from the last release to this version and
// back, on one data folder. Under each, nodes of both versions poll, apply a
// revision and deliver telemetry, and a node of the other version enrolls.
func TestMixedVersions(t *testing.T) {
	testkit.Parallel(t)
	old := released.Build(t)
	b, c := startBackends(t), prepareManager(t)
	alive := map[string]api.NodeState{}
	for i, step := range []struct{ name, manager, newNode string }{
		{"released", old, bin},
		{"upgraded", bin, old},
		{"downgraded", old, ""},
	} {
		c.programs = step.manager
		c.runManager()
		if step.newNode != "" {
			c.programs = step.newNode
			n := c.addNode(fmt.Sprint("gw-", i), b.config())
			alive[n.name] = api.Alive
		}
		c.waitStates(testkit.Timeout, alive)

		path, file := "/"+step.name, filepath.Join(c.dir, "revision.json")
		writeJSON(t, file, b.configWith(path))
		mustRun(t, "timeout", "120", filepath.Join(bin, "binnacle"), "--manager", c.base, "--token-file", filepath.Join(c.dir, "tokens", "admin.token"),
			"config", "push", "--rollout=all", "--yes", file)
		for _, n := range c.nodes {
			if err := once(defaultClient, "http://"+n.addr+path); err != nil {
				t.Fatalf("%s does not serve the revision of the %s manager: %v", n.name, step.name, err)
			}
		}
		testkit.WaitFor(t, "the "+step.name+" manager has every node's request", func() error {
			series, err := c.client.Query(t.Context(), fmt.Sprintf(`count by (instance) (http_server_request_duration_seconds{http_route=%q})`, path), time.Time{}, 0, 0)
			if err == nil && len(series) != len(c.nodes) {
				err = fmt.Errorf("got %v; want %d nodes", series, len(c.nodes))
			}
			return err
		})
		c.manager.stop(t)
	}
}

// TestRollingUpgrade replaces the managers of a group one by one under traffic, from the
// last release to this version and back. After each step, a manager of the oldest version
// leads, and every manager takes changes and has all earlier state and telemetry. An optional
// endpoint fails throughout, and its mark must hold at each manager.
func TestRollingUpgrade(t *testing.T) {
	testkit.Parallel(t)
	old, backend := released.Build(t), startBackends(t).healthy.URL
	a := prepareManager(t, "--name", "a")
	a.programs = old
	a.runManager()
	g := newManagerGroup(a)
	for _, name := range []string{"b", "c"} {
		c := prepareManager(t)
		c.programs = old
		g.add(name, c, "--join", a.nodeAPI, "--invitation-file", textFile(t, a.must("managers", "invite")))
	}
	ads := startOptionalBackend(t)
	configWith := func(endpoints ...any) map[string]any {
		config := strictConfig(backend)
		config["endpoints"] = slices.Concat(config["endpoints"].([]any), endpoints, []any{passThrough("GET", "/ads", ads.URL)})
		return config
	}
	for i, programs := range []string{bin, old} {
		a.programs = programs
		a.addNode(fmt.Sprint("gw-", i), configWith())
	}
	g.awaitOldestLeader()
	defer g.watchDiscovery(len(a.nodes))()
	for _, n := range a.nodes {
		load := startStrictLoad(n.addr, 4, 8)
		defer func() {
			load.stop()
			if failed, first := failures(load.take()); failed > 0 {
				t.Errorf("%d requests failed at %s: %s", failed, n.name, first)
			}
		}()
	}

	ads.markAndBreak(a)
	g.awaitLoweredIncident()

	var tokens []string
	for step, programs := range []string{bin, bin, bin, old, old, old} {
		name := g.except()[step%3]
		replaced := g.by[name]
		replaced.manager.stop(t)
		if isLastOldMember := step == 2; isLastOldMember {
			g.storeCapabilities(name, backend)
		}
		replaced.programs = programs
		replaced.runManager()
		t.Logf("step %d: replaced %s, and %s leads", step, name, g.awaitOldestLeader())
		g.awaitLoweredIncident()

		for _, c := range g.by {
			token, err := c.client.CreateToken(t.Context(), api.NewToken{Kind: "join"})
			if err != nil {
				t.Fatal(err)
			}
			tokens = append(tokens, token.ID)
		}
		path := fmt.Sprint("/step-", step)
		replaced.must("config", "push", "--rollout=all", "--yes", jsonFile(t, configWith(passThrough("GET", path, backend))))
		for _, n := range a.nodes {
			if err := once(defaultClient, "http://"+n.addr+path); err != nil {
				t.Fatalf("%s does not serve the new revision: %v", n.name, err)
			}
		}
		for name, c := range g.by {
			testkit.WaitFor(t, name+" has all tokens and the requests of all steps", func() error {
				const query = `count by (instance, http_route) (last_over_time(http_server_request_duration_seconds{http_route=~"/step-.*"}[1h]))`
				series, err := c.client.Query(t.Context(), query, time.Time{}, 0, 0)
				if want := (step + 1) * len(a.nodes); err == nil && len(series) != want {
					err = fmt.Errorf("got %v; want %d series", series, want)
				}
				return errors.Join(err, c.hasTokens(tokens...))
			})
		}
	}
}

// An optionalBackend serves /ads until it is broken.
type optionalBackend struct {
	*httptest.Server
	isBroken atomic.Bool
}

func startOptionalBackend(t *testing.T) *optionalBackend {
	b := new(optionalBackend)
	b.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if b.isBroken.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(b.Close)
	return b
}

// markAndBreak calls /ads at the nodes of c until the test ends. Once that is counted, it marks the endpoint as
// optional, and breaks the backend.
func (b *optionalBackend) markAndBreak(c *cluster) {
	repeat(c.t, 100*time.Millisecond, func(int) {
		for _, n := range c.nodes {
			_ = once(defaultClient, "http://"+n.addr+"/ads") // It is meant to fail.
		}
	})
	testkit.WaitFor(c.t, "the optional endpoint is counted", func() bool { return strings.Contains(c.must("traffic"), "/ads") })
	c.must("marks", "optional", "GET", "/ads", "--yes")
	b.isBroken.Store(true)
}

// awaitLoweredIncident waits until each manager has an incident that a mark has lowered. None may call it critical.
func (g *managerGroup) awaitLoweredIncident() {
	g.t.Helper()
	for name, c := range g.by {
		testkit.WaitFor(g.t, name+" has the incident of the optional endpoint", func() error {
			list, err := c.client.Incidents(g.t.Context(), time.Time{}, time.Time{})
			for _, in := range list {
				isOfAds := slices.ContainsFunc(in.Endpoints, func(e api.IncidentEndpoint) bool { return e.Route == "/ads" })
				if isOfAds && in.Severity == api.Critical {
					g.t.Fatalf("%s ignores the mark: %+v", name, in)
				}
				if isOfAds && in.Until.IsZero() && in.Marked.Without == api.Critical {
					return nil
				}
			}
			return fmt.Errorf("got %+v, %v", list, err)
		})
	}
}

// storeCapabilities has a leader of this version store all that needs some version of each member. The member of the
// last release must be stopped, because it would lead otherwise.
func (g *managerGroup) storeCapabilities(stopped, backend string) {
	g.t.Helper()
	leader := g.by[g.await("one more failure", g.except(stopped)...)]
	members := must(leader.client.Managers(g.t.Context())).Managers
	if !slices.ContainsFunc(members, func(m api.Manager) bool { return m.Version == buildinfo.OldestPeer }) {
		g.t.Fatalf("got the members %+v; want one of the last release", members)
	}
	leader.must("marks", "vital", "POST", "/x", "--yes")
	leader.must("backends", "name", "shop", hostOf(backend))
	leader.must("receivers", "add", "space", "--format", "googlechat", "--url", backend+"/space")
}

// awaitOldestLeader waits until the group is complete, knows who runs this version, and is
// led by an older one if there is any. It returns the leader's name.
func (g *managerGroup) awaitOldestLeader() (leader string) {
	g.t.Helper()
	current, mixed := map[string]bool{}, false
	for name, c := range g.by {
		current[name] = slices.Contains(strings.Fields(mustRun(g.t, filepath.Join(c.programs, "binnacle-manager"), "--version")), binnacle.Version)
		mixed = mixed || !current[name]
	}
	testkit.WaitFor(g.t, "the oldest version leads", func() error {
		leader = g.await("any one may fail", g.except()...)
		status, err := g.by[leader].client.Managers(g.t.Context())
		for _, m := range status.Managers {
			if current[m.Name] != (m.Version == binnacle.Version) || m.History.CatchingUp || m.Name == leader && current[m.Name] && mixed {
				return fmt.Errorf("got %+v", status.Managers)
			}
		}
		return err
	})
	return leader
}

// jsonFile returns a new file that holds v.
func jsonFile(t *testing.T, v any) string { return textFile(t, string(must(json.Marshal(v)))) }

// TestBuildIdentity expects the same version and commit from all programs, the API and
// the metrics.
func TestBuildIdentity(t *testing.T) {
	testkit.Parallel(t)
	c := startManager(t)
	c.addNode("gw", startBackends(t).config())
	var build struct{ Version, Commit string }
	if err := json.Unmarshal([]byte(c.must("version", "-o", "json")), &build); err != nil || build.Version != binnacle.Version {
		t.Fatalf("got %+v, %v", build, err)
	}
	if exec.Command("git", "--git-dir=../.git", "rev-parse", "HEAD").Run() == nil {
		mustRun(t, "git", "cat-file", "-e", strings.TrimSuffix(build.Commit, "-dirty")+"^{commit}")
	}
	for _, prefix := range []string{"binnacle version", "binnacle-manager version", "binnacle-gateway"} {
		for _, arg := range []string{"version", "--version"} {
			var stderr strings.Builder
			cmd := exec.Command(filepath.Join(bin, strings.Fields(prefix)[0]), arg)
			cmd.Stderr = &stderr
			if out, err := cmd.Output(); err != nil || string(out) != prefix+" "+build.Version+"\n" || !strings.Contains(stderr.String(), "commit "+build.Commit) {
				t.Errorf("%s: got %q, %q, %v", cmd, out, &stderr, err)
			}
		}
	}
	testkit.WaitFor(t, "manager and agent have a build metric", func() error {
		series, err := c.client.Query(t.Context(), fmt.Sprintf(`binnacle_build_info{version=%q,commit=%q} == 1`, build.Version, build.Commit), time.Time{}, 0, 0)
		if err == nil && len(series) != 2 {
			err = fmt.Errorf("got %v", series)
		}
		return err
	})
	c.manager.stop(t) // a node's commit is not stored, so the node must report it again
	c.runManager()
	testkit.WaitFor(t, "the API has all commits", func() error {
		got := []string{must(c.client.Cluster(t.Context())).Commit, must(c.client.Managers(t.Context())).Managers[0].Commit, must(c.client.Nodes(t.Context()))[0].Commit}
		if !slices.Equal(got, slices.Repeat([]string{build.Commit}, 3)) {
			return fmt.Errorf("got %q; want %s", got, build.Commit)
		}
		return nil
	})
}
