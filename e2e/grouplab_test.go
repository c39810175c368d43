//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// managerGroup is several managers of one cluster, by name. They share the tokens
// of the first, a, which also starts the nodes.
type managerGroup struct {
	t  *testing.T
	by map[string]*cluster
}

func newManagerGroup(a *cluster) *managerGroup {
	return &managerGroup{a.t, map[string]*cluster{"a": a}}
}

// must runs the command line and returns its output.
func (c *cluster) must(args ...string) string {
	c.t.Helper()
	stdout, stderr, code := c.cli(args...)
	if code != 0 {
		c.t.Fatalf("binnacle %v: exit code %d: %s", args, code, stderr)
	}
	return stdout
}

// refuses runs the command line and wants a refusal with these words.
func (c *cluster) refuses(words string, args ...string) {
	c.t.Helper()
	if _, stderr, code := c.cli(args...); code != 3 || !strings.Contains(stderr, words) {
		c.t.Fatalf("binnacle %v: exit code %d: %s; want 3 and %q", args, code, stderr, words)
	}
}

// endsWith waits for a process to fail with these words.
func (p *process) endsWith(t *testing.T, words string) {
	t.Helper()
	testkit.Receive(t, p.done)
	if code := p.cmd.ProcessState.ExitCode(); code != 1 || !strings.Contains(p.out.String(), words) {
		t.Fatalf("%s ended with code %d; want 1 and %q", p.name, code, words)
	}
}

func (c *cluster) dataDir() string { return filepath.Join(c.dir, "manager") }

// textFile returns a new file with this content.
func textFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// add starts a prepared manager as a member.
func (g *managerGroup) add(name string, c *cluster, flags ...string) *cluster {
	g.t.Helper()
	if err := os.Symlink(filepath.Join(g.by["a"].dir, "tokens"), filepath.Join(c.dir, "tokens")); err != nil {
		g.t.Fatal(err)
	}
	c.args = append(append(c.args, "--name", name), flags...)
	g.by[name] = c
	c.runManager()
	return c
}

// invite adds a manager as the manual says, through the member via.
func (g *managerGroup) invite(name string, via *cluster, flags ...string) *cluster {
	g.t.Helper()
	return g.add(name, prepareManager(g.t, flags...), "--join", via.nodeAPI, "--invitation-file", textFile(g.t, via.must("managers", "invite")))
}

// await waits until these managers sum the group up in these words, and agree on the
// leader. It returns the leader's name.
func (g *managerGroup) await(words string, names ...string) (leader string) {
	g.t.Helper()
	testkit.WaitFor(g.t, words, func() error {
		leaders := map[string]bool{}
		for _, name := range names {
			s, err := g.by[name].client.Managers(g.t.Context())
			if err != nil || !strings.Contains(s.Summary, words) {
				return fmt.Errorf("%s says %+v, %v", name, s, err)
			}
			for _, m := range s.Managers {
				if m.Leader {
					leader, leaders[m.Name] = m.Name, true
				}
			}
		}
		if len(leaders) > 1 {
			return fmt.Errorf("leaders: %v", leaders)
		}
		// A killed leader counts as failed a moment before the others elect its successor.
		if words == "one more failure" && len(names) > 1 && !slices.Contains(names, leader) {
			return fmt.Errorf("the leader is %q; want one of %v", leader, names)
		}
		return nil
	})
	return leader
}

// except returns the names of the others, in order.
func (g *managerGroup) except(names ...string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(g.by)), func(n string) bool { return slices.Contains(names, n) })
}

// discovered counts the nodes that load balancers are told of.
func (c *cluster) discovered(token string) (int, error) {
	var targets []api.TargetGroup
	err := c.get("/v1/discovery/http_sd", token, &targets)
	return len(targets), err
}

// watchDiscovery waits until all managers name so many nodes, and from then on fails
// the test when one that answers names fewer.
func (g *managerGroup) watchDiscovery(nodes int) (stop func()) {
	ctx, cancel := context.WithCancel(g.t.Context())
	var wg sync.WaitGroup
	for name, c := range g.by {
		token := c.token("reader.token")
		testkit.WaitFor(g.t, "all nodes in discovery", func() bool { n, _ := c.discovered(token); return n == nodes })
		wg.Go(func() {
			for tick := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-tick {
				if n, err := c.discovered(token); err == nil && n < nodes {
					g.t.Errorf("%s: manager %s has %d of %d nodes in discovery", time.Now().Format(time.TimeOnly), name, n, nodes)
					return
				}
			}
		})
	}
	g.t.Cleanup(wg.Wait)
	return func() { cancel(); wg.Wait() }
}

// hasTokens fails unless the manager has tokens of all these ids.
func (c *cluster) hasTokens(ids ...string) error {
	tokens, err := c.client.Tokens(c.t.Context())
	for _, id := range ids {
		if err == nil && !slices.ContainsFunc(tokens, func(t api.Token) bool { return t.ID == id }) {
			err = fmt.Errorf("token %s is missing", id)
		}
	}
	return err
}

// strictConfig serves what strict clients ask for.
func strictConfig(backend string) map[string]any {
	return map[string]any{"version": 3, "timeout": "15s", "endpoints": []any{passThrough("GET", "/x", backend), passThrough("POST", "/x", backend)}}
}

func passThrough(method, path, backend string) map[string]any {
	return map[string]any{"endpoint": path, "method": method, "output_encoding": "no-op",
		"backend": []any{map[string]any{"host": []string{backend}, "url_pattern": path, "encoding": "no-op"}}}
}
