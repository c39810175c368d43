package peering

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/Masterminds/semver/v3"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

const (
	renewEvery = state.LeadFor / 4
	// rankDelay is how much longer a candidate waits for each one that is better.
	rankDelay = time.Second
	// maxClockOffset and gateHistory are what gates need of a leader: bakes are stored
	// as times, and are judged by the leader's own telemetry.
	maxClockOffset = 2 * time.Second
	gateHistory    = 15 * time.Minute
	// yieldAfter is how long a better leader must be there before it gets the lead.
	yieldAfter = 5 * time.Second
	// drainFor is how long changes under way may delay a handover.
	drainFor = time.Second
)

// election is this manager's part in choosing the leader. It also passes changes on to the leader
// (forward.go).
type election struct {
	*roster
	changes atomic.Int64 // that this manager is serving as the leader

	mu    sync.Mutex // guards what follows; held while the lead is taken, renewed or given up
	begun bool       // there has been another manager in this run
	seen  state.Lead
	since time.Time // when seen was first read
	read  time.Time // when the lead was last read with a quorum
	best  time.Time // when this manager, as the leader, last had no better one
}

// beginElections turns a single manager into the leader of a group, without a gap.
func (e *election) beginElections(ctx context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.begun {
		return nil
	}
	lead, err := e.store.ReadLead(ctx)
	if err == nil {
		err = e.store.TakeLead(ctx, e.id.ID, lead)
	}
	e.begun, e.best = err == nil, time.Now()
	return err
}

// elect renews this manager's lead, or takes the lead when its turn has come.
func (e *election) elect(ctx context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.begun || !e.store.HasQuorum() {
		return nil
	}
	lead, err := e.store.ReadLead(ctx)
	if err != nil {
		return err
	}
	if time.Since(e.read) > state.LeadFor {
		e.local.Load().Rejoined()
	}
	e.read = time.Now()
	if lead != e.seen || e.since.IsZero() {
		e.seen, e.since = lead, time.Now()
	}
	ranking := candidates(e.view())
	rank := slices.IndexFunc(ranking, func(v view) bool { return v.ID == e.id.ID })
	if e.store.Holds(lead) {
		return e.keepLead(ctx, ranking, rank)
	}
	e.store.Fence()
	if rank < 0 || time.Since(e.since) < patience(lead.ID, e.id.ID, rank) {
		return nil
	}
	if err := e.store.TakeLead(ctx, e.id.ID, lead); errors.Is(err, state.ErrConflict) {
		return nil // another was faster
	} else if err != nil {
		return err
	}
	e.best = time.Now()
	e.log.Info("this manager leads the group")
	e.local.Load().Record(ctx, api.Event{Kind: events.ManagerElected, Actor: "manager", Message: "manager " + e.Self().Name + " leads the group"})
	return nil
}

// leadUrgently takes the lead for one LeadFor if full disks keep all managers from leading, so
// that an urgent change has a leader. The lead then runs out, because its renewal is not urgent.
func (e *election) leadUrgently(ctx context.Context) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.begun || e.store.Leads() || !lastResort(e.view(), e.id.ID) {
		return
	}
	lead, err := e.store.ReadLead(ctx)
	switch {
	case err != nil:
	case e.store.Holds(lead):
		err = e.store.RenewLead(ctx)
	case lead == e.seen && time.Since(e.since) >= patience(lead.ID, e.id.ID, 0):
		err = e.store.TakeLead(ctx, e.id.ID, lead)
	}
	if err != nil {
		e.log.Debug("could not take the lead for an urgent change", "err", err) // the caller tries again
	}
}

// lastResort reports whether no manager can lead, and self could but for its disk.
func lastResort(all []view, self string) bool {
	return len(candidates(all)) == 0 && slices.ContainsFunc(all, func(v view) bool {
		v.beat.DiskFull = false
		return v.ID == self && v.ineligible() == ""
	})
}

// patience is how long the candidate self waits for a sign of the leader.
func patience(leader, self string, rank int) time.Duration {
	switch wait := time.Duration(rank) * rankDelay; leader {
	case self: // it was named as the successor, or it has restarted
		return 0
	case "":
		return wait
	default:
		return wait + state.LeadFor
	}
}

