package peering

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
)

func TestMemberBeforeTheLastReleaseIsAProblem(t *testing.T) {
	for version, isTooOld := range map[string]bool{"0.7.0": true, buildinfo.OldestPeer: false, binnacle.Version: false} {
		member := views("well")[0]
		member.beat.Version = version
		got := troubles(member, time.Time{}, true, "b", nil)
		isNamed := len(got) == 1 && got[0].Key == "managers/a/version"
		if isNamed != isTooOld || len(got) > 1 {
			t.Errorf("version %s: got %+v; want a line about the version: %v", version, got, isTooOld)
		}
	}
}
