package agent

import (
	"context"
	"crypto/ed25519"
	"errors"
	"io/fs"
	"log/slog"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/licensing"
)

// VerifyLease checks a lease for one node. It must behave like licensing.VerifyLease.
type VerifyLease func(token string, clusterKey ed25519.PublicKey, cluster binnacle.ClusterID, id binnacle.NodeID, keyFingerprint string) (licensing.Lease, error)

// leaseHolder holds the newest verified lease, counts its remaining time, and notifies
// the agent when its standing changes. licensing.StandingOf decides the standing. It
// is safe for concurrent use.
type leaseHolder struct {
	state  *stateDir
	verify VerifyLease
	clocks func() licensing.Clocks
	log    *slog.Logger
	falls  *metrics.Counter
	// changed is called without locks held when the standing changes.
	changed func()
	kick    chan struct{} // wakes run: a lease was accepted

	mu     sync.Mutex // guards what follows
	token  string
	lease  *licensing.Lease
	tenure licensing.Tenure
	known  licensing.Standing // as of the last notification
	since  time.Time          // of known.State
	fail   string             // why the last lease was refused
}

// savedLease is the lease file. A lease is worthless without the record of its used
// time.
type savedLease struct {
	Token  string           `json:"token"`
	Tenure licensing.Tenure `json:"tenure"`
}

// leaseSaveInterval is how often the used time of a lease is synced to disk. A crash
// loses at most that much of the count.
const leaseSaveInterval = time.Minute

func newLeaseHolder(state *stateDir, verify VerifyLease, set *metrics.Set, log *slog.Logger) *leaseHolder {
	l := &leaseHolder{
		state: state, verify: verify, clocks: machineClocks(), log: log, changed: func() {},
		falls: set.GetOrCreateCounter("binnacle_agent_lease_falls_total"),
		kick:  make(chan struct{}, 1),
		since: time.Now(),
	}
	l.known = l.standing()
	set.GetOrCreateGauge("binnacle_agent_lease_left_seconds", func() float64 { return l.standing().Left.Seconds() })
	for _, state := range []string{licensing.LeaseNone, licensing.LeaseValid, licensing.LeaseWarning, licensing.LeaseFallen, licensing.LeaseRestored} {
		set.GetOrCreateGauge(`binnacle_agent_lease_state{state="`+state+`"}`, func() float64 {
			if l.standing().State == state {
				return 1
			}
			return 0
		})
	}
	return l
}

// standing returns what the lease currently allows.
func (l *leaseHolder) standing() licensing.Standing {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.standingLocked()
}

func (l *leaseHolder) standingLocked() licensing.Standing {
	return licensing.StandingOf(l.lease, l.tenure, l.clocks())
}

// member reports whether the node is a full member: it gossips and takes
// configurations and orders.
func (l *leaseHolder) member() bool { return l.standing().Member() }

// limit returns the worker's fallback rate, or nil if it is unlimited.
func (l *leaseHolder) limit() *float64 { return l.standing().Limit }

// load restores the stored lease. If the file is unusable, the fallback rate applies
// until a poll brings a lease.
func (l *leaseHolder) load(id *identity) {
	var s savedLease
	if err := l.state.loadJSON(fileLease, &s); err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			l.log.Warn("could not read the stored lease; the next poll will fetch a new one", "err", err)
		}
		return
	}
	lease, err := l.check(s.Token, id)
	l.mu.Lock()
	if err != nil {
		l.fail = err.Error()
		l.log.Warn("the stored lease is not valid for this node; the next poll will fetch a new one", "err", err)
	} else {
		l.token, l.lease, l.tenure = s.Token, &lease, s.Tenure
		l.countLocked()
		l.saveLocked()
	}
	l.mu.Unlock()
	l.notifyChange()
}

// check also accepts former cluster keys, because a lease outlasts a rotation. Leases come only
// from managers that have proved the present key.
func (l *leaseHolder) check(token string, id *identity) (lease licensing.Lease, err error) {
	err = verifyWithAny(id.allKeys(), func(key ed25519.PublicKey) (err error) {
		lease, err = l.verify(token, key, id.Cluster, id.NodeID, id.keyFingerprint())
		return err
	})
	return lease, err
}

// offer considers the lease of a manager's answer, which may be empty. epoch is the
// newest that the node knows. date is the manager's clock, which corrects the used
// time of the lease held.
func (l *leaseHolder) offer(token string, id *identity, epoch uint64, date time.Time) {
	l.mu.Lock()
	l.acceptLocked(token, id, epoch)
	if token == "" && l.lease != nil {
		before := l.tenure.Doubt
		l.countLocked()
		l.tenure = l.tenure.Confirm(*l.lease, date)
		if before > 0 {
			l.log.Info("corrected the elapsed lease time from the manager's clock", "claimed", before, "gone", l.tenure.Run)
			l.saveLocked()
		}
	}
	l.mu.Unlock()
	l.notifyChange()
}