// keepLead renews the lead or hands it to a better candidate. A leader with a full
// disk can do neither, and its lead runs out.
func (e *election) keepLead(ctx context.Context, ranking []view, rank int) error {
	if rank <= 0 || worseThan(ranking[rank], ranking[0]) == "" {
		e.best = time.Now()
	} else if time.Since(e.best) > yieldAfter {
		e.log.Info("transferring leadership", "to", ranking[0].Name, "because", "this manager "+worseThan(ranking[rank], ranking[0]))
		return e.handOver(ctx, ranking[0].ID, 0)
	}
	if time.Since(e.since) < renewEvery-HeartbeatEvery && e.store.Leads() {
		return nil
	}
	if err := e.store.RenewLead(ctx); err != nil {
		return err
	}
	e.noteLed()
	return nil
}

// handOver lets the changes under way end, except the caller's own, and resigns.
func (e *election) handOver(ctx context.Context, successor string, own int64) error {
	e.yielding.Store(true)
	defer e.yielding.Store(false)
	drain, cancel := context.WithTimeout(ctx, drainFor)
	defer cancel()
	for e.changes.Load() > own && drain.Err() == nil {
		_ = sleep.For(drain, 10*time.Millisecond)
	}
	return e.store.Resign(ctx, successor)
}

// MoveLead implements Group.MoveLead.
func (e *election) MoveLead(ctx context.Context, name string) error {
	to, ok := e.member(name)
	if to.ID == e.id.ID || name == e.Self().Name {
		return nil
	} else if !ok {
		return e.errUnknown(name)
	}
	e.hear(ctx, to.Peer)
	all := e.view()
	for _, v := range all {
		if v.ID != to.ID {
			continue
		}
		why := v.ineligible()
		if why == "" {
			why = worseThan(v, candidates(all)[0])
		}
		if why != "" {
			return httpkit.Fail(http.StatusConflict, "manager %s cannot lead now: it %s", to.Name, why)
		}
	}
	e.mu.Lock()
	err := e.handOver(ctx, to.ID, 1)
	e.mu.Unlock()
	if err == nil {
		_, err = e.awaitLeader(ctx)
	}
	return err
}

// Resign implements Group.Resign.
func (e *election) Resign(ctx context.Context) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.begun {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_ = e.store.Resign(ctx, "") // if it fails, the lead runs out
	}
}

// candidates returns the managers that can lead, the best first.
func candidates(all []view) []view {
	all = slices.DeleteFunc(slices.Clone(all), func(v view) bool { return v.ineligible() != "" })
	slices.SortStableFunc(all, func(a, b view) int {
		if worseThan(b, a) != "" {
			return -1
		} else if worseThan(a, b) != "" {
			return 1
		}
		return 0
	})
	return all
}

// ineligible says why a manager cannot lead at all, or is empty.
func (v view) ineligible() string {
	switch {
	case !v.answers:
		return "is not responding"
	case !v.voter:
		return "is a non-voting copy, and gets a vote when the number of managers is odd"
	case !v.beat.Ready:
		return "is starting or stopping"
	case !v.beat.Quorum:
		return "has no quorum"
	case v.beat.DiskFull:
		return "has a full disk"
	}
	return ""
}

// worseThan says why a is a worse leader than b, or is empty. The oldest version
// leads, so that nothing is stored that another manager cannot read.
func worseThan(a, b view) string {
	switch newer := compareVersions(a.beat.Version, b.beat.Version); {
	case newer > 0:
		return "has a newer version than " + b.Name
	case newer < 0:
	case a.clockIsOff() != b.clockIsOff():
		if a.clockIsOff() {
			return "has a skewed clock"
		}
	case a.lacksHistory() && !b.lacksHistory():
		return "lacks telemetry of the last 15 minutes, which gates need"
	}
	return ""
}

func (v view) clockIsOff() bool { return v.clock.Abs() > maxClockOffset }

func (v view) lacksHistory() bool {
	recent := func(hole api.TimeRange) bool { return v.beat.Now.Sub(hole.To) < gateHistory }
	return v.beat.History.CatchingUp || slices.ContainsFunc(v.beat.History.Holes, recent)
}

// compareVersions takes versions that it cannot read for equal.
func compareVersions(a, b string) int {
	x, errA := semver.NewVersion(a)
	y, errB := semver.NewVersion(b)
	if errA != nil || errB != nil {
		return 0
	}
	return x.Compare(y)
}
