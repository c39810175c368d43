//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestRepeatedPushKeepsRollbacks has a pipeline repeat its pushes while a person overrules them.
func TestRepeatedPushKeepsRollbacks(t *testing.T) {
	testkit.Parallel(t)
	c := startManager(t)
	token := textFile(t, c.must("token", "create", "--role", "operator", "--name", "ci"))
	file := func(name string) string { return textFile(t, fmt.Sprintf(`{"version": 3, "name": %q}`, name)) }
	// push wants exit code 0, and the group to run and edit this revision afterwards.
	push := func(file string, pushed bool, want binnacle.Revision, flags ...string) {
		t.Helper()
		var result struct{ Pushed bool }
		out := c.must(append([]string{"config", "push", file, "--rollout=all", "--keep-edits", "--token-file", token, "-o", "json"}, flags...)...)
		groups := must(c.client.Groups(t.Context()))
		g := groups[slices.IndexFunc(groups, func(g api.Group) bool { return g.Name == binnacle.DefaultGroup })]
		if err := json.Unmarshal([]byte(out), &result); err != nil || result.Pushed != pushed || g.Desired != want || !pushed && g.Current != want {
			t.Fatalf("got %s, and the group %+v; want pushed to be %v, and revision %d", out, g, pushed, want)
		}
	}
	good, bad, fixed := file("good"), file("bad"), file("fixed")
	const git = "--git=https://git.example.com/gateway"
	push(good, true, 1)
	push(bad, true, 2, git)

	c.must("rollback")
	push(bad, false, 1)
	push(bad, false, 1, git, "--preview")
	push(textFile(t, "# the same\nname: bad\nversion: 3\n"), false, 1)

	// Once the pipeline has reverted the change too, it can make it again.
	push(good, true, 1)
	push(bad, true, 2)
	c.must("rollout", "start", "1", "--strategy=all")
	push(bad, false, 1)

	// Only a group with a node takes steps. Without one, rollouts end at once.
	n := c.addNode("gw", map[string]any{"version": 3})
	c.waitStates(testkit.Timeout, map[string]api.NodeState{"gw": api.Alive})
	push(fixed, true, 1, "--rollout=steps", "--steps=100%/1h", "--no-wait")
	c.must("rollback") // aborts it
	push(fixed, false, 1)
	push(bad, false, 1)
	n.stop(t)
	push(file("fixed again"), true, 4)

	// An edit is kept from the file that was pushed last, although a newer revision is the pipeline's too.
	push(good, true, 1)
	c.must("config", "push", file("edited"))
	c.must("config", "push", good, "--rollout=all", "--keep-edits", "--token-file", token)
	c.refuses("the file has changed", "config", "push", bad, "--rollout=all", "--keep-edits", "--token-file", token)

	// The very bytes of a person's revision take the group over, with one rollout for all repeats.
	adopted := file("adopted")
	c.must("config", "push", adopted, "--rollout=all")
	before := len(must(c.client.Rollouts(t.Context())))
	push(adopted, true, 6)
	push(adopted, true, 6)
	if got := len(must(c.client.Rollouts(t.Context()))) - before; got != 1 {
		t.Errorf("got %d rollouts; want 1", got)
	}
	push(file("next"), true, 7)

	// A rollback passes over that rollout. Without a further revision, the person's push would be a way back.
	push(file("last"), true, 8)
	c.must("config", "push", adopted, "--rollout=all")
	push(adopted, true, 6)
	c.must("rollback")
	push(adopted, false, 8)
}
