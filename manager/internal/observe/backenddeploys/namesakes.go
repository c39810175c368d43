package backenddeploys

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/identity"
)

// A deploy can give a backend a namespace, or spell its environment anew. So a namesake that first shows at an endpoint
// of the holder is taken for the holder, with its name and its versions. If both then go on, they are two after all.

const (
	// Two identities are two backends once they have run side by side for partsAfter, with no pause of maxPause.
	partsAfter, maxPause = 15 * time.Minute, 5 * time.Minute
)

// An overlap has the last sightings of a holder and of its former identity, and since when both have been running.
type overlap struct{ holder, former, since time.Time }

// note takes a sighting, and reports whether both have run for long.
func (o *overlap) note(at time.Time, isFormer bool) bool {
	if at.Sub(o.holder) > maxPause || at.Sub(o.former) > maxPause {
		o.since = at
	}
	if isFormer {
		o.former = at
	} else {
		o.holder = at
	}
	return at.Sub(o.since) >= partsAfter
}

// nameLocked returns what the backend of a sighting is called.
func (s *Service) nameLocked(one sighting) string {
	book := s.o.Holders
	c, isClaimed := book.Find(one.environment, one.service.Name)
	holder := s.backends[key{one.group, one.service.Name}]
	switch {
	case !isClaimed || holder == nil || slices.Contains(c.Later, one.service):
	case !c.Holds(one.service):
		keepsNamespace := c.Holder.Namespace == "" || c.Holder.Namespace == one.service.Namespace
		if keepsNamespace && holder.endpoints[one.endpoint] {
			book.Pass(one.environment, one.service, c.Holder)
		}
	case c.Former.Name != "" && holder.overlap.note(one.at, one.service == c.Former):
		book.Pass(one.environment, c.Former, identity.Service{})
	}
	return book.Claim(one.environment, one.service)
}
