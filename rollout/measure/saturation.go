package measure

import (
	"context"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/rollout/gate"
)

// A gate also compares the CPU and memory of the gateway processes. These checks are
// fixed thresholds, because there is no statistical model of how equal processes differ.
// The canary's minimum must far exceed the control's maximum. No false failure has been
// observed, so they get no share of the gate's 1 % budget.
const (
	// saturatedFor is how long the excess has to last.
	saturatedFor = 30 * time.Second
	// cpuOver is the window for averaging CPU. It is long enough for exports every two
	// seconds, and short enough for a burst to end within saturatedFor.
	cpuOver = 10 * time.Second
	// saturatedFactor is the multiple of the control's usage that fails. cpuPlus (cores)
	// and memoryPlus (bytes) are absolute margins, because a nearly idle node easily
	// doubles its usage.
	saturatedFactor = 2
	cpuPlus         = 0.25
	memoryPlus      = 256 << 20
)

// The measures.
const (
	whatCPU    = "cpu"
	whatMemory = "memory"
)

// usage is one resource measure of both cohorts, averaged over their nodes. Canary is
// the minimum over the last saturatedFor, and Control the maximum.
type usage struct {
	What            string
	Canary, Control float64
}

// limit returns the value above which the canary fails. The CPU limit grows if a canary
// node serves more requests than a control node.
func (s usage) limit(traffic float64) float64 {
	if s.What == whatCPU {
		return saturatedFactor*s.Control*max(traffic, 1) + cpuPlus
	}
	return max(saturatedFactor*s.Control, s.Control+memoryPlus)
}

// judge compares both cohorts. traffic is the ratio of their requests per node, canary
// to control.
func (s usage) judge(traffic float64) api.Saturation {
	out := api.Saturation{What: s.What, Canary: s.Canary, Control: s.Control, Limit: s.limit(traffic), Result: api.VerdictPass}
	if out.Canary > out.Limit {
		out.Result = api.VerdictFail
	}
	return out
}

// describeSaturation describes a failed check.
func describeSaturation(s api.Saturation) string {
	if s.What == whatCPU {
		return fmt.Sprintf("a canary node used at least %.2f cores throughout the last %v; a control node used at most %.2f", s.Canary, saturatedFor, s.Control)
	}
	return fmt.Sprintf("a canary node used at least %.0f MiB throughout the last %v; a control node used at most %.0f", s.Canary/(1<<20), saturatedFor, s.Control/(1<<20))
}

// processes selects a series of a cohort's gateway processes. In a large fleet it
// covers a sample.
func (s Cohort) processes(name string) string {
	return fmt.Sprintf(`%s{group=%q,instance=~%q,job!=%q}`, name, s.Group, alternatives(s.sample()), binnacle.ServiceAgent)
}

// usageQuery returns PromQL for the mean of a measure per node. fold is min_over_time
// or max_over_time.
func (s Cohort) usageQuery(what, fold string, over time.Duration) string {
	if what == whatCPU {
		return fmt.Sprintf(`avg(%s(sum by (instance) (rate(%s[%s]))[%s:%s]))`, fold, s.processes("process_cpu_time_seconds_total"),
			promDuration(cpuOver), promDuration(over), promDuration(cpuOver/2))
	}
	return fmt.Sprintf(`avg(sum by (instance) (%s(%s[%s])))`, fold, s.processes("process_memory_usage_bytes"), promDuration(over))
}

// saturation reads and judges both measures, once the bake is long enough. Nodes
// that export none, such as other programs, are left out.
func (r *Reader) saturation(ctx context.Context, q Experiment, l gate.Look) ([]api.Saturation, error) {
	if q.At.Sub(q.From) < saturatedFor+cpuOver {
		return nil, nil
	}
	control, at, over := q.Control.watched(), q.At, saturatedFor
	requests, seconds := l.All.Control.Requests, q.At.Sub(q.From).Seconds()
	if q.Before {
		control, at, over = q.Baseline, q.BaselineTo, q.BaselineTo.Sub(q.BaselineFrom)
		requests, seconds = l.All.Baseline.Requests, over.Seconds()
	}
	if len(q.Canary.Nodes) == 0 || len(control.Nodes) == 0 || seconds <= 0 {
		return nil, nil
	}
	perNode := func(requests, seconds float64, of Cohort) float64 { return requests / seconds / float64(len(of.Nodes)) }
	traffic := perNode(l.All.Canary.Requests, q.At.Sub(q.From).Seconds(), q.Canary) / max(perNode(requests, seconds, control), 1e-3)
	var out []api.Saturation
	for _, what := range []string{whatCPU, whatMemory} {
		s := usage{What: what}
		canaryQuery, controlQuery := q.Canary.usageQuery(what, "min_over_time", saturatedFor), control.usageQuery(what, "max_over_time", over)
		var known [2]bool
		var err error
		if s.Canary, known[0], err = r.scalar(ctx, canaryQuery, q.At); err != nil {
			return nil, err
		}
		if s.Control, known[1], err = r.scalar(ctx, controlQuery, at); err != nil {
			return nil, err
		}
		if !known[0] || !known[1] {
			continue
		}
		judged := s.judge(traffic)
		judged.CanaryQuery, judged.ControlQuery, judged.ControlAt = canaryQuery, controlQuery, at
		out = append(out, judged)
	}
	return out, nil
}

// scalar runs a query that returns at most one number, and reports whether there is one.
func (r *Reader) scalar(ctx context.Context, query string, at time.Time) (float64, bool, error) {
	v, err := r.t.Query(ctx, query, at)
	if err != nil || len(v) != 1 || v[0].H != nil {
		return 0, false, err
	}
	return v[0].F, v[0].F == v[0].F, nil
}

// addSaturation adds the saturation results to a verdict. A saturated canary fails.
func addSaturation(v *api.Verdict, found []api.Saturation) {
	v.Saturation = found
	for _, s := range found {
		switch {
		case s.Result != api.VerdictFail:
		case v.Result == api.VerdictFail:
			v.Reason += "; " + describeSaturation(s)
		default:
			v.Result, v.Reason = api.VerdictFail, describeSaturation(s)
		}
	}
}
