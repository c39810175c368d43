package history

import (
	"slices"

	"github.com/binnacle-project/binnacle/api"
)

// Causes that begin together are one incident. A strand is one of them, with the episodes that follow from it: all that
// would have been an incident of its own. It is named by the key that it would have had, and the first one by "".

// Strands returns their names in order. It returns nil unless there are several.
func (r *Record) Strands() (names []string) {
	for _, p := range r.Parts {
		if !slices.Contains(names, p.Strand) {
			names = append(names, p.Strand)
		}
	}
	if len(names) <= 1 {
		return nil
	}
	return names
}

// Only returns the record that an incident would have with only some of its strands.
func (r *Record) Only(strands ...string) Record {
	parts := slices.DeleteFunc(slices.Clone(r.Parts), func(p Record) bool { return !slices.Contains(strands, p.Strand) })
	own := Combine(parts)
	own.Parts = parts
	own.ID, own.Key, own.Group = r.ID, r.Key, r.Group
	own.AllClear, own.Relapsed = r.AllClear, r.Relapsed
	own.Counts = api.HarmCounts{}
	for _, p := range parts {
		own.Counts = own.Counts.Plus(p.CountsByKind())
		own.Returns = max(own.Returns, p.Returns)
	}
	own.Requests = own.Counts.Total()
	if own.Until.IsZero() {
		own.CriticalBecause = r.CriticalBecause
	}
	own.Summarize()
	return own
}
