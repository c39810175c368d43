package silences

import (
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// A Set has the silences and acknowledgements of one moment, with the names that their matchers compare. It is never
// changed. The zero value has none.
type Set struct {
	plain, extended map[string]silence
	acks            map[string]api.Acknowledgement
	names           wording.Names
	cluster         string
}

// Set returns the present one.
func (s *Store) Set() *Set {
	return &Set{s.plain.All(), s.extended.All(), s.acks.All(), s.o.Names(), s.o.Cluster}
}

// all yields the silences.
func (s *Set) all(yield func(silence) bool) {
	for _, m := range []map[string]silence{s.plain, s.extended} {
		for _, one := range m {
			if !yield(one) {
				return
			}
		}
	}
}

// NextChange returns the first time after now at which a silence begins or ends to hold, or zero.
func (s *Set) NextChange(now time.Time) (next time.Time) {
	for one := range s.all {
		w, isLeft := one.window(now)
		if w.From.After(now) {
			w.Until = w.From
		}
		if isLeft && (next.IsZero() || w.Until.Before(next)) {
			next = w.Until
		}
	}
	return next
}
