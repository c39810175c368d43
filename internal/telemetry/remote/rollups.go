package remote

import (
	"crypto/rand"
	"math"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
)

const (
	// termLabel tells apart the roll-ups of successive leaders.
	termLabel = "rollup_term"
	// sentUntil is a gauge at the engine: the time of the newest roll-ups there.
	sentUntil = "binnacle_rollups_sent_timestamp_seconds"
	// heldFor is how long a follower keeps roll-ups that it may yet have to send.
	// It outlasts an election and settleFor.
	heldFor = 30 * time.Second
	// settleFor is how long a new leader lets the last requests of the old one
	// arrive and become visible.
	settleFor = 4 * time.Second
	// askFor is how long a new leader asks, at each tick, where the engine's roll-ups end.
	// What has killed the old leader may also have slowed the engine.
	askFor = 20 * time.Second
)

// RollupOptions configure Rollups.
type RollupOptions struct {
	Writer Writer
	// Leads reports whether this manager leads its group; nil means yes.
	Leads func() bool
	// Alone reports whether the group has no other manager. With nil, the manager
	// is alone if Leads is nil.
	Alone func() bool
	// SentUntil is Metrics.RollupsSentUntil.
	SentUntil func() (time.Time, bool)
}

// Rollups is an activity.Rollups that also sends to an engine, once for a group.
// Append is for one goroutine at a time.
//
// All managers of a group compute the same increases, but on counts of their own.
// In one series a change of leader would look like a reset or a burst. So each
// term of a leader writes its own series, which count from zero, and the sum over
// terms is right. A term begins where the engine's roll-ups end, which closes the
// gap of the election.
type Rollups struct {
	o       RollupOptions
	term    *term     // nil while this manager does not send
	elected time.Time // zero while it does not lead
	held    []tick    // oldest first
	newest  int64     // the time of the newest sample, Unix ms
}

// term is a time in which this manager sends.
type term struct {
	id    string
	after time.Time // ticks up to here were another manager's to send
}

// tick is the samples of one Append; at is the time of the newest.
type tick struct {
	at      time.Time
	samples []activity.RollupSample
}

// rollup is the state of one series. It lives in the series' handle, and so is
// forgotten with it.
type rollup struct {
	series *activity.RollupSeries
	last   *histogram.Histogram // the newest value that is no longer held
	lastT  int64

	term   *term // for which labels and base were set
	labels labels.Labels
	base   *histogram.FloatHistogram // the value when the term began
}

// NewRollups returns roll-ups that are sent while this manager leads.
func NewRollups(o RollupOptions) *Rollups {
	if o.Alone == nil {
		alone := o.Leads == nil
		o.Alone = func() bool { return alone }
	}
	if o.Leads == nil {
		o.Leads = func() bool { return true }
	}
	return &Rollups{o: o}
}

// IsShared reports whether another manager can continue the roll-ups at the engine.
func (r *Rollups) IsShared() bool { return !r.o.Alone() }

func rollupOf(s *activity.RollupSeries) *rollup {
	if s.Handle == nil {
		s.Handle = &rollup{series: s}
	}
	return s.Handle.(*rollup)
}

// Append implements activity.Rollups. It keeps samples.
func (r *Rollups) Append(samples []activity.RollupSample) error {
	for _, s := range samples {
		r.newest = max(r.newest, s.T) // Late samples alone must not date a tick back.
	}
	r.held = append(r.held, tick{time.UnixMilli(r.newest), samples})
	r.followLead(time.Now())
	if r.term != nil {
		r.skip(r.term.after)
		for _, t := range r.held {
			r.send(t)
		}
		r.held = nil
	}
	return nil
}

// followLead begins and ends terms.
func (r *Rollups) followLead(now time.Time) {
	alone := r.o.Alone()
	switch {
	case !alone && !r.o.Leads():
		r.term, r.elected = nil, time.Time{}
		r.skip(now.Add(-heldFor))
	case r.term != nil:
	case alone && len(r.held) == 1: // it has not followed anybody
		r.term = newTerm(time.Time{})
	case r.elected.IsZero():
		r.elected = now
	case now.Sub(r.elected) >= settleFor:
		until, known := r.o.SentUntil()
		if !known && now.Sub(r.elected) < askFor {
			return
		}
		if !known || r.elected.Sub(until) > heldFor {
			// The old leader may have the rest in its queue. Better a gap than twice.
			until = r.elected.Add(-time.Second)
		}
		r.term = newTerm(until)
	}
}

func newTerm(after time.Time) *term { return &term{strings.ToLower(rand.Text()[:8]), after} }

// skip leaves the held ticks up to a time to another manager.
func (r *Rollups) skip(until time.Time) {
	for len(r.held) > 0 && r.held[0].at.Unix() <= until.Unix() {
		for _, s := range r.held[0].samples {
			rollupOf(s.Series).remember(s)
		}
		r.held[0], r.held = tick{}, r.held[1:]
	}
}

func (u *rollup) remember(s activity.RollupSample) {
	// A series that has ended begins again with its old value, so none is needed.
	u.last, u.lastT = s.Histogram, s.T
}

func (r *Rollups) send(t tick) {
	b := r.o.Writer.batch()
	stale := &histogram.FloatHistogram{Sum: math.Float64frombits(value.StaleNaN)}
	for _, s := range t.samples {
		u := rollupOf(s.Series)
		switch {
		case s.Histogram != nil:
			if u.term != r.term {
				u.enter(r.term, s.Histogram, b)
			}
			h := s.Histogram.ToFloat(&b.scratch)
			_, _, _, _ = h.Sub(u.base) // fails only for custom buckets
			u.write(&b.rest, s.T, h)
		case u.term == r.term:
			u.write(&b.rest, s.T, stale)
		}
		u.remember(s)
	}
	b.rest.float(r.term.label(labels.FromStrings(model.MetricNameLabel, sentUntil)), t.at.UnixMilli(), float64(t.at.Unix()), nil)
	b.Commit()
}

func (u *rollup) write(e *encoder, t int64, h *histogram.FloatHistogram) {
	switch {
	case !u.series.Counter:
		e.histogram(u.labels, t, h, nil)
	case value.IsStaleNaN(h.Sum):
		e.float(u.labels, t, h.Sum, nil)
	default:
		e.float(u.labels, t, h.Count, nil)
	}
}

// enter begins the series of a term, whose first sample is first.
func (u *rollup) enter(t *term, first *histogram.Histogram, b *batch) {
	u.term = t
	u.labels = t.label(u.series.Labels)
	if u.last == nil {
		u.base = first.ToFloat(nil)
		return
	}
	u.base = u.last.ToFloat(nil)
	u.write(&b.zeros, u.lastT, &histogram.FloatHistogram{Schema: first.Schema})
}

func (t *term) label(ls labels.Labels) labels.Labels {
	return labels.NewBuilder(ls).Set(termLabel, t.id).Labels()
}
