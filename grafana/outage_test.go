package grafana

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
)

func panelOf(t *testing.T, d Dashboard, title string) Panel {
	t.Helper()
	i := slices.IndexFunc(d.AllPanels(), func(p Panel) bool { return p.Title == title })
	if i < 0 {
		t.Fatalf("%s has no panel %q", d.Title, title)
	}
	return d.AllPanels()[i]
}

// shows returns the value and the color of a stat, as Grafana picks them.
func (w *week) shows(t *testing.T, v view, p Panel) string {
	t.Helper()
	if p.TimeFrom == "15m" {
		v = views[0]
	}
	m, _ := w.ask(t, v.of(p), p.Targets[0])
	if len(m) != 1 {
		t.Fatalf("%q has %d series; want 1", p.Title, len(m))
	}
	points, d := m[0].Floats, p.FieldConfig.Defaults
	if p.Options.(map[string]any)["reduceOptions"].(map[string]any)["calcs"].([]string)[0] == "lastNotNull" {
		for math.IsNaN(points[len(points)-1].F) {
			points = points[:len(points)-1]
		}
	}
	value, color := points[len(points)-1].F, d.Color["fixedColor"]
	if math.IsNaN(value) {
		result := d.Mappings[0].(map[string]any)["options"].(map[string]any)["result"].(map[string]any)
		return fmt.Sprint(result["text"], " ", result["color"])
	}
	if d.Thresholds != nil {
		for _, step := range d.Thresholds.Steps {
			if step.Value == nil || value >= *step.Value {
				color = step.Color
			}
		}
	}
	return fmt.Sprint(value, " ", color)
}

// checkDeadFleet ends the week with 200 seconds in which only the manager lives.
func (w *week) checkDeadFleet(t *testing.T) {
	w.series, w.every = nil, 10*time.Second
	w.numbers(`job="binnacle-manager",instance="m1"`, `binnacle_nodes,state="unreachable":2 binnacle_alerts_firing:3`)
	for range 20 {
		w.end = w.end.Add(w.every)
		w.write(w.end, w.series...)
	}
	for _, v := range views {
		for _, c := range []struct {
			dashboard   Dashboard
			title, want string
		}{
			{fleet(), "Requests", "0 " + colorLimited},
			{fleet(), "Errors", "– " + colorLimited},
			{fleet(), "Latency p99", "– " + colorLimited},
			{fleet(), "Serving nodes", "0 " + colorError},
			{fleet(), "Nodes lost", "2 " + colorError},
			{fleet(), "Alerts", "3 " + colorError},
			{stock(), "Requests", "0 " + colorLimited},
			{stock(), "Errors", "– " + colorLimited},
		} {
			if got := w.shows(t, v, panelOf(t, c.dashboard, c.title)); got != c.want {
				t.Errorf("%s, %q over %v: got %s; want %s", c.dashboard.Title, c.title, v.span, got, c.want)
			}
		}
	}
}

// TestNoDipAfterARollout has a node go from an export every 2 s to one every 10 s.
func TestNoDipAfterARollout(t *testing.T) {
	w := emptyWeek(t)
	const worker = `instance="n-1",job="shop",group="edge",http_request_method="GET",http_route="/a"`
	w.histogram(binnacle.RollupNodeEven, `instance="n-1",group="edge",outcome="ok"`, 40, 1, false)
	w.histogram(serverDuration, worker+`,http_response_status_code="500"`, 40, 1, false)
	w.histogram(sentBodies, `instance="n-1",job="shop",group="edge"`, 40, 1, false)
	w.numbers(worker, responseBytes+":40/s "+failedRequests.metric+`,binnacle_reason="dns":40/s`)
	for ago := 20 * time.Minute; ago >= 0; ago -= time.Second {
		if ago%(10*time.Second) == 0 {
			w.write(w.end.Add(-ago), w.series[0])
		}
		if ago%(10*time.Second) == 9*time.Second || ago%(2*time.Second) == time.Second && ago > 5*time.Minute {
			w.write(w.end.Add(-ago), w.series[1:]...)
		}
	}
	check := func(q Target) error {
		m, steps := w.ask(t, views[0], q)
		return checkValues(m, steps, 40)
	}
	if check(query(answers("{"+ofWorkers+"}", ""), "")) == nil {
		t.Fatal("the plain rate has no dip, so this test shows nothing")
	}
	for _, d := range []Dashboard{fleet(), endpoint()} {
		for _, title := range []string{"Responses by status code", "Data sent", "Failed requests by reason"} {
			if err := check(panelOf(t, d, title).Targets[0]); err != nil {
				t.Errorf("%s, %q: %v", d.Title, title, err)
			}
		}
	}
}

