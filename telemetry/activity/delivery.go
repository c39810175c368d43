package activity

import (
	"math"
	"time"

	"github.com/binnacle-project/binnacle"
)

// A delivery follows how far the exports of a gateway have arrived. After an outage, a node sends
// its new exports at once, and those of its spool in between, oldest first. That leaves a gap
// for a while:
//
//	exports  x x x x x x x . . . . . . . x x
//	                     ^ reached       ^ until
//
// All times are in Unix ns. The mutex of the tables guards it.
type delivery struct {
	group   binnacle.Group
	managed bool
	newest  int64 // the time of the newest export
	limit   int64 // see sender.limit
	heard   int64 // when an export last arrived
	late    int64 // when one last arrived late

	// counted is the time of a node's last export if that had requests, and nextDue is when the next
	// one is late. Otherwise both are 0.
	counted, nextDue int64

	reached, until int64 // until is 0 without a gap
	progress       int64 // when a gap last began or shrank
}

const (
	second = int64(time.Second)
	// backlogPause is the longest usual pause between two exports of a spool.
	backlogPause = 3 * second
	// backlogPatience is how long a gap waits for a spool that sends nothing. The spool may be
	// lost, and unmanaged senders have none.
	backlogPatience = 60 * second
)

// deliver notes an export of time t.
func (in *ingest) deliver(o binnacle.Origin, t, limit int64) {
	d := in.deliveries[o.Node]
	if d == nil {
		d = &delivery{newest: t}
		in.deliveries[o.Node] = d
	}
	switch {
	case t-d.newest > max(limit, d.limit):
		d.reached, d.until, d.progress = d.newest, t, in.wall
	case d.inGap(t) && t > d.reached:
		d.reached, d.progress = t, in.wall
	}
	if t >= d.newest {
		d.newest, d.limit, d.group, d.managed = t, limit, o.Group, o.Managed
	}
	d.heard = in.wall
	if in.wall-t > limit {
		d.late = in.wall
	}
}

// inGap reports whether t lies before the end of a gap. d may be nil.
func (d *delivery) inGap(t int64) bool { return d != nil && d.until != 0 && t <= d.until-second }

// catchingUp reports whether an export of time t belongs to a backlog, even if it is recent.
func (d *delivery) catchingUp(t, now int64) bool {
	return d != nil && (d.until != 0 && t < d.until+second || now-d.late < backlogPause && now-t > refreshSeconds*second)
}

// position returns the time up to which all exports have arrived.
func (d *delivery) position() int64 {
	if d.until != 0 {
		return d.reached
	}
	return d.newest
}

// arriving reports whether late exports are under way.
func (d *delivery) arriving(now int64) bool {
	return d.until != 0 || now-d.newest > d.limit && now-d.heard <= d.limit
}

// overdue reports whether a gateway is silent, and will probably deliver that time later.
func (t *tables) overdue(id binnacle.NodeID, d *delivery, now int64) bool {
	started := t.started.UnixNano()
	switch {
	case now-d.heard <= d.limit || now-max(d.heard, started) > maxLimit:
		return false
	case !d.managed: // nothing else shows whether it runs
		return now-started < d.limit && t.restored-d.heard < d.limit
	}
	return t.o.Expected == nil || t.o.Expected(id)
}

// closeGaps ends the gaps that are filled, or whose exports will not come.
func (t *tables) closeGaps(now int64) {
	for _, d := range t.deliveries {
		filled := d.until-d.reached <= d.limit || !d.managed
		if idle := now - d.progress; d.until != 0 && (idle > backlogPatience || filled && idle > backlogPause) {
			d.until, d.progress = 0, now
		}
	}
}

func (t *tables) gapsOpen() bool {
	for _, d := range t.deliveries {
		if d.until != 0 {
			return true
		}
	}
	return false
}

// IncompleteSince returns the time from which the counts of a group lack telemetry that is still
// to come, or the zero time if they are whole. An empty group stands for all.
func (a *Aggregator) IncompleteSince(g binnacle.Group) time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	since := a.incompleteLocked(g, a.in.now().UnixNano())
	if since == math.MaxInt64 {
		return time.Time{}
	}
	return time.Unix(0, since)
}

// OverdueSince returns the time from which the counts of a group lack the next export of a busy node,
// or the zero time. It tells of a silent node as soon as recent ranges stop waiting for it, while
// IncompleteSince waits for three intervals. An empty group stands for all.
func (a *Aggregator) OverdueSince(g binnacle.Group) (since time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.now().UnixNano()
	for id, d := range a.deliveries {
		isOverdue := now >= d.nextDue && now < d.nextDue+d.limit
		if !isOverdue || (g != "" && g != d.group) {
			continue
		}
		mayServe := a.o.Expected == nil || a.o.Expected(id)
		if mayServe && (since.IsZero() || d.counted < since.UnixNano()) {
			since = time.Unix(0, d.counted)
		}
	}
	return since
}

func (a *Aggregator) incompleteLocked(g binnacle.Group, now int64) int64 {
	since := int64(math.MaxInt64)
	for id, d := range a.deliveries {
		if (g == "" || g == d.group) && (d.arriving(now) || a.overdue(id, d, now)) {
			since = min(since, d.position())
		}
	}
	if a.in.writer == nil {
		return since
	}
	for group, t := range a.in.writer.heldSince {
		if g == "" || g == group {
			since = min(since, t*1e6)
		}
	}
	return since
}

// CountedSince returns the time from which the roll-ups count by reason.
func (a *Aggregator) CountedSince() time.Time { return time.Unix(0, a.countedSince) }
