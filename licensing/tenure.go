package licensing

import (
	"errors"
	"fmt"
	"time"
)

// The states of a node by its lease.
const (
	// LeaseNone: the node never had a lease, or its state was deleted.
	LeaseNone = "none"
	// LeaseValid: a full member.
	LeaseValid = "valid"
	// LeaseWarning: a full member, and half of the lease's life is gone or its
	// last 24 hours run: no manager has renewed it for long.
	LeaseWarning = "warning"
	// LeaseFallen means that the lease has ended. The node serves at its fallback rate
	// and keeps asking for a new one.
	LeaseFallen = "fallen"
	// LeaseRestored: a full member again, a short time after a fall.
	LeaseRestored = "restored"
)

// Clocks is one reading of a machine's clocks. The wall clock can be set, so it is
// trusted less than the uptime.
type Clocks struct {
	Wall time.Time `json:"wall"`
	// Boot names this start of the machine; Up is the time since, in
	// nanoseconds, suspended time included. Up compares only under one Boot.
	Boot string        `json:"boot"`
	Up   time.Duration `json:"up_ns"`
}

// Tenure records how much of a lease's life has passed, across restarts of the node.
// It is a value, and its methods return an updated copy.
//
// A lease lasts Expires-Issued from the moment the node accepts it. Only the machine's
// uptime counts against that, even while the agent is stopped. Time that only the wall
// clock shows (the machine was off, or its clock was set) is kept as Doubt until a
// manager's clock confirms it. So setting the wall clock alone neither ends nor
// extends a lease.
type Tenure struct {
	// Lease is the id of the lease that it counts for.
	Lease string `json:"lease"`
	// Run is the time that has passed since the node accepted the lease.
	Run time.Duration `json:"run_ns"`
	// Doubt is time that the wall clock alone says has passed.
	Doubt time.Duration `json:"doubt_ns,omitempty"`
	// High is the wall clock's high-water mark, Seen the last reading.
	High time.Time `json:"high"`
	Seen Clocks    `json:"seen"`
	// Fell is true when the lease before this one had ended.
	Fell bool `json:"fell,omitempty"`
}

// Begin returns the tenure of a lease that is accepted at c.
func Begin(l Lease, c Clocks, fell bool) Tenure {
	return Tenure{Lease: l.ID, High: c.Wall, Seen: c, Fell: fell}
}

// maxGap bounds one stretch of time, so that sums of them cannot overflow.
const maxGap = 10 * 365 * 24 * time.Hour

// At returns the tenure when the clocks show c.
func (t Tenure) At(c Clocks) Tenure {
	proved, claimed := passed(t.Seen, t.High, c)
	t.Run = min(t.Run+proved, maxGap)
	t.Doubt = min(t.Doubt+claimed, maxGap)
	if c.Wall.After(t.High) {
		t.High = c.Wall
	}
	t.Seen = c
	return t
}

// passed returns the time elapsed since the reading seen: the proven part, and the
// excess that only the wall clock claims. high is the wall clock's high-water mark.
func passed(seen Clocks, high time.Time, c Clocks) (proved, claimed time.Duration) {
	if c.Boot == seen.Boot && c.Up >= seen.Up {
		return min(c.Up-seen.Up, maxGap), 0
	}
	gap := min(max(c.Wall.Sub(high), 0), maxGap)
	// The machine has rebooted. At least Up has passed, unless the wall clock shows
	// that this is another machine.
	proved = min(max(c.Up, 0), gap)
	return proved, gap - proved
}

// Confirm checks the tenure against the manager's time from an authenticated response.
// It counts at most Doubt as elapsed, so a manager's clock alone cannot end a lease.
func (t Tenure) Confirm(l Lease, manager time.Time) Tenure {
	if manager.IsZero() || t.Doubt == 0 {
		return t
	}
	if missing := manager.Sub(l.Issued) - t.Run; missing > 0 {
		t.Run += min(missing, t.Doubt)
	}
	t.Doubt = 0
	return t
}

