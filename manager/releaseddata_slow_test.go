//go:build slow

package manager

import (
	"path/filepath"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/released"
)

func TestReleasedDataOfOlderReleases(t *testing.T) {
	openReleasedManagers(t, func(a released.Archive) bool { return a.Commit != released.Last })
}

// TestReleasedDataOfFirstReleases opens the archives that have a whole cluster, with its snapshot and backup.
func TestReleasedDataOfFirstReleases(t *testing.T) {
	parallel(t)
	for _, a := range released.Archives(t, "restored") {
		t.Run(a.String(), func(t *testing.T) {
			parallel(t)
			dir := a.Unpack(t)
			compareReleased(t, dir, "manager", a.Recorded(t, "state", "metrics", "traces"))

			copyReleasedKeys(t, dir, "restored")
			restoreReleased(t, dir, "binnacle.snapshot", RestoreOptions{DataDir: filepath.Join(dir, "restored")})
			compareReleased(t, dir, "restored", a.Recorded(t, "restored"))

			if a.Has(t, "streamed") { // That backup holds its keys.
				o := RestoreOptions{DataDir: filepath.Join(dir, "streamed"), IdentityFile: filepath.Join(dir, "backup.key")}
				restoreReleased(t, dir, "streamed.backup", o)
				compareReleased(t, dir, "streamed", a.Recorded(t, "streamed"))
			}
		})
	}
}
