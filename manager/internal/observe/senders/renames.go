package senders

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/binnacle-project/binnacle/api"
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
	// keepRenames is how long a rename is remembered, and maxRenames bounds their number.
	keepRenames = time.Hour
	maxRenames  = 100
)

// A Rename says that the gateways of a service go on under another name or environment.
type Rename struct {
	From, To api.ServiceName
	// Interim is the name of the new gateways until the rename was recognized. It differs from To if they
	// have taken over the empty group.
	Interim api.ServiceName
	// Began is the first export of the new gateways, and Recognized is when the manager saw the rename.
	Began, Recognized time.Time

	from, to deployment
	// gateways is the number of the old ones.
	gateways int
}

// Renames returns the recent renames, the oldest first.
func (s *Service) Renames() []Rename {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.followRenamesLocked()
	return slices.Clone(s.renames)
}

func (s *Service) nameLocked(src *source) api.ServiceName {
	g, _ := s.groupOfLocked(src)
	return api.ServiceName{Group: g, Service: src.Service}
}

// describeServiceLocked adds to a sender when its service began, and what that was called before.
func (s *Service) describeServiceLocked(item *api.Sender, one *sender) {
	src := s.sources[one.sourceKey]
	if src != nil && !src.isManaged() && !s.o.Grouping.isEphemeral(src.Environment) {
		item.ServiceSince = src.began
	}
	for _, r := range s.renames {
		if r.To.Service == item.Service && r.To.Group == item.Group && r.From.Service != item.Service {
			item.FormerService = r.From.Service
		}
	}
}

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

// isRenameOf reports whether src has begun just as old stopped, and serves what that did. A service loses
// its environment only in the rollback of one of the earlier renames.
func (src *source) isRenameOf(old *source, gainsNamespace bool, earlier []Rename, book *addresses.Book) bool {
	isRollback := slices.ContainsFunc(earlier, func(r Rename) bool { return r.from == src.deployment && r.to == old.deployment })
	gainsEnvironment := old.Environment == "" && src.Service == old.Service
	// A gateway that needs a declaration keeps its name, and can gain only an environment or a namespace.
	isDeclaredPair := !src.Native && !src.isManaged() && (src.Service == old.Service || gainsNamespace)
	isComparable := (src.Native && old.Native) || isDeclaredPair
	if !isComparable || src.began.IsZero() || (src.Environment != old.Environment && !gainsEnvironment && !isRollback) {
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
		return gainsEnvironment || gainsNamespace || isDeclaredPair || src.sharesAddress(old, book)
	}
	shared := 0
	for route := range src.routes {
		if old.routes[route] {
			shared++
		}
	}
	return 2*shared > min(len(src.routes), len(old.routes))
}

// followRenamesLocked drops the sources that go on under another name.
func (s *Service) followRenamesLocked() {
	s.renames = slices.DeleteFunc(s.renames, func(r Rename) bool { return time.Since(r.Recognized) > keepRenames })
	for key, old := range s.sources {
		var patience time.Duration
		for _, g := range old.Gateways {
			patience = max(patience, g.SilentAfter)
		}
		// A group that has been silent for longer has its incident.
		if silent := time.Since(old.heard); old.isManaged() || silent < patience/2 || silent > patience {
			continue
		}
		successors := s.successorsLocked(old)
		if successors == nil {
			continue
		}
		next := successors[0]
		s.o.Log.Info("a service of gateways has another name", "from", old.deployment.key(), "to", next.deployment.key())
		rename := Rename{From: s.nameLocked(old), Interim: s.nameLocked(next), Began: next.began, Recognized: time.Now()}
		rename.from = old.deployment
		rename.to = next.deployment
		rename.gateways = len(old.Gateways)
		if len(successors) == 1 && s.gainsNamespace(next, old) {
			s.passNameLocked(old, next)
			rename.To = rename.From
			rename.to = rename.from
		} else {
			s.groups.succeed(old.deployment, successors)
			s.passDeclaredGroupLocked(old.deployment, successors)
			rename.To = s.nameLocked(next)
			delete(s.sources, key)
		}
		s.renames = append(s.renames[max(0, len(s.renames)+1-maxRenames):], rename)
	}
	s.reviewSuccessionsLocked()
}

// successorsLocked returns the sources that can be a silent one under another name, in order.
func (s *Service) successorsLocked(old *source) (successors []*source) {
	for _, key := range slices.Sorted(maps.Keys(s.sources)) {
		next := s.sources[key]
		// The source of an ephemeral environment is dropped again and again, so it always seems to have just begun.
		mayHaveRun := s.o.Grouping.isEphemeral(next.Environment)
		if next == old || mayHaveRun || !next.heard.After(old.heard) {
			continue
		}
		if next.isRenameOf(old, s.gainsNamespace(next, old), s.renames, s.o.Addresses) {
			successors = append(successors, next)
		}
	}
	return successors
}
