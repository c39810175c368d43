package peak

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/prometheus/procfs"
)

// Container returns a command that runs its arguments under a limit on memory, at which Linux kills them. It makes
// a control group below that of the test, and skips the test if it may not.
func Container(t testing.TB, bytes int64) []string {
	t.Helper()
	parent, limit, err := ownGroup()
	if err != nil {
		t.Skipf("no control group: %v", err)
	}
	dir, err := os.MkdirTemp(parent, "test")
	if err != nil {
		t.Skipf("no right to make a control group: %v", err)
	}
	t.Cleanup(func() {
		if err := os.Remove(dir); err != nil {
			t.Error(err)
		}
	})
	if err := os.WriteFile(filepath.Join(dir, limit), strconv.AppendInt(nil, bytes, 10), 0); err != nil {
		t.Skipf("no limit on memory can be set: %v", err)
	}
	return []string{"sh", "-c", `echo $$ >"$0"/cgroup.procs && exec "$@"`, dir}
}

// ownGroup returns the folder of this process's control group for memory, and the name of the file with its limit.
func ownGroup() (dir, limit string, err error) {
	const root = "/sys/fs/cgroup"

	self, err := procfs.Self()
	if err != nil {
		return "", "", err
	}
	groups, err := self.Cgroups()
	if err != nil {
		return "", "", err
	}
	for _, g := range groups { // The lines of version 1 come first.
		switch {
		case slices.Contains(g.Controllers, "memory"):
			return filepath.Join(root, "memory", g.Path), "memory.limit_in_bytes", nil
		case g.HierarchyID == 0:
			return filepath.Join(root, g.Path), "memory.max", nil
		}
	}
	return "", "", errors.New("none has the controller for memory")
}
