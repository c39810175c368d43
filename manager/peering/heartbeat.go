package peering

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/membership/pki"
)

const (
	// HeartbeatEvery is how often managers ask each other for news.
	HeartbeatEvery = 250 * time.Millisecond
	// silentAfter is how long a manager may take to answer.
	silentAfter = 2 * time.Second
	// leaderlessFor is how long a manager may hear no leader before it counts itself
	// as behind. It outlasts an election.
	leaderlessFor = 10 * time.Second
)

// heartbeat is what a manager says about itself.
type heartbeat struct {
	ID      string    `json:"id"`
	Version string    `json:"version"`
	Commit  string    `json:"commit,omitempty"`
	Started time.Time `json:"started"`
	Now     time.Time `json:"now"`
	// Members is its Join.Members.
	Members []string `json:"members,omitempty"`
	// ClusterKey is the fingerprint of its newest key.
	ClusterKey string `json:"cluster_key,omitempty"`
	// The rest is missing while it starts.
	Epoch    uint64             `json:"epoch,omitempty"`
	HTTPAddr string             `json:"http_addr,omitempty"`
	Ready    bool               `json:"ready,omitempty"`
	Quorum   bool               `json:"quorum,omitempty"`
	Leads    bool               `json:"leads,omitempty"`
	DiskFull bool               `json:"disk_full,omitempty"`
	History  api.ManagerHistory `json:"history,omitzero"`
	Settings map[string]string  `json:"settings,omitempty"`
}

// heard is what is known of another manager from its heartbeats.
type heard struct {
	beat     heartbeat
	at       time.Time // of its last answer
	answers  bool
	clock    time.Duration // by how much its clock is ahead
	replaced bool          // a manager of a later epoch answers at its address
	otherKey bool          // it has a cluster key that this manager lacks, or the reverse
	refuses  bool          // it says that this manager was removed
}

// view is one manager as this one sees it now. Decisions are functions of views.
type view struct {
	Peer
	heard
	voter bool
}

func (ro *roster) ownHeartbeat() heartbeat {
	h := heartbeat{ID: ro.id.ID, Version: binnacle.Version, Commit: buildinfo.Commit(), Started: ro.started, Now: time.Now(), Members: ro.o.Join.Members}
	h.ClusterKey = ro.o.Authority.Newest().Fingerprint()
	local := ro.local.Load()
	if local == nil {
		return h
	}
	h.Epoch, h.HTTPAddr, h.Settings = ro.store.Epoch(), local.HTTPAddr, ro.o.Settings
	h.Ready, h.Quorum, h.DiskFull = local.Ready(), ro.store.HasQuorum(), ro.raft != nil && ro.raft.DiskFull()
	h.Leads = h.Ready && ro.takesChanges()
	if history := ro.history.Load(); history != nil {
		h.History = (*history)()
	}
	return h
}

func (ro *roster) handleHeartbeat(w http.ResponseWriter, _ *http.Request) error {
	return httpkit.WriteJSON(w, ro.ownHeartbeat())
}

func (t *transport) fetchHeartbeat(ctx context.Context, addr string) (h heartbeat, err error) {
	ctx, cancel := context.WithTimeout(ctx, silentAfter)
	defer cancel()
	err = t.Get(ctx, addr, pathHeartbeat, &h)
	return h, err
}

// exchangeHeartbeats keeps what is heard of p up to date until ctx ends.
func (ro *roster) exchangeHeartbeats(ctx context.Context, p Peer) {
	for ro.hear(ctx, p); sleep.For(ctx, HeartbeatEvery) == nil; {
		ro.hear(ctx, p)
	}
}

