package history

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/binnacle-project/binnacle/api"
)

// SetOrigins names origins in the sentence.
func (r *Record) SetOrigins(origins []api.IncidentOrigin) {
	r.Origins = origins
	r.Summarize()
}

// hasOtherOrigins reports whether r has the episodes of an earlier record, but not their origins.
func (r *Record) hasOtherOrigins(old *Record) bool {
	return len(r.Parts) == len(old.Parts) && !slices.EqualFunc(r.AllParts(), old.AllParts(), func(a, b Record) bool {
		return len(a.Origins)+len(a.FormerOrigins) == 0 || reflect.DeepEqual(a.Origins, b.Origins)
	})
}

// NewOrigins returns a sentence for each episode with an origin that an earlier record lacks. old may be nil.
func (r *Record) NewOrigins(old *Record) (sentences []string) {
	for i, p := range r.AllParts() {
		var known []api.IncidentOrigin
		if old != nil && i < len(old.AllParts()) {
			known = slices.Concat(api.CertainOrigins(old.AllParts()[i].Origins), old.AllParts()[i].FormerOrigins)
		}
		if !CoversOrigins(known, api.CertainOrigins(p.Origins)) {
			sentences = append(sentences, api.OriginSentence(p.Origins))
		}
	}
	return sentences
}

// CoversOrigins reports whether all of some origins are known. A call that fails to reach a service stands for that service.
func CoversOrigins(known, some []api.IncidentOrigin) bool {
	return !slices.ContainsFunc(some, func(a api.IncidentOrigin) bool {
		return !slices.ContainsFunc(known, func(b api.IncidentOrigin) bool {
			return cmp.Or(a.Call, a.Service) == cmp.Or(b.Call, b.Service) && (a.Service == b.Service || a.Call != b.Call)
		})
	})
}
