package rollout_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
)

// Only binnacle-gateway still reads the oldest name of the block for rate limits.
func TestAChangeIsJudgedForTheGatewayOfItsGroup(t *testing.T) {
	const file = `{"version": 3, "host": ["http://shop"], "endpoints": [
		{"endpoint": "/a", "extra_config": {%q: {"max_rate": 5}}, "backend": [{"url_pattern": "/"}]}]}`
	before := fmt.Appendf(nil, file, "qos/ratelimit/router")
	after := fmt.Appendf(nil, file, "github.com/devopsfaith/krakend-ratelimit/juju/router")

	for support, wantsLoss := range map[string]bool{api.PreviewsSupported: false, api.PreviewsSupervised: true} {
		b := open(t, statetest.Memory(t), nil)
		b.joinForPreview(t, support)
		for _, config := range [][]byte{before, after} {
			if _, err := b.CreateRevision(t.Context(), def, api.NewRevision{Config: config, Format: "krakend"}); err != nil {
				t.Fatal(err)
			}
		}
		diff, err := b.Diff(t.Context(), def, 1, 2)
		if err != nil {
			t.Fatal(err)
		}
		hasLoss := slices.ContainsFunc(diff.Impacts, func(i api.Impact) bool { return i.Kind == api.ImpactLimitLost })
		if hasLoss != wantsLoss {
			t.Errorf("%s: got %+v; want a lost limit: %t", support, diff.Impacts, wantsLoss)
		}
	}
}