// hear asks p for one heartbeat.
func (ro *roster) hear(ctx context.Context, p Peer) heard {
	asked := time.Now()
	beat, err := ro.fetchHeartbeat(ctx, p.Addr)
	if ctx.Err() != nil {
		return heard{}
	}
	if err == nil && beat.ID != p.ID {
		err = errors.New("another manager has its address")
	}
	now := time.Now()
	ro.mu.Lock()
	defer ro.mu.Unlock()
	h := ro.heard[p.ID]
	problem, ok := errors.AsType[*api.Problem](err)
	h.refuses = ok && problem.Status == http.StatusForbidden
	if err != nil && h.answers && !h.refuses {
		ro.log.Warn("a manager is not responding", "name", p.Name, "addr", p.Addr, "err", err)
	} else if err == nil && !h.answers {
		ro.log.Info("a manager is responding", "name", p.Name, "addr", p.Addr)
	}
	otherKey := errors.Is(err, pki.ErrOtherKey)
	if otherKey && !h.otherKey {
		ro.log.Error("a manager has another cluster key, so one of the two missed a rotation. If it is this one, "+rejoinAdvice, "name", p.Name, "addr", p.Addr)
	}
	if err == nil && h.beat.ID != "" && beat.ClusterKey != h.beat.ClusterKey {
		ro.peers.renewPool() // its side of the present connections shows only the old key
	}
	h.otherKey = otherKey
	h.answers, h.replaced = err == nil, beat.Epoch > ro.store.Epoch()
	if took := now.Sub(asked); h.answers && took < silentAfter {
		h.beat, h.at, h.clock = beat, now, beat.Now.Sub(asked.Add(took/2))
		if beat.Leads {
			ro.lastLed = now
		}
	}
	ro.heard[p.ID] = h
	return h
}

func (ro *roster) heardOf(id string) heard {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	return ro.heard[id]
}

// Reachable reports whether the manager id answered the last heartbeat.
func (ro *roster) Reachable(id string) bool { return ro.heardOf(id).answers }

// Behind reports whether this manager is cut off from the quorum or from the leader
// of its group. Its nodes are then better off with another.
func (ro *roster) Behind() bool {
	ro.mu.Lock()
	grouped, led := len(ro.members) > 1, ro.lastLed
	ro.mu.Unlock()
	return grouped && (!ro.store.HasQuorum() || !ro.store.Leads() && time.Since(led) > leaderlessFor)
}

// CutOff reports whether this manager is behind, and others may know more.
func (ro *roster) CutOff() bool { return ro.Behind() && !(ro.store.HasQuorum() && ro.Leaderless()) }

// noteCutOff keeps the start of the time for which this manager has been cut off.
func (ro *roster) noteCutOff() {
	cutOff := ro.CutOff()
	ro.mu.Lock()
	defer ro.mu.Unlock()
	if !cutOff {
		ro.cutOff = time.Time{}
	} else if ro.cutOff.IsZero() {
		ro.cutOff = time.Now()
	}
}

// CutOffSince returns since when this manager has been cut off, once that has lasted longer than
// an election. Otherwise it returns the zero time.
func (ro *roster) CutOffSince() time.Time {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	if time.Since(ro.cutOff) < leaderlessFor {
		return time.Time{}
	}
	return ro.cutOff
}

// Leaderless reports whether all managers answer and no voter has the disk to lead.
func (ro *roster) Leaderless() bool {
	return !slices.ContainsFunc(ro.view(), func(v view) bool { return !v.answers || v.voter && !v.beat.DiskFull })
}

// view returns all managers by name. Their clocks are compared with the median.
func (ro *roster) view() []view {
	all := []view{{Peer: ro.Self(), heard: heard{beat: ro.ownHeartbeat(), answers: true}}}
	for _, p := range ro.Peers() {
		all = append(all, view{Peer: p, heard: ro.heardOf(p.ID)})
	}
	slices.SortFunc(all, func(a, b view) int { return cmp.Compare(a.Name, b.Name) })
	var clocks []time.Duration
	for i, v := range all {
		m, _ := ro.inRaft(v.Peer)
		if all[i].voter = ro.raft == nil || m.Voter; all[i].voter && v.beat.ID != "" {
			clocks = append(clocks, v.clock)
		}
	}
	slices.Sort(clocks)
	if len(clocks) > 0 {
		for i := range all {
			all[i].clock -= clocks[len(clocks)/2]
		}
	}
	return all
}
