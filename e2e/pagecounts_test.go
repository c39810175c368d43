//go:build e2e

package e2e

import (
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// A shownCount is a number of requests on the screen, with the address that selects them.
type shownCount struct {
	Address string
	Count   int
	// Text is that around the number, which has its doubt.
	Text string
}

// countLinks is an expression: the links of a view that stand for counts.
const countLinks = `[...document.querySelectorAll('a[data-count]')].map(a => {
	const around = a.closest('tr')?.querySelector('[data-col="requests"]') ?? a.closest('.tiles > div, .facts > div') ?? a.parentElement;
	return { Address: ` + addressOf + `(a), Count: Number(a.dataset.count), Text: around.textContent };
})`

// kindOfCount tells links apart by their destination and by the kinds of their conditions.
func kindOfCount(view string, c shownCount) string {
	u := must(url.Parse(c.Address))
	q := u.Query()
	return fmt.Sprint(must(url.Parse(view)).Path, u.Path, slices.Sorted(maps.Keys(q)), q["result"], q["group"])
}

// followCounts follows one link of each kind. Its destination has the same count, or says why it has fewer.
func followCounts(p *tab, views []string) {
	const found = `({
		Selected: Number(document.querySelector('[data-selected]')?.dataset.selected ?? -1),
		SaysWhy: document.querySelector('[data-testid="why-fewer"]') !== null,
	})`
	seen := map[string]bool{}
	var exact int
	for _, view := range views {
		p.visit(view)
		for _, link := range eval[[]shownCount](p, countLinks) {
			kind := kindOfCount(view, link)
			if seen[kind] {
				continue
			}
			seen[kind] = true
			p.visit(link.Address)
			testkit.WaitFor(p.t, link.Address+" has its count", func() bool { return eval[bool](p, found+".Selected >= 0") })
			got := eval[struct {
				Selected int
				SaysWhy  bool
			}](p, found)
			// A list can lack any number of requests, and have a few more than a count at the edges of its range.
			isExcused := got.SaysWhy && got.Selected <= link.Count+link.Count/10
			if got.Selected == link.Count {
				exact++
			} else if !isExcused && !covers(link.Text, link.Count, got.Selected) {
				p.t.Errorf("%s counts %d (%q), and its link %s finds %d", view, link.Count, link.Text, link.Address, got.Selected)
			}
		}
	}
	p.t.Logf("%d of %d links find exactly their counts", exact, len(seen))
	if exact < 20 {
		p.t.Errorf("only %d links have found their counts", exact)
	}
}

// covers reports whether a count is the true one, or the doubt in its text covers the difference.
func covers(text string, shown, truth int) bool {
	const aboutWithin = 0.2

	switch {
	case strings.Contains(text, "≥"), strings.Contains(text, "at least"):
		return shown <= truth
	case strings.Contains(text, "about"):
		return math.Abs(float64(shown-truth)) <= aboutWithin*float64(truth)
	}
	return shown == truth
}

// otherCounts is an expression: the counts of a view that are no links, each with an address that would select it.
const otherCounts = `[
	...[...document.querySelectorAll('tr:has(a[data-count]) [data-col="failed"]')].map(td =>
		[td, ` + addressOf + `(td.closest('tr').querySelector('a')) + '&result=failed']),
	...[...document.querySelectorAll('[data-testid^="availability-of-"] :is([data-col="requests"], [data-col="failed"])')].map(td =>
		[td, '/traffic?name=' + encodeURIComponent(td.closest('tr').cells[0].textContent) + (td.dataset.col === 'failed' ? '&result=failed' : '')]),
].map(([td, Address]) => ({ Address, Count: Number(td.dataset.value), Text: td.textContent }))`

// compareFigures holds each count against the clients' log, as far as clients can know what its address selects.
func (s *pageScene) compareFigures(p *tab, views []string) {
	members, nodes := s.members(), mustNodes(p.t, s.cluster)
	var compared, doubted int
	for _, view := range views {
		// These count the requests that have traces.
		if strings.HasPrefix(view, "/requests") || strings.HasPrefix(view, "/clients") {
			continue
		}
		p.visit(view)
		countsCalls := strings.Contains(view, "backend")
		for _, c := range slices.Concat(eval[[]shownCount](p, countLinks), eval[[]shownCount](p, otherCounts)) {
			selects, isKnown := selectorOf(must(url.Parse(c.Address)).Query(), members, nodes)
			if !isKnown || countsCalls {
				continue
			}
			compared++
			least, most := s.countAround(selects, must(url.Parse(c.Address)).Query())
			truth := min(max(c.Count, least), most)
			if truth != c.Count {
				doubted++
			}
			if !covers(c.Text, c.Count, truth) {
				p.t.Errorf("%s counts %d (%q) for %s; the clients had %d to %d", view, c.Count, c.Text, c.Address, least, most)
			}
		}
	}
	p.t.Logf("%d figures were compared, and %d of them needed their doubt", compared, doubted)
	if compared < 100 {
		p.t.Errorf("only %d figures could be compared", compared)
	}
}

// countAround counts the selected requests in the time of a query. A request near an end of it can count on either side.
func (s *pageScene) countAround(selects func(sceneRequest) bool, q url.Values) (least, most int) {
	// An end moves to a step of ten seconds, and a stock gateway's export has the requests of five.
	const near = 15 * time.Second

	within := func(margin time.Duration) int {
		return s.count(func(r sceneRequest) bool {
			if !q.Has("from") {
				return selects(r)
			}
			from := time.Unix(must(strconv.ParseInt(q.Get("from"), 10, 64)), 0)
			to := time.Unix(must(strconv.ParseInt(q.Get("to"), 10, 64)), 0)
			return selects(r) && r.ended.After(from.Add(-margin)) && r.ended.Before(to.Add(margin))
		})
	}
	return within(-near), within(near)
}

// selectorOf returns what a query selects in the log. isKnown is false if clients cannot tell that.
func selectorOf(q url.Values, members []api.ServiceMember, nodes []api.Node) (selects func(sceneRequest) bool, isKnown bool) {
	ofMember := func(name func(api.ServiceMember) string) func(sceneRequest) string {
		return func(r sceneRequest) string {
			return name(members[slices.IndexFunc(members, func(m api.ServiceMember) bool { return m.Group == r.gateway.group })])
		}
	}
	facts := map[string]func(sceneRequest) string{
		"service":     ofMember(func(m api.ServiceMember) string { return m.Service }),
		"environment": ofMember(func(m api.ServiceMember) string { return m.Environment }),
		"name":        ofMember(func(m api.ServiceMember) string { return m.DisplayName }),
		"group":       func(r sceneRequest) string { return groupInFilter(r.gateway.group) },
		"method":      func(sceneRequest) string { return http.MethodGet },
		"route":       func(r sceneRequest) string { return r.route },
		"consumer":    func(r sceneRequest) string { return r.consumer },
		"status":      func(r sceneRequest) string { return strconv.Itoa(r.status) },
		"result":      func(r sceneRequest) string { return map[bool]string{true: "failed", false: "served"}[r.failed] },
		"harm":        sceneRequest.harm,
		"node": func(r sceneRequest) string {
			runsIt := func(n api.Node) bool {
				return n.Name == r.gateway.name || r.gateway.isStock && n.Group == r.gateway.group
			}
			return string(nodes[slices.IndexFunc(nodes, runsIt)].ID)
		},
	}
	// Each service has one outage. Only the manager can tell from which duration on a request is slow.
	isOfOutage := q.Get("harm") == "failed" || q.Get("harm") == "incomplete"
	for key := range q {
		selectsNothing := slices.Contains([]string{"w", "from", "to", "by", "chart", "compare"}, key) ||
			isOfOutage && slices.Contains([]string{"incident", "since", "until"}, key)
		if facts[key] == nil && !selectsNothing {
			return nil, false
		}
	}
	// The two processes of staging can have different names.
	isStaging := func(n api.Node) bool { return !n.Managed && n.Group != "" && string(n.ID) == q.Get("node") }
	return func(r sceneRequest) bool {
		for key, values := range q {
			if fact := facts[key]; fact != nil && !slices.Contains(values, fact(r)) {
				return false
			}
		}
		return true
	}, !slices.ContainsFunc(nodes, isStaging)
}

func groupInFilter(g binnacle.Group) string {
	if g == "" {
		return "-"
	}
	return string(g)
}
