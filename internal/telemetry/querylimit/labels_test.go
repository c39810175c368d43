package querylimit

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/promqltest"
)

func TestTheLabelsThatAQueryBuildsAreLimited(t *testing.T) {
	load := "load 1m\n"
	for i := range 200 {
		load += fmt.Sprintf("up{a=\"%0100d\"} 1\n", i)
	}
	series := promqltest.LoadedStorage(t, load)
	defer series.Close()
	engine := Engine{promql.NewEngine(promql.EngineOpts{Parser: NewParser(), MaxSamples: 1_000_000, Timeout: time.Minute}), DefaultStep}

	nested := func(inner, call string, depth int) string {
		for range depth {
			inner = fmt.Sprintf(call, inner)
		}
		return inner
	}
	join := `label_join(%s, "a", "-"` + strings.Repeat(`, "a"`, 10) + `)`
	replace := `label_replace(%s, "a", "$1$1$1$1", "a", "(.*)")`
	long := strings.Repeat("x", 100_000)
	for _, tt := range []struct {
		name, query string
		isRefused   bool
	}{
		{"two joins", nested("up", join, 2), false},
		{"three joins", nested("up", join, 3), true},
		{"three joins of one series", nested(fmt.Sprintf(`up{a="%0100d"}`, 1), join, 3), false},
		{"joins without a series", nested("vector(1)", join, 9), true},
		{"replacements", nested("up", replace, 5), true},
		{"many branches", strings.Repeat(nested("up", replace, 1)+" or ", 100) + "up", false},
		{"a long replacement", `label_replace(up, "b", ("` + long + `"), "", "")`, true},
		{"a long name", `count_values("` + long + `", up)`, true},
		{"a series for each step", nested(`count_values("a", vector(time()))`, join, 3) + "[100000s:1s]", true},
	} {
		q, err := engine.NewInstantQuery(t.Context(), series, nil, tt.query, time.Unix(0, 0))
		if err == nil {
			err = q.Exec(t.Context()).Err
			q.Close()
		}
		if isRefused := err != nil && strings.Contains(err.Error(), "4 MiB of labels"); isRefused != tt.isRefused || !isRefused && err != nil {
			t.Errorf("%s: got %v; want a refusal: %v", tt.name, err, tt.isRefused)
		}
	}
}
