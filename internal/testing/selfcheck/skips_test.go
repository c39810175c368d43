package selfcheck

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestAnUnexpectedSkipFailsInCI(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("Node.js is not installed")
	}
	const script = "scripts/skips"
	// Go's test cache then knows that the result depends on these.
	readText(t, script)
	readText(t, "scripts/expected-skips.txt")

	f := func(strict, message, want string, wantSuccess bool) {
		t.Helper()
		events := fmt.Sprintf(`{"Action":"output","Package":"p","Test":"TestA","Output":%q}
{"Action":"skip","Package":"p","Test":"TestA"}
{"Action":"skip","Package":"without/tests"}
`, message)
		file := filepath.Join(t.TempDir(), "events.json")
		if err := os.WriteFile(file, []byte(events), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(script, file)
		cmd.Env = append(cmd.Environ(), "TEST_STRICT="+strict)
		out, err := cmd.CombinedOutput()
		if (err == nil) != wantSuccess || !strings.Contains(string(out), want) {
			t.Errorf("TEST_STRICT=%s, %q: got %v and\n%swant %q, and success %v", strict, message, err, out, want, wantSuccess)
		}
	}
	const at = "    a_test.go:7: "
	f("", at+"jq is not installed\n", "Skipped TestA: jq is not installed", true)
	f("1", at+"jq is not installed\n", "FAIL: skipped TestA: jq is not installed", false)
	f("1", at+"run make test-kubernetes\n", "Skipped TestA", true)
	f("1", at+"no root, so run make test-kubernetes\n", "FAIL", false)
	f("1", "--- SKIP: TestA\n", "FAIL: skipped TestA: no reason", false)
}
