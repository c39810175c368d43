package main

import (
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func TestStatusListsWhatTheSummaryLeavesOut(t *testing.T) {
	warning, info := api.Trouble{Severity: api.Warning}, api.Trouble{Severity: api.Info}
	f := func(wantWarnings, wantInfos int, troubles ...api.Trouble) {
		t.Helper()
		var out strings.Builder
		printAttention(&out, &api.Health{Attention: troubles})
		if got := out.String(); strings.Count(got, "warning:") != wantWarnings || strings.Count(got, "info:") != wantInfos {
			t.Errorf("got %q; want %d warnings and %d other lines", got, wantWarnings, wantInfos)
		}
	}
	f(0, 0, warning, warning)
	f(0, 1, warning, warning, info)
	f(3, 1, warning, warning, warning, info)
}
