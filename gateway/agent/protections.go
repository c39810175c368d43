package agent

import (
	"sync"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
)

// ownProtections returns that of api.Status, with which the manager checks the group's first revision.
func (s *supervisor) ownProtections() *api.Protections {
	if s.run == nil || s.run.ref.Number != 0 || s.run.unavailable {
		return nil
	}
	if s.run.protections == nil {
		raw, isSupervised := s.run.raw, s.a.opts.Program != nil
		s.run.protections = sync.OnceValue(func() *api.Protections { return protectionsOf(raw, isSupervised) })
	}
	return s.run.protections()
}

// protectionsOf returns nil if raw is no KrakenD file, as that of another supervised program.
func protectionsOf(raw []byte, isSupervised bool) *api.Protections {
	f := effective.Parse(raw)
	if f == nil {
		return nil
	}
	gateway := effective.Binnacle
	if isSupervised {
		gateway = effective.EditionOf(f)
	}
	return changes.Protections(effective.Read(f, gateway))
}
