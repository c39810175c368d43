//go:build slow

package rollout_test

import (
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestSafeguardsHoldInFurtherOrders(t *testing.T) {
	playSafeguards(t, quickSafeguardSeeds, testkit.Bulk(300, 20))
}
