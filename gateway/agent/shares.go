package agent

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/agent/process"
	"github.com/binnacle-project/binnacle/gateway/control"
)

// sharesStaleAfter is how long shares hold unchanged without a manager. It covers a
// manager's restart and an election.
const sharesStaleAfter = 30 * time.Second

// collectTimeout keeps a worker that hangs from delaying its replacement.
const collectTimeout = time.Second

// shares fetches the node's shares of its group's rate limits, and passes them to the worker.
// It carries the levels of their buckets from one worker to the next, also over a restart.
// It asks no manager while the configuration has no such limit. It is safe for concurrent use.
type shares struct {
	a    *Agent
	wake chan struct{}
	// hasQuotas is what the worker last said of its configuration.
	hasQuotas atomic.Bool

	mu     sync.Mutex // guards what follows
	worker *process.Process
	group  control.Group
	levels []api.BucketLevel // the last that a serving worker has reported

	saving  sync.Mutex // guards saved and its file; it is taken before mu
	saved   savedShares
	failure rate.Sometimes // limits the warnings about the file

	// Only run uses these.
	answered time.Time // by a manager; at first, the start
	stale    bool
}

// savedShares is the content of fileShares. Fractions change too often to be saved.
type savedShares struct {
	Nodes  int               `json:"nodes"`
	Levels []api.BucketLevel `json:"levels,omitempty"`
}

func newShares(a *Agent) *shares {
	var saved savedShares
	if err := a.state.loadJSON(fileShares, &saved); err != nil && !errors.Is(err, fs.ErrNotExist) {
		a.log.Warn("could not read the size of the group; until a manager responds, this node allows the whole rate of the group's limits", "err", err)
	}
	return &shares{
		a: a, wake: make(chan struct{}, 1), group: control.Group{Shares: api.Shares{Nodes: saved.Nodes}}, levels: saved.Levels, saved: saved,
		failure: rate.Sometimes{Interval: time.Minute},
	}
}

func (s *shares) setGroup(cluster binnacle.ClusterID, group binnacle.Group) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.group.Name = string(cluster) + "/" + string(group)
	signal(s.wake)
}

// follow names the process that serves. Its configuration may have changed.
func (s *shares) follow(p *process.Process) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.worker = p
	signal(s.wake)
}

func (s *shares) current() (*process.Process, control.Group) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.worker, s.group
}

// send gives p, which serves, the current shares. It notes the levels of its buckets, and returns
// the limits of its configuration. again is false if p needs no further call until its
// configuration changes.
func (s *shares) send(ctx context.Context, p *process.Process) (limits []api.GroupLimit, again bool) {
	_, group := s.current()
	state, err := s.call(ctx, p, group)
	s.mu.Lock()
	if p == s.worker {
		s.hasQuotas.Store(state.Quotas)
	}
	if len(state.Limits) > 0 && p == s.worker { // else it has been replaced meanwhile
		s.levels = state.Levels
	}
	s.mu.Unlock()
	// After other errors the worker has ended.
	return state.Limits, len(state.Limits) > 0 || errors.Is(err, context.DeadlineExceeded)
}

func (s *shares) call(ctx context.Context, p *process.Process, group control.Group) (state control.GroupState, err error) {
	if p == nil {
		return state, nil
	}
	worker, ok := p.Conductor.(workerConductor)
	if !ok {
		return state, nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err = worker.client.Call(ctx, control.MethodGroup, group, &state); errors.Is(err, context.DeadlineExceeded) {
		s.a.log.Warn("could not give the worker its shares of the group's rate limits", "err", err)
	}
	return state, err
}

// collect notes the latest levels of the worker that serves, which is about to be
// replaced or stopped. If it has died or hangs, the last ones stay.
func (s *shares) collect(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, collectTimeout)
	defer cancel()
	worker, _ := s.current()
	s.send(ctx, worker)
}

// handOver gives p, which does not serve yet, the current shares and the levels of its predecessor.
func (s *shares) handOver(ctx context.Context, p *process.Process) {
	s.collect(ctx)
	s.mu.Lock()
	group := s.group
	group.Levels = s.levels
	s.mu.Unlock()
	_, _ = s.call(ctx, p, group) // it logs what matters
}

