package rollout

import (
	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// GroupRevision returns the revision that a new node of group g would get. During a
// rollout in steps that is the one before it. The number is 0 if there is none.
func (s *Service) GroupRevision(g binnacle.Group) api.RevisionRef {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lineLocked(g).desired.RevisionRef
}
