//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestAccessInAManagerGroup(t *testing.T) {
	testkit.Parallel(t)
	a := startManager(t, "--name", "a")
	g := newManagerGroup(a)
	b := g.invite("b", a)
	g.await("2 managers", "a", "b")
	says := func(words string, args ...string) {
		t.Helper()
		if _, stderr, code := b.cli(args...); code != 0 || !strings.Contains(stderr, words) {
			t.Errorf("binnacle %v: exit code %d: %s; want 0 and %q", args, code, stderr, words)
		}
	}

	t.Log("a job revokes its own token, and learns what it leaves behind")
	job := "--token-file=" + textFile(t, b.must("token", "create", "--name=job", "--role=admin"))
	b.must(job, "token", "create", "--name=leftover", "--role=admin")
	says("(leftover)", job, "token", "revoke", "job")

	t.Log("a follower has what the leader recorded")
	testkit.WaitFor(t, "the follower has the leader's records", func() bool { return strings.Contains(b.must("audit"), "leftover") })
	if export := b.must("audit", "export", "-"); !strings.Contains(export, `"manager":"a"`) {
		t.Errorf("the follower's export does not name the leader:\n%s", export)
	}
	b.must("audit", "verify")

	t.Log("a manager is removed while it is stopped")
	b.manager.stop(t)
	a.must("managers", "remove", "b")
	b.start(nil, "b", "binnacle-manager", b.args...).endsWith(t, "was removed from its group")
}
