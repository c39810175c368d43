package deploys

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
)

// A deploy can rename its service or give it an environment, which package senders recognizes. This file puts the
// earlier processes and deploys under the new name, so that such a deploy is found and judged like any other.

// renames has the oldest first.
type renames []senders.Rename

func named(n api.ServiceName) service { return serviceOf(n.Group, n.Service) }

// successors returns the names that a service has taken since a time, in order.
func (all renames) successors(of service, since time.Time) (names []service) {
	for _, r := range all {
		applies := r.Recognized.After(since) && (of == named(r.From) || of == named(r.Interim))
		if applies && of != named(r.To) {
			of = named(r.To)
			names = append(names, of)
		}
	}
	return names
}

// current returns today's name of the service that had a name at a time.
func (all renames) current(of service, at time.Time) service {
	names := all.successors(of, at)
	if len(names) == 0 {
		return of
	}
	return names[len(names)-1]
}

// byService groups processes by today's names of their services.
func (all renames) byService(runs []tally.Run) map[service][]tally.Run {
	grouped := map[service][]tally.Run{}
	for _, r := range runs {
		// A run has the group of its latest export. That of a former name may have passed on before it.
		of := all.current(serviceOf(r.Group, r.Service), r.Heard)
		grouped[of] = append(grouped[of], r)
	}
	return grouped
}

// groupsOf returns the groups that a service has had.
func (all renames) groupsOf(of service) []binnacle.Group {
	groups := []binnacle.Group{of.group}
	for _, r := range all {
		if all.current(named(r.To), r.Recognized) == of {
			groups = append(groups, r.From.Group, r.Interim.Group, r.To.Group)
		}
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// keyOf returns the service whose latest deploy d is. It stays under its own name if the new name has a later one.
func (w *Watcher) keyOf(d api.Deploy) service {
	own := service{d.Group, d.Service}
	current := w.renames.current(own, d.Detected)
	if w.latest[current].ID > d.ID {
		return own
	}
	return current
}

// moveRenamed moves the latest deploys to the new names of their services.
func (w *Watcher) moveRenamed() {
	for of, d := range w.latest {
		if key := w.keyOf(d.Deploy); key != of && w.latest[key].ID < d.ID {
			w.latest[key] = d
			delete(w.latest, of)
			delete(w.trials, of)
			delete(w.trials, key)
		}
	}
}
