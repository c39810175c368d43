package deploys

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// A failed deploy is bad until something ends that. Its verdict never changes.

const (
	// endingPrefix begins the kinds of the events that end a bad deploy. It differs from eventPrefix, because
	// readers take each of those events for the newest state of a whole deploy.
	endingPrefix = "aftermath."
	// acceptedAfter is how long a deploy is bad that may have removed or restricted endpoints on purpose.
	acceptedAfter = 24 * time.Hour
)

// endingData is the data of an event that ends a bad deploy.
type endingData struct {
	ID uint64 `json:"id"`
}

// readEndings returns the newest such event of each deploy, by the deploy's ID.
func (r *Records) readEndings(ctx context.Context) (map[uint64]api.Event, error) {
	list, err := r.events.List(ctx, events.Filter{Kind: endingPrefix})
	endings := map[uint64]api.Event{}
	for _, e := range list {
		var data endingData
		if json.Unmarshal(e.Data, &data) == nil {
			endings[data.ID] = e
		}
	}
	return endings, err
}

// aftermathOf says what has become of a deploy, or returns nil if it cannot be bad. ending is the event that has
// ended it, and next is the start of the next deploy of its group. Both may be zero.
func aftermathOf(d api.Deploy, ending api.Event, next, now time.Time) *api.DeployAftermath {
	if d.Result != api.VerdictFail || d.CrashLoop { // A crash loop has an alert of its own.
		return nil
	}
	hasEnded := !ending.Time.Before(lastFailure(d)) // A follow-up can find harm after a dismissal.
	mayBeMeant := d.FollowUp != nil && d.FollowUp.Result != api.VerdictFail
	accepted := d.Decided.Add(acceptedAfter)
	switch {
	case hasEnded && ending.Kind == events.AftermathRecovered:
		return &api.DeployAftermath{State: api.AftermathRecovered, Since: ending.Time, Text: "Its failed endpoints serve requests again."}
	case hasEnded && ending.Kind == events.AftermathDismissed:
		return &api.DeployAftermath{State: api.AftermathDismissed, Since: ending.Time, Text: "The warning was dismissed by " + ending.Actor + "."}
	case !next.IsZero():
		return &api.DeployAftermath{State: api.AftermathSuperseded, Since: next, Text: "Another deploy has followed it."}
	case mayBeMeant && now.After(accepted):
		return &api.DeployAftermath{State: api.AftermathAccepted, Since: accepted, Text: "It only removed or restricted endpoints, and counts as intended after a day."}
	}
	return &api.DeployAftermath{State: api.AftermathBad, Since: lastFailure(d), Text: "Nothing shows that its failed endpoints serve requests again."}
}

func isBad(d api.Deploy) bool { return d.Aftermath != nil && d.Aftermath.State == api.AftermathBad }

// recordEnding appends an event that ends a bad deploy. e needs its kind, actor and message.
func (w *Watcher) recordEnding(ctx context.Context, d api.Deploy, e api.Event) error {
	e.Group = d.Group
	e.Data, _ = json.Marshal(endingData{d.ID}) // A number always encodes.
	// The clock of the manager that gave the verdict may be ahead.
	e.Time = timerange.Later(time.Now(), lastFailure(d)).UTC()
	if _, err := w.o.Events.Append(ctx, e); err != nil {
		return fmt.Errorf("record the event %s of %s: %w", e.Kind, d.Service, err)
	}
	return nil
}
