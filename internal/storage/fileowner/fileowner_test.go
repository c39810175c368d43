package fileowner

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"
)

func TestExplain(t *testing.T) {
	dir := t.TempDir()
	owner := os.Geteuid()
	other := owner + 1
	remedy := denial.remedyForService
	f := func(path string, user int, want, unwanted string) {
		t.Helper()
		cause := fmt.Errorf("start: %w", &fs.PathError{Op: "open", Path: path, Err: fs.ErrPermission})
		err := explain(explain(cause, user, remedy), user, remedy)
		text := err.Error()
		namesUserOnce := strings.Count(text, fmt.Sprintf("runs as user %d,", user)) == 1
		if !errors.Is(err, cause) || !namesUserOnce || !strings.Contains(text, want) || strings.Contains(text, unwanted) {
			t.Errorf("%s as user %d: got %q; want the user, and %q without %q", path, user, text, want, unwanted)
		}
	}
	f(dir+"/missing/file", other, fmt.Sprintf("`chown -R %d %s`", other, dir), "chmod")
	f(dir, owner, "chmod", "chown")
	f("/no-such-file", other, "Use a path", "chown")
	f("/etc/no-such-folder/file", other, "install -d", "chown")
	remedy = denial.remedyForPerson
	f(dir, other, fmt.Sprintf("as user %d", owner), "chown")

	_, missing := os.Open(dir + "/missing")
	for _, err := range []error{nil, missing, fs.ErrPermission} {
		if got := Explain(err); got != err {
			t.Errorf("Explain(%v): got %v; want it unchanged", err, got)
		}
	}
}