// Standing is the state of a node's lease at one moment, and its effect.
type Standing struct {
	// State is one of the Lease constants.
	State string
	// Left is the lease's remaining life, or 0 once it has ended.
	Left time.Duration
	// Notice rises while a lease that is not renewed runs out: 1 at half of its
	// life, 2 at three quarters, 3 in its last 24 hours, 4 at its end.
	Notice int
	// Next is the time until something of this changes; 0 is never.
	Next time.Duration
	// Limit is the fallback rate that applies, in requests per second; nil is
	// no limit.
	Limit *float64
}

// Member reports whether the node is a full member: gossip, remote
// configuration, no limit.
func (s Standing) Member() bool {
	return s.State != LeaseNone && s.State != LeaseFallen
}

const (
	// lastDay is how long before the end of a lease the last warning begins.
	lastDay = 24 * time.Hour
	// restoredFor is how long a return from a fall is shown, or a tenth of the
	// lease's life if that is less.
	restoredFor = 10 * time.Minute
)

// StandingOf computes the standing of a node with lease l and tenure t at the clock
// reading c. l is nil without a lease. A lease without its tenure counts as ended. No
// standing refuses requests below the fallback rate.
func StandingOf(l *Lease, t Tenure, c Clocks) Standing {
	if l == nil {
		rate := DefaultFallbackRate
		return Standing{State: LeaseNone, Limit: &rate}
	}
	life := l.Life()
	run := t.At(c).Run
	if t.Lease != l.ID || run >= life {
		return Standing{State: LeaseFallen, Notice: 4, Limit: l.FallbackRate}
	}
	left := life - run
	s := Standing{State: LeaseValid, Left: left, Next: left}
	back := min(restoredFor, life/10)
	if t.Fell && run < back {
		s.State = LeaseRestored
		s.Next = min(s.Next, back-run)
	}
	for i, at := range warnings(life) {
		switch {
		case at <= 0: // it never was longer
		case run >= at:
			s.State, s.Notice = LeaseWarning, max(s.Notice, i+1)
		default:
			s.Next = min(s.Next, at-run)
		}
	}
	return s
}

// warnings returns the lease ages at which notices are due.
func warnings(life time.Duration) [3]time.Duration {
	return [3]time.Duration{life / 2, life - life/4, life - lastDay}
}

// firstWarning returns the lease age at which its holder first warns.
func firstWarning(life time.Duration) time.Duration {
	first := life
	for _, at := range warnings(life) {
		if at > 0 {
			first = min(first, at)
		}
	}
	return first
}

// Life returns how long the lease lasts once it is accepted.
func (l Lease) Life() time.Duration { return l.Expires.Sub(l.Issued) }

// Why an offered lease does not replace the one held.
var (
	// ErrOldEpoch: control state was restored since it was given.
	ErrOldEpoch = errors.New("it is from an earlier epoch")
	// ErrShorter means that the new lease ends before the current one, which stays
	// valid.
	ErrShorter = errors.New("it expires sooner than the current lease")
)

// shorterBy is how much sooner an offered lease may end: the clocks of node and
// manager do not run alike, and ends are whole seconds.
const shorterBy = time.Minute

// Supersedes returns nil if a verified offer replaces the node's current lease, and
// the reason otherwise. epoch is the newest that the node knows. A current lease stays
// valid in later epochs. An offer from an earlier epoch is refused, because its
// manager is out of date.
func (l Lease) Supersedes(held Standing, epoch uint64) error {
	if l.Epoch < epoch {
		return fmt.Errorf("the lease was rejected: %w: %d, and the cluster is at %d", ErrOldEpoch, l.Epoch, epoch)
	}
	if held.Member() && l.Life() < held.Left-min(shorterBy, held.Left/10) {
		return fmt.Errorf("the lease was rejected: %w, which has %v left and stays valid", ErrShorter, held.Left.Round(time.Second))
	}
	return nil
}

// LeaseState returns a lease's state by the issuer's clock, for listings. Only the
// node's own report is exact. A zero end means no lease.
func LeaseState(issued, expires, now time.Time) string {
	switch {
	case expires.IsZero():
		return LeaseNone
	case !now.Before(expires):
		return LeaseFallen
	case now.Sub(issued) >= firstWarning(expires.Sub(issued)):
		return LeaseWarning
	}
	return LeaseValid
}
