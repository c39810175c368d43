package rollout

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

const (
	// evaluationInterval is the time between two runs of a gate: that of exports and
	// roll-ups in a bake.
	evaluationInterval = fineInterval * time.Second
	// evaluationTimeout bounds one run of a gate.
	evaluationTimeout = 20 * time.Second
	// keepEvery is how often an inconclusive gate's memory is stored.
	keepEvery = 10 * time.Second
)

// watcher evaluates gates in the background, since an evaluation may take seconds in a
// large fleet.
type watcher struct {
	s       *Service
	readers map[uint64]*watched // by number of the rollout
}

// watched is what a watcher keeps of one bake. None of it is needed to go on
// after a restart.
type watched struct {
	since time.Time // the begin of the bake
	*measure.Reader
	stored time.Time
	warned bool
}

// watch evaluates all bakes until ctx ends, and writes the reports of ended rollouts.
func (s *Service) watch(ctx context.Context) {
	if s.o.Telemetry == nil {
		<-ctx.Done()
		return
	}
	w := &watcher{s: s, readers: make(map[uint64]*watched)}
	tick := time.NewTicker(evaluationInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !s.o.Store.Leads() {
			clear(w.readers)
			continue
		}
		for _, r := range s.bakesUnderWay() {
			w.evaluate(ctx, r)
		}
		w.report(ctx)
	}
}

// bakesUnderWay returns the rollouts whose gates need evaluating.
func (s *Service) bakesUnderWay() []*rollout {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []*rollout
	for _, r := range s.rollouts {
		if r.active() && r.rec.State != api.RolloutRollingBack && r.rec.Gate != nil {
			out = append(out, r)
		}
	}
	return out
}

// markBakesUnstored marks all baking rollouts to be stored, however little their gates
// have found.
func (s *Service) markBakesUnstored() {
	for _, r := range s.bakesUnderWay() {
		s.mu.Lock()
		r.unstored = true
		s.mu.Unlock()
	}
}

// evaluate runs the gate of one rollout once. What it finds is dropped if the rollout
// has moved meanwhile.
func (w *watcher) evaluate(ctx context.Context, r *rollout) {
	s := w.s
	at := now()
	s.mu.Lock()
	rec := r.rec.clone()
	s.mu.Unlock()
	alive := s.o.Nodes.InGroup(rec.Group)
	slices.Sort(alive)
	s.mu.Lock()
	ahead := s.lineLocked(rec.Group).ahead
	s.mu.Unlock()
	q, ok := questionOf(rec, alive, ahead, at)
	if !ok {
		return
	}
	known := w.readers[r.number]
	if known == nil || !known.since.Equal(q.From) {
		known = &watched{since: q.From, Reader: measure.NewReader(s.o.Telemetry)}
		w.readers[r.number] = known
	}
	ctx, cancel := context.WithTimeout(ctx, evaluationTimeout)
	defer cancel()
	g := rec.Gate.Clone()
	v, base, err := known.Judge(ctx, q, g, rec.Baseline)
	if err != nil {
		if ctx.Err() == nil && !known.warned {
			known.warned = true
			s.log.Warn("a gate could not look at the telemetry; it is inconclusive until it can", "rollout", rec.ID, "err", err)
		}
		if ctx.Err() != context.Canceled { // else the manager stops
			s.hold(r, rec, err)
		}
		return
	}
	known.warned = false

	s.mu.Lock()
	if r.rec.Gate != rec.Gate || r.rec.State.Ended() { // it has moved on
		s.mu.Unlock()
		return
	}
	r.rec.Gate, r.rec.Baseline = g, base
	news := true
	if rec.Strategy == StrategySteps {
		step := &r.rec.Steps[r.rec.Step]
		news = step.Verdict == nil || step.Verdict.Result != v.Result
		// The slice may be shared with a clone that is being encoded.
		r.rec.Steps = slices.Clone(r.rec.Steps)
		r.rec.Steps[r.rec.Step].Verdict = &v
	} else if r.rec.Restart == nil || v.Result != api.VerdictFail {
		news = false
	} else {
		if r.rec.Lost == nil {
			r.rec.Lost = make(map[binnacle.NodeID]string)
		}
		for _, id := range q.Canary.Nodes {
			r.rec.Lost[id] = "after its restart it is worse than the rest: " + v.Reason
		}
	}
	if news || at.Sub(known.stored) >= keepEvery {
		known.stored = at
		r.unstored = true
	}
	s.mu.Unlock()
	s.wakeRun()
}

