package jaegerapi

import (
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
)

func TestLargeIntegersAreText(t *testing.T) {
	for n, want := range map[int64]any{-7: int64(-7), 1<<53 - 1: int64(1<<53 - 1), 1 << 53: "9007199254740992", -1 << 63: "-9223372036854775808"} {
		if got := toTag("id", pcommon.NewValueInt(n)); got != (Tag{"id", "int64", want}) {
			t.Errorf("toTag(%d): got %#v; want the value %#v", n, got, want)
		}
	}
}
