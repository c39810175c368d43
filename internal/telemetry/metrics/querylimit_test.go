package metrics

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"
)

func TestAQueryBeyondTheLimitsIsRefused(t *testing.T) {
	address := serve(t, openStore(t))
	nested := func(depth int) string { return strings.Repeat("(", depth) + "up" + strings.Repeat(")", depth) }
	for _, c := range []struct {
		query string
		// days is the range, or 0 for an instant. refusal is empty if the query is answered.
		days    int
		refusal string
	}{
		{query: "max_over_time(up[30d:1m])"},
		{query: "max_over_time(up[999999s:1s])"},
		{query: "max_over_time(up[1000000s:1s])", refusal: "1,000,000 steps"},
		{query: "max_over_time(up[30d:1ms])", refusal: "[30d:1ms]"},
		{query: "count_over_time(vector(1)[200y:1ms])", refusal: "steps"},
		{query: "max_over_time(up[10y:])", refusal: "[10y:1m]"},
		{query: "max_over_time(up[10d:1s]) + min_over_time(up[10d:1s])", refusal: "steps"},
		{query: "max_over_time(max_over_time(up[1s:1ms])[30d:1d])", refusal: "[1s:1ms]"},
		{query: "max_over_time(up[1m:1s])", days: 1},
		{query: "max_over_time(up[1m:1s])", days: 30, refusal: "steps"},
		{query: nested(100)},
		{query: nested(101), refusal: "100 deep"},
		{query: nested(100_000), refusal: "100 deep"},
		{query: "up" + strings.Repeat("+up", 500)},
		{query: "up" + strings.Repeat("+up", 100_000), refusal: "500 operators"},
		{query: strings.Repeat("-", 100_000) + "up", refusal: "500 operators"},
		{query: "up" + strings.Repeat("[1m:]", 50_000), refusal: "500 operators"},
		{query: `up{a="` + strings.Repeat("(+", 1000) + `"}`},
		{query: `up{a=~"(?:` + strings.Repeat("x", 99) + `){1000}"}`},
		{query: `up{a=~"` + strings.Repeat(`/users/\\{id\\}|`, 10_000) + `"}`},
		{query: `up{a=~"(?:` + strings.Repeat("[ab]x", 1500) + `){1000}"}`, refusal: "100,000 parts"},
		{query: "up{a=~`" + strings.Repeat(`\pL`, 100_000) + "`}", refusal: "100,000 parts"},
		{query: "up{a=~`\\pL{900}`,b=~`\\pL{900}`}", refusal: "100,000 parts"},
		{query: `up{a=~"(gw-[a-z]{1000}){1000}"}`, refusal: "may be 1,000 at most"},
		{query: `label_replace(up, "a", "b", "c", "(?:` + strings.Repeat("x", 1500) + `){1000}")`, refusal: "100,000 parts"},
	} {
		path, form := "query", url.Values{"query": {c.query}}
		if c.days > 0 {
			path = "query_range"
			form.Set("start", seconds(now.Add(-time.Duration(c.days)*24*time.Hour)))
			form.Set("end", seconds(now))
			form.Set("step", "1h")
		}
		want := http.StatusBadRequest
		if c.refusal == "" {
			want = http.StatusOK
		}
		if status, body := call(t, http.MethodPost, address+path, form); status != want || !strings.Contains(body, c.refusal) {
			t.Errorf("%.60s over %d days: got %d, %.200s; want %d with %q", c.query, c.days, status, body, want, c.refusal)
		}
	}
	selector := url.Values{"match[]": {"up", `{a=~"(?:` + strings.Repeat("x", 1500) + `){1000}"}`}}
	if status, body := call(t, http.MethodPost, address+"series", selector); status != http.StatusBadRequest || !strings.Contains(body, "100,000 parts") {
		t.Errorf("series with a large pattern: got %d, %.200s; want a refusal", status, body)
	}
}
