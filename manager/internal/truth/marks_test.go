package truth

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// This file draws faults to a team that has marked its endpoints. The world's log alone says who must be woken.

// A markedFaults is a scene in which the products are vital, and the cart is optional.
type markedFaults struct {
	faults []fault
	// cartMarkedAt is when the mark of the cart is saved, which can be during a fault.
	cartMarkedAt time.Duration
}

func drawMarked(seed uint64) (teamSetup, markedFaults) {
	d := dice{rand.New(rand.NewPCG(seed, 11))}
	setup := teamSetup{
		replicas:    pick(d.Rand, 1, 2),
		period:      pick(d.Rand, 10*sec, 10*sec, 30*sec),
		rate:        pick(d.Rand, 3., 10),
		warmUp:      d.between(8*minute, 12*minute),
		hasTwoHosts: d.IntN(3) == 0,
	}
	ofCart := fault{until: d.between(6*minute, 9*minute), backend: getCart.backend, share: 1}
	ofCart.only = pick(d.Rand, nil, nil, getCart)
	ofCart.responses = []response{pick(d.Rand, refused, unavailable, lockedOut)}
	ofProducts := fault{backend: products.backend, share: pick(d.Rand, 0.2, 0.3, 0.45)}
	ofProducts.responses = []response{pick(d.Rand, served, lockedOut)}
	if ofProducts.responses[0] == served {
		ofProducts.took = 900 * ms
	}
	ofProducts.until = d.between(4*minute, 6*minute)

	s := markedFaults{cartMarkedAt: -minute}
	switch seed % 4 {
	case 0:
		s.faults = []fault{ofCart}
	case 1:
		s.faults = []fault{ofProducts}
	case 2:
		s.faults = []fault{ofCart}
		s.cartMarkedAt = d.between(2*minute, 3*minute)
	default:
		ofProducts.from += 3 * minute
		ofProducts.until += 3 * minute
		s.faults = []fault{ofCart, ofProducts}
	}
	if d.IntN(3) == 0 {
		setup.restart = d.between(4*minute+40*sec, 5*minute+40*sec)
		setup.downtime = d.between(5*sec, 20*sec)
	}
	return setup, s
}

func (s markedFaults) addTo(w *team) {
	severalFaults{faults: s.faults}.addTo(w)
	w.at(-minute, func() { w.manager.mark(api.MarkVital, api.MarkTarget{Route: "GET /products/:id"}) })
	w.at(s.cartMarkedAt, func() { w.manager.mark(api.MarkOptional, api.MarkTarget{Route: "/cart/*"}) })
}

// mark saves a mark as an admin.
func (m *manager) mark(level api.MarkLevel, target api.MarkTarget) {
	m.t.Helper()
	if saved := call[api.Mark](m, "setMark", api.MarkSetting{MarkTarget: target, Level: level}); saved.Warnings != nil {
		m.t.Errorf("the mark of %s has the warnings %q; want none", target.Route, saved.Warnings)
	}
}

// call sends a body to the route with an ID, as an admin.
func call[T any](m *manager, id string, body any) (answer T) {
	m.t.Helper()
	text, err := json.Marshal(body)
	check(m.t, err)
	admin := access.Principal{Name: "test", Role: access.Admin}
	ctx := feature.WithCall(m.t.Context(), &feature.Call{Caller: admin, Searches: make(chan struct{}, 1)})
	req, w := httptest.NewRequestWithContext(ctx, http.MethodPost, "/", bytes.NewReader(text)), httptest.NewRecorder()
	req.Header.Set("Content-Type", "application/json")
	for _, f := range m.api.Features() {
		if i := slices.IndexFunc(f.Routes, func(r feature.Route) bool { return r.ID == id }); i >= 0 {
			check(m.t, f.Routes[i].Handler.Serve(w, req))
		}
	}
	check(m.t, json.Unmarshal(w.Body.Bytes(), &answer))
	return answer
}

func playMarked(t *testing.T, seed uint64) {
	setup, s := drawMarked(seed)
	readChat(t, seed, setup, s, func(r *reading) {
		for _, h := range r.harms {
			if h.visits[0].to == products {
				r.checkVital(h)
			} else {
				r.checkOptional(h, s)
			}
		}
	})
}

// criticalPages returns the events with which PagerDuty wakes somebody.
func (r *reading) criticalPages() (pages []line) {
	hasPaged := map[string]bool{}
	for _, e := range r.manager.inboxes.read(pagerHost) {
		if e.state == "trigger" && e.severity == api.Critical && !hasPaged[e.key] {
			hasPaged[e.key] = true
			pages = append(pages, e)
		}
	}
	return pages
}

// checkVital wants one page, soon after the first minute of a harm that has far more than a tenth.
func (r *reading) checkVital(h harm) {
	pages := slices.DeleteFunc(r.criticalPages(), func(page line) bool { return !page.has("/products") })
	if len(pages) != 1 {
		r.fail("the vital endpoint has %d pages; want 1", len(pages))
		return
	}
	if due := h.since.Add(minute + r.reportingDelay()); pages[0].at.After(due) {
		r.untrue(pages[0], "comes %v late", pages[0].at.Sub(due))
	}
	isExplained := func(l line) bool { return l.state == "CRITICAL" && l.has("GET /products/:id is marked vital") }
	if h.visits[0].response == served && !slices.ContainsFunc(r.lines, isExplained) {
		r.fail("no message says that a mark has made the slowness critical")
	}
}

// checkOptional wants no critical word after the mark, no all-clear before the end, and the outage in the month.
func (r *reading) checkOptional(h harm, s markedFaults) {
	marked := r.begin.Add(s.cartMarkedAt)
	ofCart := slices.DeleteFunc(slices.Concat(r.lines, r.manager.inboxes.read(pagerHost)), func(l line) bool { return l.has("/products") })
	for _, l := range ofCart {
		isAllClear := l.isEnd() || l.state == "RECOVERED" || l.state == "resolve"
		switch {
		case (l.state == "CRITICAL" || l.severity == api.Critical) && l.at.After(marked) && l.at.Before(h.until):
			r.untrue(l, "is critical, although the cart is optional")
		case isAllClear && l.at.Before(h.until):
			r.untrue(l, "is an all-clear while the cart fails")
		}
	}
	if !slices.ContainsFunc(r.lines, func(l line) bool { return l.isEnd() && l.has("/cart/* is marked optional") }) {
		r.fail("no closing says that a mark has set the severity")
	}
	if s.cartMarkedAt > 0 && len(r.criticalPages()) != 1 {
		r.fail("the cart has %d pages before its mark; want 1", len(r.criticalPages()))
	}
	outage := time.Duration(r.report.availability[0].Outage.Seconds) * sec
	in := r.report.incidents[slices.IndexFunc(r.report.incidents, func(in api.Incident) bool { return in.Episodes != nil })]
	if want := in.Until.Sub(in.Since); len(s.faults) == 1 && (outage-want).Abs() > step {
		r.fail("the month has an outage of %v; want %v", outage, want)
	}
}
