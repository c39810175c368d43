//go:build slow && !race

package truth

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// This file says what each panel claims to show, and computes that from the list of requests.

// panelClaims has a claim for each query of a panel, by its title, or by its dashboard and title. A claim reads
// "FIGURE SELECTION requests|calls LABELS". A panel without claims shows nothing that the list has.
var panelClaims = map[string][]string{
	"Alerts": {}, "Rollouts in progress": {}, "stock/Data sent": {},

	"Requests":             {"rate all requests"},
	"Served":               {"rate served requests"},
	"overview/Failed":      {"rate failed requests"},
	"fleet/Failed":         {"share failed requests"},
	"Latency p99":          {"p99 all requests"},
	"Latency":              {"p50 all requests", "p95 all requests", "p99 all requests"},
	"Latency distribution": {"rate all requests"},
	"Serving nodes":        {"gateways all requests"},
	"Requests by outcome":  {"rate all requests outcome"},
	"node/Requests":        {"rate all requests outcome"},
	"Requests by group":    {"rate all requests group"},
	"Failed by group":      {"share failed requests group"},
	"Latency p99 by group": {"p99 all requests group"},
	"Requests by node":     {"rate all requests node"},
	"Failed by node":       {"share failed requests node"},
	"Latency p99 by node":  {"p99 all requests node"},

	"Responses by status code":                      {"rate below400 requests", "rate from400 requests status"},
	"backend/Responses by status code":              {"rate below400 calls", "rate from400 calls status"},
	"Unserved requests by reason":                   {"rate unserved requests reason"},
	"Unserved calls by reason":                      {"rate unserved calls reason"},
	"Unserved requests by endpoint and reason":      {"total unserved requests group route reason"},
	"Unserved calls by backend and reason":          {"total unserved calls group backend reason"},
	"node/Unserved requests by endpoint and reason": {"total unserved requests node route reason"},
	"node/Unserved calls by backend and reason":     {"total unserved calls node backend reason"},
	"Failed requests by endpoint and status":        {"total failed requests route status reason"},
	"Error statuses by backend":                     {"total from400 calls backend status"},

	"endpoint/Requests":       {"rate all requests route"},
	"Failed by endpoint":      {"rate failed requests route"},
	"endpoint/Latency p99":    {"p99 all requests route"},
	"Latency p99 by endpoint": {"p99 all requests route"},
	"Busiest":                 {"total all requests route"},
	"Failing":                 {"share failed requests route"},
	"Slowest":                 {"p99 all requests route"},

	"Client errors and rejections":             {"rate refused requests"},
	"Client errors and rejections by endpoint": {"rate refused requests route"},

	"Calls by backend":                {"rate all calls backend"},
	"Failed by backend":               {"rate failed calls backend"},
	"Latency p99 by backend":          {"p99 all calls backend"},
	"backend/Latency distribution":    {"rate all calls"},
	"node/Calls":                      {"rate all calls node backend"},
	"Failed by node and backend":      {"rate failed calls node backend"},
	"Latency p99 by node and backend": {"p99 all calls node backend"},
	"Node x backend":                  {"total all calls node backend", "share from500 calls node backend", "p99 all calls node backend"},

	"Requests by revision":                 {"rate all requests group"},
	"Error ratio by revision":              {"share from500 requests group"},
	"Latency p99 by revision":              {"p99 all requests group"},
	"Nodes by revision":                    {"gateways all requests group"},
	"Error ratio by endpoint and revision": {"share from500 requests group route"},
	"Latency p99 by endpoint and revision": {"p99 all requests group route"},
	"Side by side now":                     {"rate all requests group route", "share from500 requests group route", "p50 all requests group route", "p99 all requests group route"},

	"stock/Errors":        {"share from500 requests"},
	"Mean latency":        {"mean all requests"},
	"Requests by route":   {"rate all requests route"},
	"Responses by status": {"rate all requests status"},
	"Requests by gateway": {"rate all requests node"},
	"Routes":              {"rate all requests route", "share from500 requests route", "p95 all requests route"},
	"Backends":            {"rate all calls backend", "share from500 calls backend", "p95 all calls backend"},
}

var claimSelections = map[string]func(entry) bool{
	"all":      func(entry) bool { return true },
	"served":   func(e entry) bool { return e.Reason == "" },
	"unserved": func(e entry) bool { return e.Reason != "" },
	"failed":   func(e entry) bool { return e.Reason != "" && e.Reason.Result(e.Status) == reason.Failed },
	"refused": func(e entry) bool {
		return slices.Contains([]reason.Kind{reason.ClientError, reason.Rejected}, e.Reason.Result(e.Status))
	},
	"below400": func(e entry) bool { return e.Status < http.StatusBadRequest },
	"from400":  func(e entry) bool { return e.Status >= http.StatusBadRequest },
	"from500":  func(e entry) bool { return e.Status >= http.StatusInternalServerError },
}

