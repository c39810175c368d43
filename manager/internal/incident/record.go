package incident

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// maxSaved bounds the trackers in a record. After a restart, the other endpoints of an incident
// show through their group's tracker.
const maxSaved = 10

// A record is an incident as the data of an event. Its other fields let a manager that starts
// continue the incident.
type record struct {
	api.Incident
	// Group labels its alert. It stays the same when the incident spreads to other groups.
	Group   binnacle.Group `json:"group,omitempty"`
	Wording wording        `json:"wording,omitzero"`
	Size    size           `json:"size,omitzero"`
	// Counted is the time up to which Requests is counted.
	Counted  time.Time      `json:"counted,omitzero"`
	Trackers []savedTracker `json:"trackers,omitempty"`
}

// A size says how much an incident affects.
type size struct {
	Endpoints int     `json:"endpoints,omitempty"`
	Share     float64 `json:"share,omitempty"`
}

// exceeds reports whether s is larger than o by more than chance would make it.
func (s size) exceeds(o size) bool {
	return s.Endpoints > o.Endpoints || s.Share > o.Share+0.15 || s.Share >= 0.995 && o.Share < 0.995
}

type savedTracker struct {
	Subject subject `json:"subject"`
	tracker
}

// save copies the trackers of a cluster: those of its groups, and of its worst other subjects.
func (d *detector) save(c cluster) (saved []savedTracker) {
	groups := distinct(c, func(f finding) []subject { return []subject{f.subject.group()} })
	others := distinct(c, func(f finding) []subject { return []subject{f.subject} })
	others = slices.DeleteFunc(others, subject.isGroup)
	for _, s := range slices.Concat(groups[:min(len(groups), maxSaved)], others[:min(len(others), maxSaved)]) {
		if t := d.trackers[s]; t != nil {
			saved = append(saved, savedTracker{s, *t})
		}
	}
	return saved
}

// resume continues an incident of the traffic that the event log has as open.
func (w *Watcher) resume(r record, now time.Time) {
	in := newIncident(r)
	in.worded, in.until, in.Counted = now, now, latest(r.Counted, r.Since.Truncate(exportInterval))
	for _, saved := range r.Trackers {
		t := saved.tracker
		if _, on := t.alarm(saved.Subject); !on {
			continue // it may be days old, and the past hour is the better guide
		}
		t.reported, t.Latency.lastBad = now, now
		for c := range t.Failures {
			if t.Failures[c].on() {
				t.Failures[c].lastBad = now
			} else {
				t.Failures[c].Onset = time.Time{}
			}
		}
		w.detector.trackers[saved.Subject], in.members[saved.Subject] = &t, true
	}
	w.incidents = append(w.incidents, in)
}

// end sets the end of an incident, and puts its sentence into the past.
func (r *record) end(at time.Time) {
	r.Until = latest(at.UTC(), r.Since.Add(time.Second))
	r.Trackers = nil
	if r.Wording == (wording{}) {
		return
	}
	pinLinks(&r.Incident)
	r.Summary = r.Wording.phrases(&r.Incident)
}
