package membership

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/membership/gossip"
)

// Periods are the time limits by which states are decided.
type Periods struct {
	// PollWithin is how long a node may be silent: the longest wait of a poll
	// and a margin for one failed try.
	PollWithin time.Duration
	// BrokenSuspect and BrokenLost apply to a node whose poll broke and which also
	// refuses connections. Without a new poll, it becomes suspect after the first and
	// unreachable after the second.
	BrokenSuspect time.Duration
	BrokenLost    time.Duration
	// BrokenSilent is how long after a broken poll a node becomes unreachable without
	// other evidence. A node that only lost its connection polls again within 16 s.
	BrokenSilent time.Duration
	// GossipLost is how long a node has to poll again after gossip declared it dead and
	// the manager ended its held poll. Then it is unreachable. A live node polls within
	// a second.
	GossipLost time.Duration
	// DownAfter is from unreachable to down.
	DownAfter time.Duration
	// GossipGrace is how long a node may poll without a word of it in gossip,
	// before that is worth a condition: it rejoins within some ten seconds.
	GossipGrace time.Duration
	// HintsWrong is how long gossip is not believed alone about a node that it
	// was wrong about.
	HintsWrong time.Duration
	// FlapCount losses within FlapWindow make a node flapping.
	FlapWindow time.Duration
	FlapCount  int
	// UDPBlockedFor is how long a finding of blocked UDP holds.
	UDPBlockedFor time.Duration
}

// DefaultPeriods returns the limits for nodes that poll with a wait of 30 s.
func DefaultPeriods() Periods {
	return Periods{
		PollWithin:    45 * time.Second,
		BrokenSuspect: time.Second,
		BrokenLost:    5 * time.Second,
		BrokenSilent:  20 * time.Second,
		GossipLost:    3 * time.Second,
		DownAfter:     5 * time.Minute,
		GossipGrace:   time.Minute,
		HintsWrong:    10 * time.Minute,
		FlapWindow:    10 * time.Minute,
		FlapCount:     3,
		UDPBlockedFor: 5 * time.Minute,
	}
}

// Signs are the signs of life of one node, all there is to decide its state
// by. A zero time means never.
type Signs struct {
	// AliveSince is when the node enrolled or came back last.
	AliveSince time.Time
	// LastPoll is the last time that the node proved itself to the manager by
	// enrolling, beginning or ending a poll, or reporting.
	LastPoll time.Time
	// PollBroken is when a held poll broke off and no other was held, cleared by
	// the next.
	PollBroken time.Time
	// Answered is when the node last accepted a connection probe. Refused is when it
	// last refused one after accepting others.
	Answered, Refused time.Time
	// LeftAt is when the node announced its stop. It is cleared when the node returns.
	LeftAt time.Time
	// LeaseEnded is when the node reported the end of its lease. It is cleared when the
	// node reports a new one; polls alone do not clear it.
	LeaseEnded time.Time

	// Resumed is when this manager began to watch; silence before it proves
	// nothing. LostBefore and DownBefore are when a manager before it found the
	// node unreachable and down, zero if it did not.
	Resumed                time.Time
	LostBefore, DownBefore time.Time

	// Gossip is the latest gossip state, if any, and GossipAt when it arrived.
	Gossip   gossip.Kind
	GossipAt time.Time
	// GossipExpected is true where both the node and the manager gossip.
	GossipExpected bool
	// GossipWrong is when a poll last proved gossip wrong about the node's
	// death, and GossipWrongSince when that began.
	GossipWrong, GossipWrongSince time.Time
	// UDPBlocked is when UDP was last found blocked, UDPBlockedSince when first.
	UDPBlocked, UDPBlockedSince time.Time
	// Conflict is when two addresses were last seen to claim the node's id,
	// ConflictCause the sentence about it.
	Conflict      time.Time
	ConflictCause string
	// Copied is when two machines were last seen to poll with the node's identity,
	// CopiedSince when that began, and CopyCause the sentence about it.
	Copied, CopiedSince time.Time
	CopyCause           string

	// DrainingSince is when the node began to drain, zero if it does not.
	DrainingSince time.Time
	// Losses are the last times at which the node was lost, oldest first.
	Losses []time.Time
}

