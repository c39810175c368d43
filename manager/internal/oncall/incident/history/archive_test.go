package history

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

func TestNoiseDisplacesNoOutage(t *testing.T) {
	now := time.Date(2030, 1, 1, 10, 0, 0, 0, time.UTC)
	ended := func(id, key string, until time.Time) *Stored {
		return &Stored{Record: Record{Incident: api.Incident{ID: id, Key: key, Severity: api.Critical, Until: until}}}
	}
	all := append(slices.Repeat([]*Stored{ended("noise", "alert/a", now)}, maxKept+1),
		ended("outage", KeyPrefix, now.AddDate(0, -13, 1)), ended("old", KeyPrefix, now.AddDate(0, -13, -1)), ended("open", "alert/b", time.Time{}))
	if got, want := expired(all, now), []string{"noise", "old"}; !slices.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestTimelineIsBounded(t *testing.T) {
	note := api.TimelineEntry{Actor: "admin"}
	timeline := slices.Repeat([]api.TimelineEntry{note}, maxEntries)
	for i := range 300 {
		timeline, _ = extend(timeline, api.TimelineEntry{Text: fmt.Sprint(i)})
	}
	if len(timeline) != 2*maxEntries || timeline[maxEntries].Text != "0" || timeline[len(timeline)-1].Text != "299" {
		t.Errorf("got %v; want all notes, and the first and the latest entries", timeline)
	}
	if _, err := extend(timeline, note); !errors.Is(err, ErrTimelineFull) {
		t.Errorf("one more note: got %v; want ErrTimelineFull", err)
	}
}
