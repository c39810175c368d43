package detector

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// Options configure a Detector. Only Log is required.
type Options struct {
	// Dir keeps what is usual over a restart.
	Dir string
	// Secret keys the digests that stand for consumers.
	Secret []byte
	// Traffic has the history of what is usual.
	Traffic tally.Metrics
	// Revoked reports whether an API key of a consumer, or any for "", was revoked since some time.
	Revoked func(g binnacle.Group, name string, since time.Time) bool
	// Endpoints lists the endpoints of a revision.
	Endpoints func(context.Context, binnacle.Group, binnacle.Revision) ([]api.Endpoint, error)
	// Marks returns those of vital endpoints. It may be nil.
	Marks func() importance.Table
	Log   *slog.Logger
}

// A Detector learns what is usual, and finds harm. It has no clock. One goroutine may call Tick, and
// any may call the other methods.
type Detector struct {
	o Options

	mu    sync.Mutex // guards judge; no option is called while it is held
	judge *judge
}

// Open reads what was usual when the manager stopped.
func Open(now time.Time, o Options) (*Detector, error) {
	d := &Detector{o: o, judge: newJudge(o.Secret)}
	if err := d.load(now); err != nil {
		return nil, err
	}
	return d, nil
}

// Saved returns the time of the file that Open has read, or zero.
func (d *Detector) Saved() time.Time { return d.judge.saved }

// Observe takes what an export has added to the count. It keeps no reference to x.
func (d *Detector) Observe(x *tally.Export, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.judge.observe(x, now)
}

// ObserveUsage takes a report that tells the consumers of a node's next export. It keeps r.
func (d *Detector) ObserveUsage(from binnacle.Origin, r *usage.Report, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.judge.observeUsage(from, r, now)
}

// Tick returns a finding for each cause that lasts or has just ended, also if it returns an error of the store.
// isWhole reports whether the manager has all telemetry of a group, and isExpected whether its gateways should report.
func (d *Detector) Tick(ctx context.Context, now time.Time, isWhole, isExpected func(binnacle.Group) bool) (_ []harm.Finding, err error) {
	d.mu.Lock()
	groups := slices.Collect(maps.Values(d.judge.groups))
	d.mu.Unlock()
	whole := map[binnacle.Group]bool{}
	expected := map[binnacle.Group]bool{}
	for _, g := range groups {
		name := g.Subject.Group
		whole[name] = isWhole(name)
		expected[name] = isExpected(name)
		if err == nil { // the others have their turn at the next tick
			err = d.recall(ctx, g, now)
		}
		if err == nil && whole[name] {
			err = d.findLateStart(ctx, g, now)
		}
	}
	var marks importance.Table
	if d.o.Marks != nil {
		marks = d.o.Marks()
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	for name, g := range d.judge.groups {
		g.isExpected = expected[name]
		g.marks = marks
	}
	return d.judge.judge(now, whole), err
}

// Reporting counts the groups with gateways that report.
func (d *Detector) Reporting() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.judge.reporting()
}

// LastRequest returns when a group last had a request, or zero.
func (d *Detector) LastRequest(name binnacle.Group) time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	if g := d.judge.groups[name]; g != nil {
		return g.Last
	}
	return time.Time{}
}

// NameOf returns the name of a consumer that has called one of some groups lately, or "".
func (d *Detector) NameOf(groups []binnacle.Group, digest string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.judge.nameOf(groups, digest)
}

// GroupsWith returns the groups in which a symptom has risen since some time, whether or not that has raised an alarm.
func (d *Detector) GroupsWith(s harm.Symptom, since time.Time) (groups []binnacle.Group) {
	d.mu.Lock()
	defer d.mu.Unlock()
	symptom := d.judge.symptoms[s]
	isRising := func(p *profile) bool {
		t := p.tracker(symptom)
		return t != nil && t.excursion != nil && t.excursion.highest().last.After(since)
	}
	isNew := func(c *cause) bool { return c.symptom == symptom && c.Onset.After(since) }
	for name, g := range d.judge.groups {
		if isRising(g.profile) || slices.ContainsFunc(g.causes, isNew) {
			groups = append(groups, name)
		}
	}
	return groups
}
