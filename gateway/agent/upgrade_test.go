package agent

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestUpgradeDue(t *testing.T) {
	testkit.Parallel(t)
	var u upgrade
	old, grown, whole := programFile{inode: 1, size: 9}, programFile{inode: 2, size: 4}, programFile{inode: 2, size: 10}
	u.runs = old
	at := time.Unix(1000, 0)
	for _, step := range []struct {
		after time.Duration
		file  programFile
		want  bool
	}{
		{0, old, false},
		{time.Hour, old, false},
		{time.Second, grown, false},
		{2 * time.Second, whole, false}, // still growing
		{2 * time.Second, whole, false},
		{time.Second, whole, true},
		{time.Second, programFile{}, false}, // gone for a moment
		{time.Second, whole, false},
		{upgradeSettle, whole, true},
		{time.Second, old, false},
		{time.Hour, old, false}, // back to what runs
	} {
		at = at.Add(step.after)
		if got := u.due(step.file, at); got != step.want {
			t.Errorf("after %v, with %+v: got %v; want %v", step.after, step.file, got, step.want)
		}
	}
}
