package deploys

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
)

// eventPrefix begins the kinds of all events of deploys. Their data is an api.Deploy.
const eventPrefix = "deploy."

// recordStart appends the event that marks a deploy. It has the time of the start, which is where charts show it.
func (w *Watcher) recordStart(ctx context.Context, d api.Deploy) error {
	name := w.nameOf(d.Group, d.Service)
	if d.Version == d.PreviousVersion {
		return w.record(ctx, d, events.DeployRestarted, d.Started, name+" was restarted")
	}
	message := fmt.Sprintf("%s was deployed: version %s replaces %s", name, versionName(d.Version), versionName(d.PreviousVersion))
	return w.record(ctx, d, events.DeployStarted, d.Started, message)
}

func versionName(version string) string { return cmp.Or(version, "(none)") }

func (w *Watcher) recordVerdict(ctx context.Context, d api.Deploy) error {
	kind, verb := events.DeployInconclusive, "is inconclusive"
	switch d.Result {
	case api.VerdictPass:
		kind, verb = events.DeployPassed, "passed"
	case api.VerdictFail:
		kind, verb = events.DeployFailed, "failed"
	}
	message := fmt.Sprintf("%s %s: %s", w.subjectOf(d), verb, d.Reason)
	if len(d.Shared) > 0 && d.Result == api.VerdictFail { // Any other reason names them.
		message += "; as on the old processes, " + describeAll(d.Shared)
	}
	if len(d.Notices) > 0 {
		message += "; " + describeAll(d.Notices)
	}
	message += ". " + d.Seen.Text
	d.Decided = time.Now().UTC()
	return w.record(ctx, d, kind, d.Decided, message)
}

func (w *Watcher) recordFollowUp(ctx context.Context, d api.Deploy) error {
	d.FollowUp.Decided = time.Now().UTC()
	message := fmt.Sprintf("the other endpoints of %s have been judged: %s. %s", w.subjectOf(d), d.FollowUp.Reason, d.Seen.Text)
	return w.record(ctx, d, events.DeployUpdated, d.FollowUp.Decided, message)
}

func (w *Watcher) subjectOf(d api.Deploy) string {
	if d.Version == d.PreviousVersion {
		return "the restart of " + w.nameOf(d.Group, d.Service)
	}
	return "the deploy of " + w.nameOf(d.Group, d.Service)
}

func (w *Watcher) record(ctx context.Context, d api.Deploy, kind string, at time.Time, message string) error {
	data, err := encode(d)
	if err == nil && w.o.Leads() {
		e := api.Event{Time: at, Kind: kind, Group: d.Group, Actor: "manager", Message: message, Data: data}
		_, err = w.o.Events.AppendCompressed(ctx, e, briefOf(d))
	}
	if err != nil {
		return fmt.Errorf("record the event %s of %s: %w", kind, d.Service, err)
	}
	return nil
}

// briefOf returns the data of an event without the table of endpoints, which is most of it. It returns nil if there is
// no table.
func briefOf(d api.Deploy) []byte {
	if d.Seen == nil || len(d.Seen.Endpoints) == 0 {
		return nil
	}
	seen := *d.Seen
	seen.MoreEndpoints += len(seen.Endpoints)
	seen.Endpoints = nil
	d.Seen = &seen
	brief, _ := encode(d) // The whole has been encoded.
	return brief
}

// encode returns the data of an event. Its lists are shortened if long names would not let it fit.
func encode(d api.Deploy) ([]byte, error) {
	// The message needs the rest.
	const maxBytes = events.MaxEventBytes * 3 / 4

	data, err := json.Marshal(d)
	for n := maxFindings; err == nil && len(data) > maxBytes && n > 0; n /= 2 {
		seen := *d.Seen
		seen.Endpoints = seen.Endpoints[:min(n, len(seen.Endpoints))]
		seen.MoreEndpoints += len(d.Seen.Endpoints) - len(seen.Endpoints)
		d.Seen = &seen
		d.MoreExcused += max(0, len(d.Excused)-n)
		for _, list := range []*[]api.DeployFinding{&d.Harm, &d.Shared, &d.Excused, &d.Notices} {
			*list = (*list)[:min(n, len(*list))]
		}
		data, err = json.Marshal(d)
	}
	return data, err
}

func deployOf(e api.Event) (d api.Deploy, ok bool) {
	err := json.Unmarshal(e.Data, &d)
	d.ID = cmp.Or(d.ID, e.ID)
	return d, err == nil
}

// recorded is a deploy as the event log has it.
type recorded struct {
	api.Deploy
	// isRollback says that it has closely followed a harmful one, and has no verdict yet. What replaces its
	// processes is then the next try, which must not be compared with the harmful ones.
	isRollback bool
	// earlier has the deploy before it, and those of the hour before that one. The newest is last.
	earlier []api.Deploy
	// unguarded has what the deploys before it have noticed, by the identities of the endpoints.
	unguarded map[string]formerDenials
	// known has the failures for which the deploys before it have failed.
	known []knownHarm
}

// readLatest brings the latest deploy of each service up to date.
func (w *Watcher) readLatest(ctx context.Context) error {
	list, err := w.o.Events.List(ctx, events.Filter{Kind: eventPrefix, After: w.lastEvent})
	for _, e := range list {
		w.lastEvent = e.ID
		d, ok := deployOf(e)
		if !ok {
			continue
		}
		of := w.keyOf(d)
		before := w.latest[of]
		followsHarm := len(before.Harm) > 0 && d.Started.Sub(lastFailure(before.Deploy)) <= longestPause
		earlier, unguarded, known := before.earlier, before.unguarded, before.known
		if before.ID != 0 && before.ID != d.ID {
			earlier = before.withEarlier()
			unguarded = before.unguardedAt(d.Started)
			known = before.knownAt(d.Started)
		}
		w.latest[of] = recorded{d, followsHarm && d.Result == "", earlier, unguarded, known}
	}
	return err
}

// withEarlier returns a deploy after those of the hour before it.
func (r recorded) withEarlier() []api.Deploy {
	isOutdated := func(d api.Deploy) bool { return r.Started.Sub(d.Started) > runsWithin }
	return append(slices.DeleteFunc(slices.Clone(r.earlier), isOutdated), r.Deploy)
}
