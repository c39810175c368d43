//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/binnacle-project/binnacle/internal/testing/stock"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/chromium"
)

// TestThePageAgreesWithItselfAndTheClients visits all views by their links, so that a new view needs no line here.
func TestThePageAgreesWithItselfAndTheClients(t *testing.T) {
	stock.Require(t, stock.Version{Major: 2, Minor: 10}, "deploy_env")
	testkit.Parallel(t)
	browser := chromium.Start(t)
	s := playPageScene(t)
	p := newTab(t, browser, s.cluster)

	// A comparison is chosen in a list, and not by a link. Its earlier range is only partly stored.
	middle := s.log[len(s.log)/3].ended.Unix()
	comparison := fmt.Sprintf("/traffic?compare=previous&from=%d&to=%d", middle, s.log[len(s.log)-1].ended.Unix())
	views, withTables := p.crawl("/?w=1h", comparison)
	for _, path := range []string{"/incidents/", "/deploys/", "/rollouts/", "/traces/", "/nodes/", "/config/default/diff"} {
		if !slices.ContainsFunc(views, func(v string) bool { return strings.HasPrefix(v, path) }) {
			t.Errorf("no link has led to %s, but only to %q", path, views)
		}
	}
	t.Logf("%d views", len(views))

	for _, check := range []struct {
		name string
		run  func(*tab)
	}{
		{"a count leads to its requests", func(p *tab) { followCounts(p, views) }},
		{"an export agrees with its table", func(p *tab) { compareExports(p, withTables) }},
		{"a figure agrees with the log", func(p *tab) { s.compareFigures(p, views) }},
		{"the map agrees with the log", s.checkMap},
		{"a link keeps its scope", checkScope},
		{"a view shows its scope", checkPickers},
		{"a table fits the screen", func(p *tab) { checkWidths(p, withTables) }},
	} {
		t.Run(check.name, func(sub *testing.T) {
			p.t = sub
			defer func() { p.t = t }()
			check.run(p)
		})
	}
}

// visit opens an address as a link does, and waits until its view has loaded.
func (p *tab) visit(address string) {
	p.t.Helper()
	// The second frame follows the effects of the first, which begin to load.
	eval[bool](p, fmt.Sprintf(`(history.pushState(null, '', %s), dispatchEvent(new Event('popstate')),
		new Promise(done => requestAnimationFrame(() => requestAnimationFrame(() => done(true)))))`, must(json.Marshal(address))))
	p.wait(address+" has loaded", settled)
}

// addressOf is a function of the page. It returns where a link leads, which the page completes when it is used.
const addressOf = `(a => (a.dispatchEvent(new MouseEvent('contextmenu', { bubbles: true })), a.pathname + a.search))`

// links returns the addresses of the views to which some links of the current view lead.
func (p *tab) links(selector string) []string {
	p.t.Helper()
	return eval[[]string](p, fmt.Sprintf(`[...document.querySelectorAll(%q)]
		.filter(a => a.origin === location.origin && !a.hasAttribute('download') && !a.target && !/^\/(login|v1)\b/.test(a.pathname))
		.map(%s)`, selector, addressOf))
}

// kindOfView tells addresses apart if their views can have other parts.
func kindOfView(address string) string {
	u := must(url.Parse(address))
	if strings.HasPrefix(u.Path, "/traces/") {
		return "a trace"
	}
	query := u.Query()
	for _, filter := range []string{"compare", "backend", "consumer", "route"} {
		if query.Has(filter) {
			return u.Path + " with " + filter
		}
	}
	return strings.Join([]string{u.Path, query.Get("by"), query.Get("show")}, " ")
}

// withWholeScene gives a view that ends now an hour. The scene would leave a shorter range while the test runs.
func withWholeScene(address string) string {
	u := must(url.Parse(address))
	query := u.Query()
	if !query.Has("from") {
		query.Set("w", "1h")
	}
	u.RawQuery = query.Encode()
	return u.String()
}

// crawl returns one address of each kind of view that links lead to from some others.
func (p *tab) crawl(starts ...string) (views, withTables []string) {
	p.t.Helper()
	seen := map[string]bool{}
	add := func(addresses []string) {
		for _, address := range addresses {
			if kind := kindOfView(address); !seen[kind] {
				seen[kind] = true
				views = append(views, withWholeScene(address))
			}
		}
	}
	add(starts)
	for i := 0; i < len(views); i++ {
		p.visit(views[i])
		add(p.links("a[href]:not(nav[aria-label='Time range'] a)"))
		if eval[bool](p, `document.querySelector('table.rows') !== null`) {
			withTables = append(withTables, views[i])
		}
	}
	return views, withTables
}

// checkScope chooses staging and an hour, and wants them in the menu and in the links to requests of each view.
func checkScope(p *tab) {
	const chosen = "service=shop&environment=staging&w=1h"

	seen := map[string]bool{}
	for next := []string{"/traffic?" + chosen}; len(next) > 0; next = next[1:] {
		view := must(url.Parse(next[0]))
		if seen[view.Path] {
			continue
		}
		seen[view.Path] = true
		p.visit(next[0])
		for _, link := range p.links(".top nav a, .tabs a") {
			q := must(url.Parse(link)).Query()
			if q.Get("service") != "shop" || q.Get("environment") != "staging" || q.Get("w") != "1h" {
				p.t.Errorf("%s: the menu leads to %s; want it to keep %s", view, link, chosen)
			}
			next = append(next, link)
		}
		if view.Path == "/" { // The overview shows all services.
			continue
		}
		next = append(next, firstOf(p.links(`main a[href^="/deploys/"]`))...)
		next = append(next, firstOf(p.links(`main a[href^="/traces/"]`))...)
		for _, link := range p.links(`main :is(a[href^="/traffic"], a[href^="/requests"], a[href^="/traces"])`) {
			q := must(url.Parse(link)).Query()
			hasService := q.Has("group") || q.Has("service") && q.Has("environment")
			if !hasService || !q.Has("w") && !q.Has("from") {
				p.t.Errorf("%s: a link leads to %s; want it to have its service and its time", view, link)
			}
		}
	}
}

func firstOf(list []string) []string { return list[:min(1, len(list))] }

// checkWidths wants that no table scrolls sideways or cuts a name, and that a phone can sort each.
func checkWidths(p *tab, views []string) {
	const faults = `[...document.querySelectorAll('table.rows')].flatMap(table => {
		const overflow = e => e.scrollWidth - e.clientWidth;
		const box = table.closest('.scroll');
		const sorts = [...table.querySelectorAll('th button')].some(b => b.getBoundingClientRect().height > 10);
		const cut = [...table.querySelectorAll('.name')].find(e => overflow(e) > 1);
		return [overflow(box) > 1 && 'overflows by ' + overflow(box) + ' px', !sorts && 'cannot be sorted', cut && 'cuts ' + cut.textContent]
			.filter(Boolean).map(fault => table.caption.textContent + ' ' + fault);
	})`
	for _, width := range []int64{320, 1280} {
		p.do(chromedp.EmulateViewport(width, 900))
		for _, view := range views {
			p.visit(view)
			for _, fault := range eval[[]string](p, faults) {
				p.t.Errorf("%s at %d px: the table %s", view, width, fault)
			}
		}
	}
}