// Verdict is the result of StateOf.
type Verdict struct {
	State api.NodeState
	// Since is the estimated start of the state.
	Since time.Time
	// Cause is a sentence for people.
	Cause string
	// Doubted is true for a suspect whose poll is broken and that something else
	// speaks against, which traffic should avoid. Either alone is too weak for that.
	Doubted bool
	// ServesOn is true if the node left because its lease ended, but is still in
	// contact. A license never takes it out of traffic.
	ServesOn bool
	// Conditions are ordered by kind; never nil.
	Conditions []api.Condition
}

// StateOf decides a node's state at the time now from its signs of life.
//
// Polls decide: a node that polls in time is alive, and only one that does not can be
// down. Gossip is a hint. It makes a node suspect, or unreachable if it declares the
// node dead and no later poll refutes that. A broken poll is a hint too, because
// proxies close idle connections. It counts at once only with a second sign, such as a
// refused connection. A node that announces its stop has left at once. StateOf is a
// pure function.
func StateOf(s Signs, now time.Time, p Periods) Verdict {
	v := lifeOf(s, now, p)
	v.Conditions = conditionsOf(s, v, now, p)
	return v
}

// lifeOf decides a node's verdict, except for its conditions.
func lifeOf(s Signs, now time.Time, p Periods) Verdict {
	if !s.LeftAt.IsZero() {
		return Verdict{State: api.Left, Since: s.LeftAt, Cause: "it announced its shutdown"}
	}
	if !s.LeaseEnded.IsZero() {
		return Verdict{
			State: api.Left, Since: s.LeaseEnded, Cause: "its lease expired",
			ServesOn: s.PollBroken.IsZero() && now.Sub(timerange.Later(s.LastPoll, s.Resumed)) < p.PollWithin,
		}
	}
	if !s.DownBefore.IsZero() && !s.LastPoll.After(s.DownBefore) {
		return Verdict{State: api.Down, Since: s.DownBefore, Cause: causeLostBefore}
	}
	if lost, cause := lostAt(s, now, p); !lost.IsZero() {
		// Time without a manager counts, but each new manager first allows the node the
		// time of one poll.
		if down := timerange.Later(lost.Add(p.DownAfter), s.Resumed.Add(p.PollWithin)); !now.Before(down) {
			return Verdict{State: api.Down, Since: down, Cause: cause}
		}
		return Verdict{State: api.Unreachable, Since: lost, Cause: cause}
	}
	broken := !s.PollBroken.IsZero()
	if broken && refuses(s) && now.Sub(s.PollBroken) >= p.BrokenSuspect {
		return Verdict{State: api.Suspect, Since: s.PollBroken.Add(p.BrokenSuspect), Cause: "its poll was disconnected, and it refuses new connections", Doubted: true}
	}
	if s.Gossip == gossip.Suspect && !hintsWrong(s, now, p) {
		return Verdict{State: api.Suspect, Since: s.GossipAt, Cause: "gossip: it did not respond to probes", Doubted: broken}
	}
	if calledDead(s, now, p) {
		return Verdict{State: api.Suspect, Since: s.GossipAt, Cause: "gossip: no member can reach it", Doubted: broken}
	}
	return Verdict{State: api.Alive, Since: s.AliveSince}
}

const causeLostBefore = "it was lost before the manager started, and has not returned"

// lostAt returns when the node was lost and why, or the zero time.
func lostAt(s Signs, now time.Time, p Periods) (time.Time, string) {
	if !s.LostBefore.IsZero() && !s.LastPoll.After(s.LostBefore) {
		return s.LostBefore, causeLostBefore
	}
	if calledDead(s, now, p) {
		if at := s.GossipAt.Add(p.GossipLost); !now.Before(at) {
			return at, "gossip: no member can reach it, and it has not polled since"
		}
	}
	if !s.PollBroken.IsZero() {
		at, cause := brokenUntil(s, p)
		if now.Before(at) {
			return time.Time{}, ""
		}
		return at, cause
	}
	if at := timerange.Later(s.LastPoll, s.Resumed).Add(p.PollWithin); !now.Before(at) {
		return at, fmt.Sprintf("it has not polled for %v", p.PollWithin)
	}
	return time.Time{}, ""
}

