package metrics

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"

	"github.com/binnacle-project/binnacle"
)

// A quarter is a store with 90 days of traffic. Each third day has 100 requests at 06:30, of which one fails and
// two are redirected. The route /old was only used on the first.
type quarter struct {
	*testing.T
	s   *Store
	api http.Handler
}

const day = 24 * time.Hour

func playQuarter(t *testing.T) quarter {
	o := Options{Dir: t.TempDir()}
	withHistory(&o)
	time.Sleep(6*time.Hour + 30*time.Minute)
	for i := range 30 {
		s, err := Open(o)
		if err != nil {
			t.Fatal(err)
		}
		g, route := playNode("a"), "/new"
		g.restarts = i
		if i == 0 {
			route = "/old"
		}
		g.serve(route, "200", 0, 97)
		g.serve(route, "302", 0, 2)
		g.serve(route, "500", 3, 1)
		time.Sleep(10 * time.Second)
		g.export(t)(s)
		maintain(t, s)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3*day - 10*time.Second) // The store is closed, because it would wake ten times a second.
	}
	time.Sleep(17 * time.Minute)
	s := openStore(t, func(to *Options) { *to = o })
	maintain(t, s)
	if err := s.db.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	return quarter{t, s, s.Handler("/api")}
}

// callAPI returns the data and the warnings of a call of the HTTP API.
func callAPI[T any](q quarter, call string, form url.Values) (T, []string) {
	q.Helper()
	w := httptest.NewRecorder()
	q.api.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/api/"+call+"?"+form.Encode(), nil))
	var answer struct {
		Data     T
		Warnings []string
	}
	if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil || w.Code != http.StatusOK {
		q.Fatalf("%s %v: got %s, %v", call, form, w.Body, err)
	}
	return answer.Data, answer.Warnings
}

// total returns the sum of an instant query's series.
func (q quarter) total(expr string) (sum float64, warnings []string) {
	q.Helper()
	data, warnings := callAPI[struct{ Result model.Vector }](q, "query", url.Values{"query": {expr}})
	for _, s := range data.Result {
		sum += float64(s.Value)
	}
	return sum, warnings
}

func (q quarter) wantTotal(expr string, want float64) {
	q.Helper()
	if got, warnings := q.total(expr); math.Abs(got-want) > 1e-6 || len(warnings) > 0 {
		q.Errorf("%s: got %v and the warnings %q; want %v and none", expr, got, warnings, want)
	}
}

func TestQuarterOfTraffic(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		q := playQuarter(t)
		q.checkSpellings()
		q.checkRecipes()
		q.checkWarnings()
		q.checkLabels()
		q.checkSteps()
	})
}

func (q quarter) checkSpellings() {
	for days, want := range map[int]float64{4: 100, 31: 1000, 91: 3000} {
		fill := strings.NewReplacer("X", binnacle.RollupEndpoint, "DAYS", fmt.Sprint(days), "NOW", fmt.Sprint(time.Now().Unix()))
		for _, expr := range []string{
			"histogram_count(sum(increase(X[DAYSd])))",
			"sum(histogram_count(increase(X[DAYSd])))",
			"histogram_count(sum without (outcome) (increase(X[DAYSd])))",
			"histogram_count(sum by (http_route) (rate(X[DAYSd]))) * DAYS * 86400",
			"histogram_count(increase(X[DAYSd]) * 1)",
			"increase(X_count[DAYSd])",
			"sum(increase(X_count[DAYSd] @ NOW))",
			"sum(increase(X_count[DAYSd] @ end() offset -1m))",
			`sum(increase({__name__="X_bucket",le="+Inf"}[DAYSd]))`,
			"max without (le) (increase(X_bucket[DAYSd]))",
			"sum(increase(X_sum[DAYSd])) * 64 / 1.07",
			`100 * sum(increase(X_count{outcome="error"}[DAYSd]))`,
			"last_over_time(sum(increase(X_count[DAYSd]))[10m:])",
			"sum_over_time(sum(increase(X_count[1d]))[DAYSd:1d])",
		} {
			q.wantTotal(fill.Replace(expr), want)
		}
	}
}

