package measure

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/rollout/gate"
)

// Judge measures the experiment and returns the verdict of the gate g, which it updates.
// It reads the baseline if base is nil, and returns it for the next call.
func (r *Reader) Judge(ctx context.Context, q Experiment, g *gate.State, base *Baseline) (api.Verdict, *Baseline, error) {
	r.renamed = q.Changes.Renamed
	if err := r.readConsumerBaseline(ctx, q); err != nil {
		return api.Verdict{}, nil, err
	}
	asked := q
	if len(q.RemovedKeys) > 0 && r.consumers != nil && len(r.consumers.all) > 0 {
		// The removed keys are meant to fail. The watch of consumers protects the others.
		q.Intent = append(slices.Clone(q.Intent), string(reason.APIKeyInvalid))
	}
	if base == nil && r.baseline == nil {
		b, slow, err := r.readBaseline(ctx, q)
		if err != nil {
			return api.Verdict{}, nil, err
		}
		r.baseline, r.slow = &b, slow
	}
	if base == nil {
		base, g.Slow = r.baseline, r.slow
	}
	hosts, err := r.ejectedHosts(ctx, q)
	if err != nil {
		return api.Verdict{}, nil, err
	}
	q.excused = excusedHosts(hosts)
	l, err := r.readCohorts(ctx, q, *base, g.Slow)
	if err != nil {
		return api.Verdict{}, nil, err
	}
	if _, ok := g.Slow[""]; !ok && !q.Before && l.All.Control.Requests >= gate.EnoughRequests {
		// The baseline had too little traffic. Derive the latency thresholds from the
		// control so far, and compare latency from now on.
		slow, err := r.thresholds(ctx, q.Control, q.At.Sub(q.From), q.At, false)
		if err != nil {
			return api.Verdict{}, nil, err
		}
		if s, ok := slow[""]; ok {
			g.Slow = map[string][2]float64{"": s}
		}
	}
	if err := r.addSlowRequests(ctx, q, &l); err != nil {
		return api.Verdict{}, nil, err
	}
	v := g.Judge(l)
	q.annotate(&v)
	queues, err := r.queues(ctx, q, *base, l)
	if err != nil {
		return api.Verdict{}, nil, err
	}
	gate.JudgeQueues(&v, queues)
	found, err := r.saturation(ctx, q, l)
	if err != nil {
		return api.Verdict{}, nil, err
	}
	addSaturation(&v, found)
	gate.JudgeHosts(&v, hosts)
	if err := r.judgeLockouts(ctx, asked, g, l, &v); err != nil {
		return api.Verdict{}, nil, err
	}
	return v, base, nil
}

// readBaseline reads the traffic before the step and derives the latency thresholds
// from it.
func (r *Reader) readBaseline(ctx context.Context, q Experiment) (Baseline, map[string][2]float64, error) {
	var b Baseline
	slow, err := r.thresholds(ctx, q.Baseline, q.BaselineTo.Sub(q.BaselineFrom), q.BaselineTo, q.Before)
	if err != nil {
		return b, nil, err
	}
	b.All, b.Endpoints, err = r.readCohort(ctx, q, q.Baseline, q.BaselineFrom, q.BaselineTo, slow)
	if !q.ByNode && err == nil {
		b.Past = r.readPast(ctx, q, b.Endpoints)
	}
	if q.Before && err == nil {
		b.Spells, err = r.peakErrors(ctx, q.Baseline, q.BaselineTo.Sub(q.BaselineFrom), q.BaselineTo)
	}
	if !q.Before && err == nil {
		b.History, err = r.history(ctx, q.Baseline, q.BaselineTo)
	}
	if !q.Before && err == nil {
		own := q.Baseline
		own.Nodes = q.Canary.Nodes
		b.Own, err = r.ownErrorRate(ctx, own, q.BaselineTo)
	}
	if b.All.Requests < gate.EnoughRequests {
		delete(slow, "") // too few requests for a quantile
	}
	for name := range slow {
		if name != "" && b.Endpoints[name].Requests < gate.EnoughRequests {
			delete(slow, name)
		}
	}
	return b, slow, err
}

// readPast reads how the affected endpoints with a thin baseline did in the last hour: under the
// previous revision, or under any if that had no request. A gate can do without this, so a store
// that refuses so long a range does not stop it.
func (r *Reader) readPast(ctx context.Context, q Experiment, baseline map[string]gate.Tally) map[string]gate.Counts {
	thin := func(name string) bool { return q.Changes.Affects(name) && baseline[name].Requests < thinBaseline }
	if q.Changes.Confined && !slices.ContainsFunc(q.Changes.Changed, thin) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pastTimeout)
	defer cancel()
	past := map[string]gate.Counts{}
	for _, scope := range []tally.Scope{q.Baseline.scope(), tally.OfGroup(q.Baseline.Group)} {
		all, err := r.tallyEndpoints(ctx, scope, q.BaselineTo.Add(-pastFor), q.BaselineTo, nil, q.Intent)
		if err != nil {
			break
		}
		for name, t := range all {
			if _, known := past[name]; !known && t.Requests > 0 && thin(name) {
				past[name] = t.Harmed()
			}
		}
	}
	maps.DeleteFunc(past, func(name string, c gate.Counts) bool { return c.Requests <= baseline[name].Requests })
	return past
}

// readCohorts reads both cohorts as of q.At.
func (r *Reader) readCohorts(ctx context.Context, q Experiment, b Baseline, slow map[string][2]float64) (gate.Look, error) {
	l := gate.Look{At: q.At, Endpoints: make(map[string]gate.Sides), Changes: q.Changes}
	var errs []error
	read := func(s Cohort, all func(*gate.Sides) *gate.Tally) {
		t, ends, err := r.readCohort(ctx, q, s, q.From, q.At, slow)
		errs = append(errs, err)
		*all(&l.All) = t
		for name, t := range ends {
			e := l.Endpoints[name]
			*all(&e) = t
			l.Endpoints[name] = e
		}
	}
	read(q.Canary, func(s *gate.Sides) *gate.Tally { return &s.Canary })
	if !q.Before {
		read(q.Control.watched(), func(s *gate.Sides) *gate.Tally { return &s.Control })
	}
	bake := q.At.Sub(q.From)
	l.History = b.History
	l.All.Baseline, l.All.Spell = b.All, b.Own
	if q.Before {
		l.All.Spell = gate.WorstSpell(b.Spells, "", bake)
	}
	for name, e := range l.Endpoints {
		e.Baseline, e.Spell, e.Past = b.Endpoints[name], b.Own, b.Past[name]
		if q.Before {
			e.Spell = gate.WorstSpell(b.Spells, name, bake)
		}
		l.Endpoints[name] = e
	}
	return l, errors.Join(errs...)
}