// claimLabels has the name of each label in PromQL, and its value for an entry.
var claimLabels = map[string]struct {
	name string
	of   func(entry) string
}{
	"group":   {"group", func(e entry) string { return string(e.Group) }},
	"node":    {"node", func(e entry) string { return string(e.Node) }},
	"route":   {"http_route", func(e entry) string { return e.Route }},
	"outcome": {"outcome", func(e entry) string { return e.Outcome.String() }},
	"status":  {"http_response_status_code", func(e entry) string { return fmt.Sprint(e.Status) }},
	"reason":  {reason.Label, func(e entry) string { return string(e.Reason) }},
	"backend": {"server_address", func(e entry) string { return string(e.Backend) }},
}

type claim struct {
	figure, selection string
	ofCalls           bool
	labels            []string
}

func parseClaim(text string) claim {
	words := strings.Fields(text)
	return claim{words[0], words[1], words[2] == "calls", words[3:]}
}

// A runningCount counts the entries of one line up to the start of a step.
type runningCount struct {
	selected  float64
	byLatency [len(latencies)]float64
	byGateway [gatewayCount]float64
}

// A trueLine is what a line or row should be made of.
type trueLine struct {
	steps    [openedAt/step + 2]runningCount
	hasStock bool
}

// trueLines divides the list by the labels of a claim. Nodes appear under their names.
func (w *world) trueLines(c claim, onlyStock bool) map[string]*trueLine {
	lines := map[string]*trueLine{}
	for i, g := range w.gateways {
		record, isManaged := w.manager.view.Registry.Record(g.id)
		for _, e := range g.log {
			if (e.Backend != "") != c.ofCalls || onlyStock && isManaged {
				continue
			}
			if isManaged {
				e.Node = binnacle.NodeID(record.Name)
			}
			name := ""
			for _, l := range c.labels {
				name += claimLabels[l].of(e) + " "
			}
			if lines[name] == nil {
				lines[name] = new(trueLine)
			}
			lines[name].hasStock = lines[name].hasStock || !isManaged
			count := &lines[name].steps[e.ended.Sub(w.begin)/step+1]
			count.byLatency[slices.Index(latencies[:], e.took)]++
			count.byGateway[i]++
			if claimSelections[c.selection](e) {
				count.selected++
			}
		}
	}
	for _, l := range lines {
		for i := range l.steps[1:] {
			l.steps[i+1].add(l.steps[i], 1)
		}
	}
	return lines
}

func (c *runningCount) add(other runningCount, sign float64) {
	c.selected += sign * other.selected
	for i, n := range other.byLatency {
		c.byLatency[i] += sign * n
	}
	for i, n := range other.byGateway {
		c.byGateway[i] += sign * n
	}
}

// allowed returns the lowest and the highest value that may be shown for a window. An export does not tell
// when in its period the requests came, so the window may be shifted by that period and one step.
func (l *trueLine) allowed(figure string, end, window time.Duration) (low, high float64) {
	// Long windows are counted. Short ones are extrapolated from samples of whole requests, of which a line has about ten.
	tolerance := 0.1
	if window >= 15*time.Minute {
		tolerance = 0.01
	}
	blur := 2 * step
	if l.hasStock {
		blur = 4 * step
	}
	upTo := func(at time.Duration) runningCount { return l.steps[min(max(int(at/step), 0), len(l.steps)-1)] }
	low = math.Inf(1)
	for at := end - blur; at <= min(end+blur, openedAt+step); at += step {
		count := upTo(at)
		count.add(upTo(at-window), -1)
		least, most := l.figure(figure, count, window)
		low = min(low, least)
		high = max(high, most)
	}
	return low * (1 - tolerance), high * (1 + tolerance)
}

func (l *trueLine) figure(name string, c runningCount, window time.Duration) (low, high float64) {
	var all, seconds, gateways float64
	for i, n := range c.byLatency {
		all += n
		seconds += n * latencies[i].Seconds()
	}
	for _, n := range c.byGateway {
		gateways += min(n, 1)
	}
	if all == 0 {
		return 0, 0
	}
	var value float64
	switch name {
	case "total":
		value = c.selected
	case "rate":
		value = c.selected / window.Seconds()
	case "share":
		value = c.selected / all
	case "mean":
		value = seconds / all
	case "gateways":
		value = gateways
	default:
		return l.bucketOf(c, claimQuantiles[name]*all)
	}
	return value, value
}

var claimQuantiles = map[string]float64{"p50": 0.5, "p95": 0.95, "p99": 0.99}

// bucketOf returns the bounds of the bucket that has the request of a rank.
func (l *trueLine) bucketOf(c runningCount, rank float64) (low, high float64) {
	const width = 1.1 // of a roll-up's buckets
	stockBuckets := [len(latencies)][2]float64{{0, 0.01}, {0.02, 0.05}, {0.075, 0.1}, {0.2, 0.25}, {3.5, 5}}
	i := 0
	for ; rank > c.byLatency[i]; i++ {
		rank -= c.byLatency[i]
	}
	if l.hasStock || i == 0 {
		return stockBuckets[i][0] / width, stockBuckets[i][1] * width
	}
	return latencies[i].Seconds() / width, latencies[i].Seconds() * width
}
