package buildinfo

import (
	"testing"

	"github.com/binnacle-project/binnacle"
)

func TestIsTooOld(t *testing.T) {
	for version, want := range map[string]bool{
		"0.1.0": true, "0.9.0": true,
		OldestPeer: false, binnacle.Version: false, "0.100.0": false, "1.0.0": false,
		"": false, "undefined": false,
	} {
		if got := IsTooOld(version); got != want {
			t.Errorf("IsTooOld(%q): got %v; want %v", version, got, want)
		}
	}
}
