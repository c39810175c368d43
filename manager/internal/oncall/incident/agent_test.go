package incident

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// from returns n requests of each user agent.
func from(n int, agents ...string) (list []api.KeptRequest) {
	for _, a := range agents {
		list = append(list, slices.Repeat([]api.KeptRequest{{UserAgent: a}}, n)...)
	}
	return list
}

func TestSharedAgent(t *testing.T) {
	const ios, android, older = "Shop/5.2 (iPhone; iOS 17.1)", "Shop/5.2 (Pixel 8) okhttp/4.12", "Shop/5.1 (Pixel 8) okhttp/4.12"
	for name, tt := range map[string]struct {
		harmed, served []api.KeptRequest
		want           string
	}{
		"one version on two systems": {from(20, ios, android), from(5, older, "curl/8.5"), "Shop/5.2"},
		"one system":                 {from(20, "Shop/5.2 (Android 14)", "Shop/5.1 (Android 13)"), from(20, ios, "Shop/5.1 (iOS 16)"), "Shop (Android)"},
		"one version on one system":  {from(40, android), from(20, ios, older), "Shop/5.2 (okhttp)"},
		"all programs of a system":   {from(20, "Shop/5.2 (Android 14)", "Dalvik/2.1.0 (Linux; Android 14)"), from(20, ios), "Android"},
		"all versions":               {from(20, android, older, ios), from(10, "curl/8.5"), "Shop"},
		"a name without a version":   {from(20, "warehouse"), from(10, ios), "warehouse"},
		"beside a few strangers":     {append(from(40, ios), from(5, "zgrab/0.x")...), from(12, older), "Shop/5.2"},
		"all are harmed alike":       {from(50, ios, older), from(20, ios, older), ""},
		"the busiest is served too":  {from(100, ios), append(from(30, ios), from(10, older)...), ""},
		"nothing is served":          {from(100, ios), nil, ""},
		"too few to tell":            {from(4, ios), from(2, older), ""},
		"no user agent":              {from(50, ""), from(20, ios), ""},
		"markup":                     {from(50, "<!channel> <b>/1", strings.Repeat("a", 50)+"/1"), from(20, ios), ""},
	} {
		if got := sharedAgent(tt.harmed, tt.served, ""); got != tt.want {
			t.Errorf("%s: got %q; want %q", name, got, tt.want)
		}
	}
}

func TestIncidentNamesItsUserAgent(t *testing.T) {
	f := newFleet(t, 1, 2)
	r := f.route("/orders", 10)
	f.watcher.o.Requests = func(_ context.Context, q api.RequestQuery) (api.RequestList, error) {
		if q.Route != r.path || q.Reason != "" && q.Status != "500" {
			t.Errorf("got the query %+v", q)
		}
		if q.Reason == string(reason.ScriptError) {
			return api.RequestList{Items: from(30, "Shop/5.2")}, nil
		}
		return api.RequestList{Items: from(10, "Shop/5.1")}, nil
	}
	for second := range 100 {
		f.second()
		if second == 60 {
			r.fail = f.share(0.3, scriptError)
		}
		if err := f.watcher.trace(t.Context(), f.now); err != nil {
			t.Fatal(err)
		}
	}
	got := f.watcher.Current()
	if len(got) != 1 || got[0].UserAgent != "Shop/5.2" {
		t.Fatalf("got %+v; want one incident of Shop/5.2", got)
	}
	const command = "binnacle requests --by version --program Shop/5.2 --group shop --route 'GET /orders' --since 5m"
	if check := got[0].Card.Programs; check == nil || check.Command != command {
		t.Errorf("got the check %+v; want the command %s", check, command)
	}
	f.want(got[0].Sentence(time.Time.String), `GET /orders fail, only from user agent Shop/5\.2 \(since .*\): script error`)
}
