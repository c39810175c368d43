package rollout

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle/api"
)

type queryFunc = func(ctx context.Context, expr string, at time.Time) (promql.Vector, error)

// Sources is implemented by a Telemetry over several stores, whose counts differ
// although their increases agree.
type Sources interface {
	// Source returns queries that all go to one store with the data since from.
	Source(from time.Time) queryFunc
}

// source returns the queries for counts that are compared with those at from.
func (r *reader) source(from time.Time) queryFunc {
	several, ok := r.t.(Sources)
	if !ok {
		return r.t.Query
	}
	key := from.UnixMilli()
	if r.sources[key] == nil {
		r.sources[key] = several.Source(from)
	}
	return r.sources[key]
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
