package senders

import (
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/counts/conventions"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// A deploy can change the name of a service, or give it an environment. Its old group then falls silent, which
// must not look like an outage. An outage must not look like a rename either, so that takes all the evidence.

const (
	// renameOverlap is how long before the first old gateway stops the first new one may export.
	renameOverlap = 30 * time.Second
	// routesPerExport and maxRoutes bound the sample of a source's routes.
	routesPerExport, maxRoutes = 32, 512
)

// noteRoutes adds some routes of a histogram of requests.
func (src *source) noteRoutes(requests *wire.Metric) {
	if src.routes == nil {
		src.routes = map[uint64]bool{}
	}
	for i := range min(len(requests.Points), routesPerExport, maxRoutes-len(src.routes)) {
		if route, _ := requests.Points[i].Key.Get(conventions.Route.Current()); strings.HasPrefix(route.View(), "/") {
			src.routes[xxhash.Sum64String(route.View())] = true
		}
	}
}

func (src *source) sharesAddress(other *source, book *addresses.Book) bool {
	for _, g := range src.Gateways {
		for _, h := range other.Gateways {
			if book.AreTogether(g.addressKey, h.addressKey) {
				return true
			}
		}
	}
	return false
}

// isRenameOf reports whether src has begun just as old stopped, and serves what that did.
func (src *source) isRenameOf(old *source, book *addresses.Book) bool {
	gainsEnvironment := old.Environment == "" && src.Service == old.Service
	if !src.Native || src.began.IsZero() || (src.Environment != old.Environment && !gainsEnvironment) {
		return false
	}
	firstStop := old.heard
	for _, g := range old.Gateways {
		if g.heard.Before(firstStop) {
			firstStop = g.heard
		}
	}
	beganLater := src.began.After(old.heard) || src.began.Sub(old.began) > renameOverlap
	if !beganLater || firstStop.Sub(src.began) > renameOverlap {
		return false
	}
	if len(src.routes) == 0 || len(old.routes) == 0 {
		return gainsEnvironment || src.sharesAddress(old, book)
	}
	shared := 0
	for route := range src.routes {
		if old.routes[route] {
			shared++
		}
	}
	return 2*shared > min(len(src.routes), len(old.routes))
}

// followRenamesLocked drops the sources that go on under another name. The empty group passes on with them.
func (s *Service) followRenamesLocked() {
	for key, old := range s.sources {
		var patience time.Duration
		for _, g := range old.Gateways {
			patience = max(patience, g.SilentAfter)
		}
		// A group that has been silent for longer has its incident.
		if silent := time.Since(old.heard); !old.Native || silent < patience/2 || silent > patience {
			continue
		}
		for _, next := range s.sources {
			if next == old || !next.heard.After(old.heard) || !next.isRenameOf(old, s.o.Addresses) {
				continue
			}
			s.o.Log.Info("a service of gateways has another name", "from", old.deployment.key(), "to", next.deployment.key())
			if unnamed := s.groups.unnamed(); unnamed != nil && unnamed.deployment == old.deployment {
				s.groups.propose(storedDeployment{deployment: next.deployment})
			}
			delete(s.sources, key)
			break
		}
	}
}