// checkRecipes asks the manual's recipes for the whole quarter.
func (q quarter) checkRecipes() {
	manual, err := os.ReadFile("../../../docs/reference/traffic.md")
	recipes := regexp.MustCompile("(?s)```promql(.*?)```").FindAllStringSubmatch(string(manual), -1)
	want := []float64{3000, 60}
	if err != nil || len(recipes) != len(want) {
		q.Fatalf("got %d recipes, %v; want %d", len(recipes), err, len(want))
	}
	for i, recipe := range recipes {
		q.wantTotal(strings.ReplaceAll(recipe[1], "1h", "91d"), want[i])
	}
}

func (q quarter) checkWarnings() {
	for expr, want := range map[string]bool{
		"histogram_count(last_over_time(X[30d]))":              true,
		"X_count offset 30d":                                   true,
		"increase(sum(X_count)[30d:1h])":                       true,
		"sum(rate(X_count[14m] offset 20d))":                   true,
		"histogram_count(sum(rate(X[14m] offset 20d)))":        true,
		"sum(increase(X_count[30m] offset 20d))":               true,
		"sum(increase(X_count[6h] offset 70d))":                true,
		"increase(" + serverDuration + "_count[30d])":          true,
		"max_over_time(routes[60d])":                           true,
		"sum(increase(X_count[1h] offset 20d))":                false,
		"sum(increase(" + serverDuration + "_count[30d]))":     false,
		"sum(increase(X_count[500d]))":                         false,
		"X_count offset 10d + on () max_over_time(routes[1d])": false,
	} {
		expr = strings.ReplaceAll(expr, "X", binnacle.RollupEndpoint)
		if _, warnings := q.total(expr); (len(warnings) > 0) != want {
			q.Errorf("%s: got the warnings %q; want some: %t", expr, warnings, want)
		}
	}
}

func (q quarter) checkLabels() {
	own := url.Values{"match[]": {serverDuration + "_count"}, "start": {seconds(time.Now().Add(-91 * day))}}
	if _, warnings := callAPI[[]string](q, "label/http_route/values", own); len(warnings) == 0 {
		q.Errorf("%v: got no warning", own)
	}
	for _, suffix := range []string{"", "_count", "_bucket", `_bucket{le="+Inf"}`} {
		for ago, want := range map[[2]time.Duration]string{{91, 0}: "[/new /old]", {91, 89}: "[/old]", {60, 20}: "[/new]", {200, 100}: "[]"} {
			form := url.Values{"match[]": {binnacle.RollupEndpoint + suffix}, "start": {seconds(time.Now().Add(-ago[0] * day))}, "end": {seconds(time.Now().Add(-ago[1] * day))}}
			routes, _ := callAPI[[]string](q, "label/http_route/values", form)
			series, _ := callAPI[[]model.Metric](q, "series", form)
			if fmt.Sprint(routes) != want || (len(series) > 0) != (len(routes) > 0) {
				q.Errorf("%v: got the routes %v and %d series; want %s", form, routes, len(series), want)
			}
		}
	}
}

// checkSteps wants the windows of a range query to stay where they are. The last requests were at 06:30.
func (q quarter) checkSteps() {
	first := time.Now().Truncate(day).Add(-3*day + 6*time.Hour + 20*time.Minute)
	m, err := q.s.QueryRange(q.Context(), "sum(increase("+binnacle.RollupEndpoint+"_count[1h])) > 0", first.Add(-2*time.Hour), first.Add(3*time.Hour), time.Hour)
	if err != nil || len(m) != 1 || len(m[0].Floats) != 1 || m[0].Floats[0].F != 100 || m[0].Floats[0].T != first.Add(time.Hour).UnixMilli() {
		q.Errorf("got %v, %v; want 100 requests at 07:20", m, err)
	}
}