func (l *leaseHolder) acceptLocked(token string, id *identity, epoch uint64) {
	if token == "" {
		return
	}
	lease, err := l.check(token, id)
	if err == nil && l.lease != nil && l.lease.ID == lease.ID && l.standingLocked().Member() {
		return // already held
	}
	held := l.standingLocked()
	if err == nil {
		err = lease.Supersedes(held, epoch)
	}
	if err != nil {
		if l.fail != err.Error() {
			l.log.Warn("rejected a lease from the manager; keeping the current one", "err", err)
		}
		l.fail = err.Error()
		return
	}
	l.fail = ""
	l.token, l.lease = token, &lease
	l.tenure = licensing.Begin(lease, l.clocks(), held.State == licensing.LeaseFallen)
	l.saveLocked()
	signal(l.kick)
}

// drop deletes the lease of an earlier enrollment.
func (l *leaseHolder) drop() {
	l.mu.Lock()
	l.token, l.lease, l.tenure, l.fail = "", nil, licensing.Tenure{}, ""
	if err := l.state.remove(fileLease); err != nil {
		l.log.Warn("could not remove an old lease", "err", err)
	}
	l.mu.Unlock()
	l.notifyChange()
}

// countLocked brings the tenure up to now.
func (l *leaseHolder) countLocked() {
	if l.lease != nil {
		l.tenure = l.tenure.At(l.clocks())
	}
}

func (l *leaseHolder) saveLocked() {
	if l.lease == nil {
		return
	}
	if err := l.state.saveJSON(fileLease, savedLease{l.token, l.tenure}); err != nil {
		l.log.Error("could not save the lease; if this machine crashes, the node will be limited to its fallback rate until it reaches a manager", "err", err)
	}
}

// run counts the lease's time until ctx ends, and wakes when its standing changes.
func (l *leaseHolder) run(ctx context.Context) {
	saved := time.Now()
	for {
		wait := leaseSaveInterval
		if next := l.standing().Next; next > 0 {
			wait = min(wait, next)
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-l.kick:
		case <-ctx.Done():
		}
		timer.Stop()
		l.notifyChange()
		if time.Since(saved) >= leaseSaveInterval || ctx.Err() != nil {
			l.mu.Lock()
			l.countLocked()
			l.saveLocked()
			l.mu.Unlock()
			saved = time.Now()
		}
		if ctx.Err() != nil {
			return
		}
	}
}

// notifyChange logs a change of standing once and calls changed.
func (l *leaseHolder) notifyChange() {
	l.mu.Lock()
	was, now := l.known, l.standingLocked()
	l.known = now
	if was.State != now.State {
		l.since = time.Now()
	}
	end := time.Time{}
	if l.lease != nil {
		end = l.lease.Expires
	}
	l.mu.Unlock()
	if was.State == now.State && was.Notice == now.Notice && sameRate(was.Limit, now.Limit) {
		return
	}
	switch {
	case now.State == licensing.LeaseFallen && was.Member():
		l.falls.Inc()
		l.log.Error("the lease has expired: until a manager renews it, the node is limited to its fallback rate, without gossip or remote configuration", "expires", end, "fallback_rate", rateText(now.Limit))
	case now.State == licensing.LeaseFallen:
		l.log.Warn("there is no valid lease: the node is limited to its fallback rate until a manager grants one", "expires", end, "fallback_rate", rateText(now.Limit))
	case now.State == licensing.LeaseRestored && !was.Member():
		l.log.Info("received a new lease; the node is a full member again", "expires", end)
	case now.State == licensing.LeaseWarning && now.Notice > was.Notice:
		l.log.Warn("the lease expires soon and no manager has renewed it", "left", now.Left.Round(time.Second), "expires", end)
	}
	l.changed()
}

func sameRate(a, b *float64) bool {
	return a == b || a != nil && b != nil && *a == *b
}

// expires returns the end of the lease for a poll, or the zero time if no valid lease
// is held.
func (l *leaseHolder) expires() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lease == nil || !l.standingLocked().Member() {
		return time.Time{}
	}
	return l.lease.Expires
}

// epoch returns the epoch of the current plan, or 0.
func (a *Agent) epoch() uint64 {
	if p := a.plan.Load(); p != nil {
		return p.Epoch
	}
	return 0
}

// leaseChanged wakes the parts that depend on the lease.
func (a *Agent) leaseChanged() {
	a.supervisor.wakeUp() // the limit, and the status for the manager
	a.gossip.wakeUp()
}

// note describes the lease for the status command.
func (l *leaseHolder) note() LeaseNote {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.standingLocked()
	n := LeaseNote{State: s.State, Left: s.Left.Seconds(), Limit: s.Limit, Since: l.since, Refused: l.fail}
	if l.lease != nil {
		n.LeaseInfo = &api.LeaseInfo{Issued: l.lease.Issued, Expires: l.lease.Expires}
		n.Plan, n.Features = l.lease.Plan, l.lease.Features
	}
	n.Note = describeStanding(s)
	return n
}