// brokenUntil returns when a node whose poll is broken counts as lost unless it
// polls again, and why.
func brokenUntil(s Signs, p Periods) (time.Time, string) {
	silent := s.PollBroken.Add(p.BrokenSilent)
	switch {
	case refuses(s):
		return s.PollBroken.Add(p.BrokenLost), "its poll was disconnected, and it refuses new connections"
	case s.Answered.After(s.PollBroken):
		return timerange.Later(silent, s.LastPoll.Add(p.PollWithin)), "its poll was disconnected and it has not polled since, although it accepts connections"
	}
	return silent, "its poll was disconnected, and it has not polled since"
}

// refuses reports whether a node whose poll is broken refuses connections.
func refuses(s Signs) bool {
	return s.Refused.After(s.PollBroken) && s.Refused.After(s.Answered)
}

// calledDead reports whether gossip says that the node is dead, and no poll denies
// it.
func calledDead(s Signs, now time.Time, p Periods) bool {
	return s.Gossip == gossip.Dead && s.GossipAt.After(s.LastPoll) && !hintsWrong(s, now, p)
}

// hintsWrong reports whether a poll proved gossip wrong about the node's death
// not long ago.
func hintsWrong(s Signs, now time.Time, p Periods) bool {
	return !s.GossipWrong.IsZero() && now.Sub(s.GossipWrong) < p.HintsWrong
}

func conditionsOf(s Signs, v Verdict, now time.Time, p Periods) []api.Condition {
	conds := []api.Condition{}
	add := func(kind string, since time.Time, cause string) {
		conds = append(conds, api.Condition{Kind: kind, Since: since, Cause: cause})
	}
	if n := recentLosses(s.Losses, now, p); n >= p.FlapCount {
		add(api.CondFlapping, s.Losses[len(s.Losses)-n+p.FlapCount-1], fmt.Sprintf("lost %d times within %v", n, p.FlapWindow))
	}
	if v.State == api.Left && s.LeftAt.IsZero() {
		cause := "it is limited to its fallback rate and is requesting a lease"
		if !v.ServesOn {
			cause = "it was limited to its fallback rate and has stopped reporting"
		}
		add(api.CondLeaseEnded, s.LeaseEnded, cause)
	}
	if v.State == api.Alive || v.State == api.Suspect {
		if !s.DrainingSince.IsZero() {
			add(api.CondDraining, s.DrainingSince, "it receives no new traffic")
		}
		if since, cause := gossipConflict(s, now, p); cause != "" {
			add(api.CondGossipConflict, since, cause)
		}
		if !s.Copied.IsZero() && now.Sub(s.Copied) < copiedFor {
			add(api.CondIdentityConflict, s.CopiedSince, s.CopyCause)
		}
		if !s.UDPBlocked.IsZero() && now.Sub(s.UDPBlocked) < p.UDPBlockedFor {
			add(api.CondUDPBlocked, s.UDPBlockedSince, "gossip reaches it over TCP but not over UDP: allow UDP on the gossip port in both directions")
		}
	}
	slices.SortFunc(conds, func(a, b api.Condition) int { return strings.Compare(a.Kind, b.Kind) })
	return conds
}

// gossipConflict says where gossip and poll contradict each other.
func gossipConflict(s Signs, now time.Time, p Periods) (time.Time, string) {
	switch {
	case !s.Conflict.IsZero() && now.Sub(s.Conflict) < p.HintsWrong:
		return s.Conflict, s.ConflictCause
	case s.Gossip == gossip.Dead && hintsWrong(s, now, p):
		return s.GossipWrongSince, "it polls, but gossip reports it as dead: its gossip port (UDP and TCP) is unreachable"
	case s.GossipExpected && s.Gossip != gossip.Alive && s.Gossip != gossip.Suspect:
		if at := timerange.Later(timerange.Later(s.AliveSince, s.GossipAt), s.Resumed).Add(p.GossipGrace); !now.Before(at) {
			return at, "it polls but is not seen in gossip: its gossip port or the manager's (UDP and TCP) is unreachable"
		}
	}
	return time.Time{}, ""
}

// recentLosses counts the losses within the window.
func recentLosses(losses []time.Time, now time.Time, p Periods) int {
	n := 0
	for _, t := range losses {
		if now.Sub(t) < p.FlapWindow {
			n++
		}
	}
	return n
}

// copiedFor is how long a copy counts after it was seen last. Both machines show
// themselves with each of their polls.
const copiedFor = 2 * time.Minute

// isPresent reports whether a node in that state takes part in the cluster.
func isPresent(s api.NodeState) bool { return s == api.Alive || s == api.Suspect }