// save writes fileShares if the size of the group or the whole tokens of a bucket have changed.
func (s *shares) save() {
	s.saving.Lock()
	defer s.saving.Unlock()
	s.mu.Lock()
	next := savedShares{s.group.Shares.Nodes, s.levels}
	s.mu.Unlock()
	if next.Nodes == s.saved.Nodes && maps.Equal(wholeTokens(next.Levels), wholeTokens(s.saved.Levels)) {
		return
	}
	if err := s.a.state.saveJSON(fileShares, next); err != nil {
		s.failure.Do(func() {
			s.a.log.Warn("could not save the size of the group and the buckets of its rate limits", "err", err)
		})
		return
	}
	s.saved = next
}

func wholeTokens(levels []api.BucketLevel) map[api.BucketLevel]bool {
	set := map[api.BucketLevel]bool{}
	for _, l := range levels {
		l.Tokens, l.At = math.Floor(l.Tokens), time.Time{}
		set[l] = true
	}
	return set
}

// run keeps the worker's shares current until ctx ends.
func (s *shares) run(ctx context.Context) {
	s.answered = time.Now()
	for {
		worker, group := s.current()
		limits, again := s.send(ctx, worker)
		if len(limits) > 0 {
			s.fetch(ctx, limits)
			s.send(ctx, worker)
			s.save()
		} else {
			s.answered = time.Now() // nothing is overdue
		}
		var due <-chan time.Time
		if again {
			due = time.After(sharesPause(group.Shares.Nodes, rand.Float64()))
		}
		select {
		case <-due:
		case <-s.wake:
		case <-ctx.Done():
			return
		}
	}
}

// sharesPause returns the time between two requests for shares. It grows from 2 s to 5 s with
// the group, so that 1,000 nodes make about 200 requests a second. jitter is from 0 to 1.
func sharesPause(nodes int, jitter float64) time.Duration {
	pause := min(max(time.Duration(nodes)*10*time.Millisecond, 2*time.Second), 5*time.Second)
	return pause - time.Duration(jitter*float64(pause)/10)
}

// fetch updates the shares, also if no manager responds.
func (s *shares) fetch(ctx context.Context, limits []api.GroupLimit) {
	_, group := s.current()
	next := group.Shares
	answer, err := s.ask(ctx, limits)
	switch {
	case err == nil:
		if s.stale {
			s.a.log.Info("a manager is assigning shares of the group's rate limits again")
		}
		s.answered, s.stale = time.Now(), false
		next = mergeShares(limits, next, answer)
	case !s.stale && time.Since(s.answered) > sharesStaleAfter:
		s.stale = true
		next = atLeastEqual(next)
		s.a.log.Warn("no manager is assigning shares of the group's rate limits; this node keeps its last shares, but at least an equal share",
			"nodes", max(next.Nodes, 1), "err", err)
	}
	s.mu.Lock()
	s.group.Shares = next
	s.mu.Unlock()
}

// ask bypasses the link, so that a failure never moves the node to another manager.
func (s *shares) ask(ctx context.Context, limits []api.GroupLimit) (api.Shares, error) {
	id := s.a.identity.Load()
	if id == nil {
		return api.Shares{}, errors.New("the node is not enrolled")
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return s.a.managers.clientOf(s.a.managers.current().addr).Shares(ctx, id.NodeID, api.ShareRequest{Limits: limits})
}

// mergeShares returns the shares of limits. One that the answer lacks stays as it was, because a
// manager that has just started does not know the demand yet.
func mergeShares(limits []api.GroupLimit, old, answer api.Shares) api.Shares {
	fractions := map[api.LimitID]float64{}
	for _, share := range slices.Concat(old.Items, answer.Items) {
		fractions[share.LimitID] = share.Fraction
	}
	next := api.Shares{Nodes: answer.Nodes}
	for _, l := range limits {
		if f, ok := fractions[l.LimitID]; ok {
			next.Items = append(next.Items, api.Share{LimitID: l.LimitID, Fraction: f})
		}
	}
	return next
}

// atLeastEqual drops the shares below an equal one, which the worker then applies instead.
// Traffic may move to this node while no manager can react.
func atLeastEqual(s api.Shares) api.Shares {
	s.Items = slices.DeleteFunc(slices.Clone(s.Items), func(share api.Share) bool { return share.Fraction*float64(s.Nodes) < 1 })
	return s
}
