//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestManagerGroupMoves restarts all managers at other addresses. Two of them swap theirs.
func TestManagerGroupMoves(t *testing.T) {
	testkit.Parallel(t)
	a := startManager(t, "--name", "a")
	g := newManagerGroup(a)
	g.invite("b", a)
	g.invite("c", a)
	g.await("any one may fail", g.except()...)
	addrs := []string{g.by["b"].nodeAPI, a.nodeAPI, fmt.Sprintf("127.0.0.1:%d", testkit.FreePorts(t, 1)[0])}
	for _, c := range g.by {
		c.manager.kill(t)
	}
	for i, name := range g.except() {
		c := g.by[name]
		c.args = append(c.args, "--node-addr", addrs[i], "--join", strings.Join(addrs, ","))
		c.manager = c.start(nil, name, "binnacle-manager", c.args...)
	}
	g.await("any one may fail", g.except()...)

	a.manager.kill(t)
	g.await("one more failure", "b", "c")
	a.must("token", "create", "--manager", a.base+","+g.by["b"].base)
}
