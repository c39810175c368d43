//go:build drill

package e2e

import (
	"fmt"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestDrillReview pushes from a terminal, which script(1) provides, and to a group that requires previews.
func TestDrillReview(t *testing.T) {
	testkit.Parallel(t)
	b := startBackends(t)
	c := startManager(t)
	servingPair(t, c, b.config(), b.configWith("/served"))
	end := watchClients(t, c.nodes...)
	removes := jsonFile(t, b.config())
	inTerminal := func(answer, command string) string {
		return fmt.Sprintf(`echo %s | CI= script -qec '%s' /dev/null`, answer, command)
	}
	c.shell(3, "breaking differences in its preview", inTerminal("n", "binnacle config push --rollout all "+removes))
	c.shell(0, "limits GET /served to a timeout", "binnacle endpoint set GET /served --timeout 1us --dry-run")

	c.must("config", "require-preview")
	c.shell(3, "requires consent", "binnacle endpoint set GET /served --timeout 1us --rollout all")
	c.shell(0, "completed", "binnacle endpoint set GET /served --timeout 9s --rollout all --wait")
	next := b.configWith("/served")
	next["name"] = "next"
	c.shell(0, "completed", "binnacle config push --rollout all "+jsonFile(t, next))
	next["name"] = "urgent"
	c.shell(0, "completed", "binnacle config push --rollout all --skip-preview outage "+jsonFile(t, next))
	c.shell(0, "outage", "binnacle audit -o json")
	c.shell(0, "preview_waived", "binnacle audit -o json")
	end()

	defer startLoad(c.nodes, "/served").stop()
	c.shell(0, "is running", inTerminal("y", "binnacle config push --rollout all --no-wait "+removes))
}