// Only the duration counts the requests without an endpoint, so they must not be taken for a dip.
func TestScannersDoNotScaleRates(t *testing.T) {
	w := emptyWeek(t)
	const worker = `instance="n-1",job="shop",group="edge"`
	w.histogram(binnacle.RollupNodeEven, `instance="n-1",group="edge",outcome="ok"`, 40, 1, false)
	w.histogram(serverDuration, worker+`,http_response_status_code="200",http_route="/a"`, 25, 1, false)
	w.histogram(serverDuration, worker+`,http_response_status_code="404"`, 15, 1, false)
	w.histogram(sentBodies, worker, 25, 1, false)
	for ago := 20 * time.Minute; ago >= 0; ago -= 10 * time.Second {
		w.write(w.end.Add(-ago), w.series...)
	}
	m, steps := w.ask(t, views[0], panelOf(t, fleet(), "Responses by status code").Targets[0])
	if err := checkValues(m, steps, 40); err != nil {
		t.Error(err)
	}
}

// checkLinksToRequests fills in the links of the tables of reasons, as a click on each row does.
func (w *week) checkLinksToRequests(t *testing.T) {
	for title, want := range map[string][]string{
		"Failed requests by endpoint and reason": {
			"group=edge&reason=backend_timeout&method=GET&route=/b", "group=edge&reason=incomplete&method=GET&route=/a", "group=edge&reason=no_route&method=GET&route=",
		},
		"Failed calls by backend and reason": {
			"group=edge&reason=backend_timeout&backend=billing:80", "group=edge&reason=dns&backend=lambda", "group=edge&reason=tls&backend=[::1]:80",
		},
	} {
		p := panelOf(t, fleet(), title)
		columns := p.Transform[1].(map[string]any)["options"].(map[string]any)["renameByName"].(map[string]any)
		m, _ := w.ask(t, views[0], p.Targets[0])
		var got []string
		for _, row := range m {
			link := p.FieldConfig.Defaults.Links[0].URL
			for label, column := range columns {
				link = strings.ReplaceAll(link, "${__data.fields."+column.(string)+":percentencode}", row.Metric.Get(label))
			}
			conditions, _, _ := strings.Cut(strings.TrimPrefix(link, pageURL+"/requests?"), "&since=")
			got = append(got, conditions)
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%q links to %q; want %q", title, got, want)
		}
	}
}

// hueOf applies the overrides of huesByName. Go has no lookaheads, so it tests each by itself.
func hueOf(p Panel, name string) any {
	hue := p.FieldConfig.Defaults.Color["fixedColor"]
	for _, o := range p.FieldConfig.Overrides {
		pattern := o.(map[string]any)["matcher"].(map[string]any)["options"].(string)
		if !slices.ContainsFunc(strings.Split(strings.TrimSuffix(pattern, "/"), "(?!")[1:], func(not string) bool {
			return regexp.MustCompile("^(" + not).MatchString(name)
		}) {
			hue = o.(map[string]any)["properties"].([]any)[0].(map[string]any)["value"].(map[string]any)["fixedColor"]
		}
	}
	return hue
}

func TestLinesHaveDifferentHues(t *testing.T) {
	f := func(p Panel, names ...string) {
		t.Helper()
		seen := map[any]string{}
		for _, name := range names {
			if other, ok := seen[hueOf(p, name)]; ok {
				t.Errorf("%q: %s has the hue of %s", p.Title, name, other)
			}
			seen[hueOf(p, name)] = name
		}
	}
	for canary := 2; canary <= 200; canary++ {
		f(panelOf(t, rollout(), "Error ratio by revision"), fmt.Sprint("edge revision ", canary-1), fmt.Sprint("edge revision ", canary))
	}
	f(panelOf(t, fleet(), "Requests by node"), "gw-0", "gw-1", "gw-2", "gw-3", "gw-4", "gw-5", "gw-6", "gw-7")
	f(panelOf(t, fleet(), "Calls by backend"), "10.0.0.1:80", "10.0.0.2:80", "10.0.0.1:84")
}
