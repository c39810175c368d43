//go:build e2e

package e2e

import (
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
)

// A shownBox is a gateway or a backend of the map.
type shownBox struct {
	Address, Text string
	IsBackend     bool
	Count         int
	// Cells has the values of its figures. LinkRate and LinkWidth are those of its link.
	Cells               map[string]float64
	LinkRate, LinkWidth float64
}

const mapBoxes = `[...document.querySelectorAll('.lane')].flatMap(lane => [...lane.querySelectorAll('a[data-count]')].map((a, i) => {
	const link = lane.querySelector('svg.gap').children[i];
	return {
		Address: ` + addressOf + `(a), Text: a.textContent, IsBackend: a.closest('.column-backends') !== null, Count: Number(a.dataset.count),
		Cells: Object.fromEntries([...a.querySelectorAll('[data-col]')].map(e => [e.dataset.col, Number(e.dataset.value ?? 0)])),
		LinkRate: Number(link.dataset.rate), LinkWidth: Number(link.getAttribute('stroke-width')),
	};
}))`

// ordersHosts are those of the backend that fails and is slow.
var ordersHosts = []string{"127.0.0.31", "127.0.0.33", "127.0.0.35"}

// checkMap holds each box and link of the overview against the clients' log.
func (s *pageScene) checkMap(p *tab) {
	const gateways, backends = 4, 6

	p.visit("/?w=1h")
	p.wait("the map has all its boxes", fmt.Sprintf(`%s.length === %d`, mapBoxes, gateways+backends))
	boxes := eval[[]shownBox](p, mapBoxes)
	members, nodes := s.members(), mustNodes(p.t, s.cluster)
	widest := slices.MaxFunc(boxes, func(a, b shownBox) int { return int(math.Copysign(1, a.LinkWidth-b.LinkWidth)) })
	isNear := func(a, b float64) bool { return math.Abs(a-b) <= 0.001*max(a, b) }
	for _, b := range boxes {
		q := must(url.Parse(b.Address)).Query()
		inService := func(r sceneRequest) bool { return groupInFilter(r.gateway.group) == q.Get("group") }
		selects, _ := selectorOf(q, members, nodes)
		if b.IsBackend {
			isOrders := slices.ContainsFunc(ordersHosts, func(host string) bool { return strings.HasPrefix(q.Get("backend"), host) })
			selects = func(r sceneRequest) bool {
				return inService(r) && (r.route == "/home" || isOrders == (r.route == "/orders/{id}"))
			}
			failed := s.count(func(r sceneRequest) bool { return selects(r) && isOrders && r.failed })
			if !covers(b.Text, int(b.Cells["failed"]), failed) {
				p.t.Errorf("%s has %v failed calls; the clients had %d", b.Text, b.Cells["failed"], failed)
			}
		} else if share := float64(s.count(selects)) / float64(s.count(inService)); !isNear(b.Cells["share"], share) {
			p.t.Errorf("%s has the share %v; the clients had %v", b.Text, b.Cells["share"], share)
		}
		if want := s.count(selects); !covers(b.Text, b.Count, want) {
			p.t.Errorf("%s counts %d; the clients had %d", b.Text, b.Count, want)
		}
		hasRate := isNear(b.LinkRate, b.Cells["rate"]) && isNear(b.LinkRate*float64(widest.Count), widest.LinkRate*float64(b.Count))
		if !hasRate || !isNear(b.LinkWidth*widest.LinkRate, widest.LinkWidth*b.LinkRate) {
			p.t.Errorf("got %+v beside %+v; want rates and widths in the proportion of the counts", b, widest)
		}
	}

	eval[bool](p, `(document.querySelector('[data-testid^="map-backend-127.0.0.31"]').focus(), true)`)
	p.wait("a focused backend names its endpoints", shows("map-users", "/orders/{id}")+" && "+shows("map-users", "/home")+" && !"+shows("map-users", "/search"))

	incidents := must(s.client.Incidents(p.t.Context(), s.log[0].ended, s.log[len(s.log)-1].ended))
	i := slices.IndexFunc(incidents, func(in api.Incident) bool { return slices.Contains(in.Backends, "127.0.0.31") })
	p.visit("/incidents/" + incidents[i].ID)
	p.wait("an incident has its part of the map", `document.querySelectorAll('.lane').length === 1 && `+
		`document.querySelector('[data-testid^="map-backend-127.0.0.31"]:not(.box-calm)') && document.querySelector('.column-sources a:not(.box-calm)') !== null`)
}

// checkPickers opens each view that selects by service with each kind of filter.
func checkPickers(p *tab) {
	const chosen = `[...document.querySelectorAll('main select')].map(s => s.selectedOptions[0].text)
		.concat([...document.querySelectorAll('main :is([data-testid^="scope-"], [data-testid^="filter-"])')].map(e => e.textContent)).join()`

	views := []string{"traffic", "requests", "clients", "incidents", "marks", "deploys", "objectives", "nodes", "senders", "events"}
	for _, view := range views {
		for _, filter := range []string{"service=shop", "environment=staging", "group=default", "not_service=shop", "not_environment=staging", "not_group=default"} {
			p.visit("/" + view + "?" + filter)
			_, value, _ := strings.Cut(filter, "=")
			p.wait(view+" shows "+filter, fmt.Sprintf("%s.includes(%q)", chosen, value))
		}
	}
}
