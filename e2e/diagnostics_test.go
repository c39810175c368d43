//go:build e2e

package e2e

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// checkDiagnostics wants the requests of TestEndToEnd to show in a node's log and among the
// clients. They all came from one address, so its count is exact.
func checkDiagnostics(t *testing.T, c *cluster, b *backends) {
	shows := func(pattern string, args ...string) {
		t.Helper()
		testkit.WaitFor(t, fmt.Sprint(args, " shows ", pattern), func() error {
			if out, errs, _ := c.cli(args...); !regexp.MustCompile(pattern).MatchString(out) {
				return fmt.Errorf("got %.2000s%s", out, errs)
			}
			return nil
		})
	}
	shows(fmt.Sprintf(`127\.0\.0\.1 +%d +100\.0 %%`, requestsSent), "clients")
	shows(`warning +worker .*`+regexp.QuoteMeta(b.gone)+`.*connection refused`, "logs", "gw-1", "--since", "10m")
	shows(`No warnings or errors`, "logs", "gw-1", "--until", "1h")
}
