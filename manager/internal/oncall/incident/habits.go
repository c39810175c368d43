package incident

import (
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

const (
	day = 24 * time.Hour
	// An incident is usual if it began within habitSlack of the same time of day on habitDays of the
	// last habitMemory.
	habitSlack, habitDays, habitMemory = 30 * time.Minute, 2, 8 * day
	// maxHabits bounds the past incidents that are remembered.
	maxHabits = 5000
)

// habits holds past incidents, to tell those that come back at one time of day, as with a nightly
// backup or the end of business hours. It is safe for concurrent use.
type habits struct {
	mu   sync.Mutex
	past []habit // the oldest first
}

type habit struct {
	key          string
	since, until time.Time
	size         size
}

func (h *habits) add(r *record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.past = slices.DeleteFunc(h.past, func(old habit) bool {
		return r.Since.Sub(old.since) > habitMemory || old.key == r.Key && old.since.Equal(r.Since)
	})
	h.past = append(h.past[max(0, len(h.past)+1-maxHabits):], habit{r.Key, r.Since, r.Until, r.Size})
}

// has reports whether an incident is no worse and lasts no longer than is usual at its time of day.
// Clients that lose service are never usual.
func (h *habits) has(r *record, got *api.Incident, s size, now time.Time) bool {
	if got.Severity == api.Critical && got.Kind != api.IncidentNoTraffic || r.Severity != "" && r.Severity != api.Info {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	days := map[time.Duration]bool{}
	for _, old := range h.past {
		ago := r.Since.Sub(old.since)
		longer := now.Sub(r.Since) > old.until.Sub(old.since)*3/2+5*time.Minute
		worse := s.Share > old.size.Share+0.15 || s.Seconds > 1.5*old.size.Seconds
		if old.key == r.Key && ago > habitSlack && (ago-ago.Round(day)).Abs() <= habitSlack && !longer && !worse {
			days[ago.Round(day)] = true
		}
	}
	return len(days) >= habitDays
}
