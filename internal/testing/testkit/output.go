package testkit

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// outputs holds the *Buffer of each running test that has one.
var outputs sync.Map

// Output returns the writer for the logs of what a test runs. If the test fails, they go
// into a file that its first line names, so that the failed assertion is its last line.
// The file is in TEST_LOGS, or else in the temporary directory.
func Output(t testing.TB) io.Writer {
	t.Helper()
	v, known := outputs.LoadOrStore(t, new(Buffer))
	o := v.(*Buffer)
	if known {
		return o
	}
	file := filepath.Join(cmp.Or(os.Getenv("TEST_LOGS"), os.TempDir()), fmt.Sprintf("binnacle-%d-%.100s.log", os.Getpid(), url.PathEscape(t.Name())))
	if _, isTest := t.(*testing.T); isTest {
		fmt.Fprintln(t.Output(), "after a failure, the logs are in", file)
	}
	t.Cleanup(func() {
		outputs.Delete(t)
		if !t.Failed() {
			return
		}
		if err := os.WriteFile(file, []byte(o.String()), 0o600); err != nil {
			t.Errorf("save the logs: %v", err)
		}
	})
	return o
}