// questionOf says what the gate of a rollout asks now.
func questionOf(rec rolloutRecord, alive []binnacle.NodeID, ahead map[binnacle.NodeID]bool, at time.Time) (measure.Experiment, bool) {
	var q measure.Experiment
	if rec.Strategy == StrategyRestart {
		return questionOfRestart(rec, alive, at)
	}
	step := rec.Steps[rec.Step]
	if step.State != api.StepBaking && step.State != api.StepAsking {
		return q, false
	}
	q = measure.Experiment{
		Canary:  measure.Cohort{Group: rec.Group, Revision: rec.To},
		Control: measure.Cohort{Group: rec.Group, Revision: rec.From},
		From:    step.BakeStarted, At: at, Before: rec.Gate.Before,
		Baseline:   measure.Cohort{Group: rec.Group, Revision: rec.From},
		BaselineTo: rec.Started,
	}
	if q.Before {
		// The nodes of the step alone, and their minutes just before it.
		q.Canary.Nodes = slices.Sorted(slices.Values(step.Added))
		q.Baseline.Nodes = q.Canary.Nodes
		q.BaselineTo = step.Started
	} else {
		q.Canary.Nodes = slices.Sorted(func(yield func(binnacle.NodeID) bool) {
			for id := range ahead {
				if !yield(id) {
					return
				}
			}
		})
		for _, id := range alive {
			if !ahead[id] {
				q.Control.Nodes = append(q.Control.Nodes, id)
			}
		}
	}
	q.BaselineFrom = q.BaselineTo.Add(-measure.BaselineFor)
	return q, true
}

// publishBakes publishes the set of baking groups when it changes.
func (s *Service) publishBakes() {
	if s.o.Bakes == nil {
		return
	}
	s.mu.Lock()
	is := make(map[binnacle.Group]bool)
	for g, l := range s.lines {
		if l.desired.Fine {
			is[g] = true
		}
	}
	s.mu.Unlock()
	for g := range s.baking {
		if !is[g] {
			s.o.Bakes.SetBake(g, false)
			delete(s.baking, g)
		}
	}
	for g := range is {
		if !s.baking[g] {
			s.o.Bakes.SetBake(g, true)
			s.baking[g] = true
		}
	}
}

// hold makes a gate inconclusive after a look that failed, so that its step does
// not pass on an earlier verdict. seen is the rollout as that look found it.
func (s *Service) hold(r *rollout, seen rolloutRecord, cause error) {
	defer s.wakeRun()
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.rec.Gate != seen.Gate || r.rec.State.Ended() || seen.Strategy != StrategySteps {
		return
	}
	v := api.Verdict{At: now()}
	if last := r.rec.Steps[r.rec.Step].Verdict; last != nil {
		v = *last
	}
	// A look joins the errors of its queries, which all say the same.
	reason, _, _ := strings.Cut("the telemetry cannot be read: "+cause.Error(), "\n")
	if v.Result == api.VerdictFail || v.Reason == reason {
		return
	}
	v.Result, v.Reason = api.VerdictInconclusive, reason
	r.rec.Steps = slices.Clone(r.rec.Steps) // a clone that is being encoded may share it
	r.rec.Steps[r.rec.Step].Verdict = &v
	r.unstored = true
}
