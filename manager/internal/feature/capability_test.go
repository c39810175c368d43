package feature

import (
	"fmt"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
)

func TestACapabilityHoldsFromItsFirstVersion(t *testing.T) {
	const newest Capability = "novelties"
	firstVersions[newest] = binnacle.Version
	t.Cleanup(func() { delete(firstVersions, newest) })

	f := func(c Capability, version, refusal string) {
		t.Helper()
		managers := []api.Manager{{Name: "a", Version: binnacle.Version}, {Name: "b", Version: version}}
		ctx := WithCall(t.Context(), &Call{Managers: func() []api.Manager { return managers }})
		err := Require(ctx, c)
		if (err == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) {
			t.Errorf("%s beside the version %q: got %v; want %q", c, version, err, refusal)
		}
	}
	for _, c := range []Capability{Marks, BackendNames, ReceiverFormat("googlechat")} {
		f(c, "0.9.0", "b runs 0.9.0")
		f(c, "0.10.0", "")
		f(c, "", "")
	}
	f(ReceiverFormat("slack"), "0.9.0", "")
	f(newest, buildinfo.OldestPeer, "b runs "+buildinfo.OldestPeer)
	f(newest, "", "b has not said its version")
	f(newest, binnacle.Version, "")
}
