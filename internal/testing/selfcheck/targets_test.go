package selfcheck

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestTargetsNameTests finds a renamed test before somebody runs its target. It also finds one that is a single
// alternative of a pattern, which scripts/go-test cannot see.
func TestTargetsNameTests(t *testing.T) {
	declaration := regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	var tests []string
	for _, path := range goFiles(t) {
		for _, m := range declaration.FindAllStringSubmatch(readText(t, path), -1) {
			tests = append(tests, m[1])
		}
	}
	mention := regexp.MustCompile(`[^.\w](Test[A-Z]\w+)`) // After a dot, it is a field of `go list`.
	for _, file := range []string{"Makefile", "scripts/test", "scripts/value-tests.txt", "scripts/test-dist", "scripts/test-docker", "scripts/test-kubernetes"} {
		for _, m := range mention.FindAllStringSubmatch(readText(t, file), -1) {
			name := m[1]
			isSelected := func(test string) bool { return strings.HasPrefix(test, name) }
			if !slices.ContainsFunc(tests, isSelected) {
				t.Errorf("%s names %s, but the name of no test begins so", file, name)
			}
		}
	}
}

func TestATargetWithoutTestsFails(t *testing.T) {
	module := t.TempDir()
	for name, text := range map[string]string{
		"go.mod": "module sample\n\ngo 1.26\n",
		"a_test.go": `package sample
			import "testing"
			func TestPasses(t *testing.T) { t.Run("scene", func(*testing.T) {}) }
			func TestFails(t *testing.T)  { t.Fail() }
			func TestSkips(t *testing.T)  { t.Skip("a program is missing") }`,
	} {
		if err := os.WriteFile(filepath.Join(module, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const script = "scripts/go-test"
	readText(t, script) // Go's test cache then knows that the result depends on it.
	f := func(args, want string, wantSuccess bool) {
		t.Helper()
		out, err := exec.Command(script, append([]string{"-C", module, "-vet=off"}, strings.Fields(args)...)...).CombinedOutput()
		if (err == nil) != wantSuccess || !strings.Contains(string(out), want) {
			t.Errorf("go-test %s: got %v and\n%swant %q, and success %v", args, err, out, want, wantSuccess)
		}
	}
	t.Setenv("TEST_STRICT", "1")
	f("-v -run Passes|Skips", "a test was skipped", false)
	t.Setenv("TEST_STRICT", "")
	f("-v -run Passes|Skips", "--- PASS", true)
	f("-v -run Fails|Skips", "--- FAIL", false)
	f("-run Renamed .", "no test matches", false)
	f("-v -run Passes/renamed", "no test matches", false)
	f("-v -run Skips", "each test was skipped", false)
}
