package incident

import (
	"slices"

	"github.com/binnacle-project/binnacle/events"
)

// An incident can begin and end while the control state takes no writes, as on a full disk. The history gets it afterwards.

// unwritten holds the incidents of the traffic that had ended when a write last failed.
type unwritten struct {
	hasFailed bool
	ended     []record
}

// note takes the result of a write for some records.
func (u *unwritten) note(current []record, err error) {
	*u = unwritten{hasFailed: err != nil}
	for _, r := range current {
		if u.hasFailed && r.ofTraffic() && !r.Until.IsZero() && len(u.ended) < keptPerOpen*maxOpen {
			u.ended = append(u.ended, r)
		}
	}
}

// forgotten returns those that the Watcher no longer has, the oldest first.
func (u *unwritten) forgotten(current []record) []record {
	return slices.DeleteFunc(slices.Clone(u.ended), func(old record) bool {
		return slices.ContainsFunc(current, func(r record) bool { return r.Key == old.Key && r.continues(&old) })
	})
}

// missed returns the entries for the incidents that have ended without a record, if a write has failed.
func (u *unwritten) missed(h *history, current []record) (entries []entry) {
	for _, r := range current {
		if !u.hasFailed || !r.ofTraffic() || r.Until.IsZero() {
			continue
		}
		last := h.latest(r.Key)
		if last == nil || (!last.Until.IsZero() && !last.Until.After(r.Since)) {
			entries = append(entries, entry{events.IncidentEnded, r})
		}
	}
	return entries
}
