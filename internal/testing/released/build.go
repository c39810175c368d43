package released

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Build returns the folder with the three programs of the last release. It skips the test if
// the git history lacks that commit.
func Build(t testing.TB) string {
	t.Helper()
	if exec.Command("git", "cat-file", "-e", Last+"^{commit}").Run() != nil {
		t.Skipf("the git history lacks the released commit %s: git fetch --unshallow", Last)
	}
	top, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		t.Fatal(err)
	}
	root := strings.TrimSpace(string(top))
	if out, err := exec.CommandContext(t.Context(), filepath.Join(root, "scripts", "build-released")).CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", Last, err, out)
	}
	return filepath.Join(root, "bin", Last)
}
