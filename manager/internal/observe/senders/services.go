package senders

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// Jaeger searches one service at a time, so a search for requests must know which services are gateways.
// The control state keeps their names, because an engine still has the spans of gateways that are gone.

const (
	servicesPrefix = "gateway-services/"
	// maxServices bounds the stored services. Those that have been silent for longest make room.
	maxServices = 1000
	// seenPrecision is how much earlier the stored time of a service can be than its last export.
	seenPrecision = time.Hour
)

// A gatewayService is the service.name of some gateways.
type gatewayService struct {
	Name string `json:"name"`
	// Group is empty unless they are nodes.
	Group binnacle.Group `json:"group,omitempty"`
	// IsStock says that their spans have only those of Binnacle's attributes that package krakend adds.
	IsStock bool `json:"stock,omitempty"`
}

func (g gatewayService) key() string {
	kind := "binnacle"
	if g.IsStock {
		kind = "stock"
	}
	return kind + "/" + string(g.Group) + "/" + url.PathEscape(g.Name)
}

// canMatch reports whether a span of the service can have all the attributes.
func (g gatewayService) canMatch(attributes map[string]string) bool {
	for name, value := range attributes {
		isOtherGroup := name == binnacle.AttrGroup && value != string(g.Group)
		// A declared service stands here without a name, and its spans are not translated.
		isTranslated := g.Name != "" && krakend.IsAdded(name)
		if isOtherGroup || (g.IsStock && strings.HasPrefix(name, binnacle.AttrPrefix) && !isTranslated) {
			return false
		}
	}
	return true
}

type storedService struct {
	gatewayService
	Seen time.Time `json:"seen"`
}

// noteServiceLocked notes the service of an export, if its sender is a gateway without a declaration. Metrics
// count too, because a gateway may send its spans to the engine itself.
func (s *Service) noteServiceLocked(id senderID, one *sender, attrs wire.Attrs) {
	if !one.origin.Managed && !one.isNative(id) {
		return
	}
	name, _ := attrs.Get("service.name")
	g := gatewayService{Name: name.View(), Group: one.origin.Group, IsStock: !one.origin.Managed && one.dialect == dialect.KrakenD}
	if g.Name == binnacle.ServiceAgent || len(g.Name) > maxName {
		return
	}
	known := s.services[g]
	if known == nil {
		if len(s.services) >= maxServices {
			dropOldest(s.services, func(v *storedService) time.Time { return v.Seen })
		}
		g.Name = clip(g.Name, maxName)
		known = &storedService{gatewayService: g}
		s.services[g] = known
	}
	known.Seen = one.last
}

// allServices returns the services that are stored or have exported since the start, the most recent first.
func (s *Service) allServices() []storedService {
	all := maps.Clone(s.storedServices.All())
	s.mu.Lock()
	for g, known := range s.services {
		all[g.key()] = *known
	}
	s.mu.Unlock()
	return slices.SortedFunc(maps.Values(all), func(a, b storedService) int {
		// Exact times would give another order to each search.
		ageA := time.Since(a.Seen) / seenPrecision
		ageB := time.Since(b.Seen) / seenPrecision
		return cmp.Or(cmp.Compare(ageA, ageB), cmp.Compare(a.key(), b.key()))
	})
}

// storeServices brings the control state up to date.
func (s *Service) storeServices(ctx context.Context) error {
	stored := s.storedServices.All()
	changes := map[string]*storedService{}
	for i, g := range s.allServices() {
		old, isStored := stored[g.key()]
		switch {
		case i >= maxServices && isStored:
			changes[g.key()] = nil
		case i < maxServices && g.Seen.Sub(old.Seen) > seenPrecision/2:
			changes[g.key()] = &g
		}
	}
	return s.storedServices.Write(ctx, changes)
}

// GatewayServices returns the service names of the gateways that can have a span with all the attributes,
// from a time on. Those that still export come before those that are gone.
func (s *Service) GatewayServices(attributes map[string]string, since time.Time) []string {
	var names []string
	for _, d := range s.Declarations() {
		if (gatewayService{IsStock: true}).canMatch(attributes) {
			names = append(names, d.Service)
		}
	}
	for _, g := range s.allServices() {
		if g.canMatch(attributes) && since.Sub(g.Seen) <= seenPrecision {
			names = append(names, g.Name)
		}
	}
	if ofInstance := s.servicesOf(binnacle.NodeID(attributes["service.instance.id"])); len(ofInstance) > 0 {
		names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(ofInstance, name) })
	}
	// The default name is always a gateway's, even if this cluster has never heard of it.
	return slices.Insert(names, 0, binnacle.ServiceGateway)
}

// servicesOf returns the services of an instance on the list that is no node.
func (s *Service) servicesOf(instance binnacle.NodeID) (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id := range s.others {
		if instance != "" && id.instance == instance {
			names = append(names, s.statedName(id.service))
		}
	}
	return names
}
