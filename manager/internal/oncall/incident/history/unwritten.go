package history

import (
	"slices"

	"github.com/binnacle-project/binnacle/internal/logs/events"
)

// An incident can begin and end while the control state takes no writes, as on a full disk. The history gets it afterwards.

// unwritten holds the incidents of the traffic that had ended when a write last failed.
type unwritten struct {
	hasFailed bool
	ended     []Record
}

// note takes the result of a write for some records.
func (u *unwritten) note(current []Record, err error) {
	*u = unwritten{hasFailed: err != nil}
	for _, r := range current {
		if u.hasFailed && r.OfTraffic() && !r.Until.IsZero() && len(u.ended) < KeptPerOpen*MaxOpen {
			u.ended = append(u.ended, r)
		}
	}
}

// forgotten returns those that are no longer current, the oldest first.
func (u *unwritten) forgotten(current []Record) []Record {
	return slices.DeleteFunc(slices.Clone(u.ended), func(old Record) bool {
		return slices.ContainsFunc(current, func(r Record) bool { return r.Key == old.Key && r.Continues(&old) })
	})
}

// missed returns the entries for the incidents that have ended without a record, if a write has failed.
func (u *unwritten) missed(h *History, current []Record) (entries []entry) {
	for _, r := range current {
		if !u.hasFailed || !r.OfTraffic() || r.Until.IsZero() {
			continue
		}
		last := h.Latest(r.Key)
		if last == nil || (!last.Until.IsZero() && !last.Until.After(r.Since)) {
			entries = append(entries, entry{events.IncidentEnded, r})
		}
	}
	return entries
}
