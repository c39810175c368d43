package measure

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	byconsumer "github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/rollout/gate"
)

// maxDigests bounds the consumers that a verdict identifies.
const maxDigests = 20

// Digest stands for a consumer in the verdicts of the bake that began at from.
func Digest(from time.Time, consumer string) string {
	sum := sha256.Sum256(fmt.Append(nil, from.Unix(), " ", consumer))
	return fmt.Sprintf("%x", sum[:8])
}

// caller is one consumer at one endpoint.
type caller struct{ consumer, endpoint string }

// consumerBaseline is what a gate knows of consumers before its step. It has names, so it is not stored.
type consumerBaseline struct {
	all map[caller]byconsumer.Counts
	// The rest is of the canary's nodes alone, because a load balancer can keep a client on one node.
	own      map[caller]byconsumer.Counts
	rejected map[string]rejections
	requests float64
}

// rejections counts the requests to an endpoint whose credentials were not accepted.
type rejections struct {
	n      float64
	reason reason.Reason // of the largest series
	most   float64
}

// judgeLockouts adds the consumers that the canary refuses to a verdict.
func (r *Reader) judgeLockouts(ctx context.Context, q Experiment, g *gate.State, l gate.Look, v *api.Verdict) error {
	uses, err := r.uses(ctx, q, l.All.Canary.Requests)
	if errors.Is(err, tally.ErrUsageQuery) {
		v.Reason += "; consumers were not compared: " + err.Error()
		return nil
	} else if err != nil {
		return err
	}
	if names := g.JudgeLockouts(v, uses, q.Changes); len(names) > 0 {
		v.Lockout = &api.Lockout{Consumers: len(names)}
		for _, name := range names[:min(len(names), maxDigests)] {
			v.Lockout.Digests = append(v.Lockout.Digests, Digest(v.From, name))
		}
	}
	return nil
}

// uses returns what consumers have sent to both cohorts, and before. The canary had so many requests.
func (r *Reader) uses(ctx context.Context, q Experiment, requests float64) ([]gate.Use, error) {
	base := r.consumers
	if base == nil || len(base.all) == 0 && q.Before {
		return nil, nil
	}
	canary, err := q.usage(ctx, q.Canary, q.From, q.At)
	var control map[caller]byconsumer.Counts
	if err == nil && !q.Before {
		control, err = q.usage(ctx, q.Control, q.From, q.At)
	}
	if err != nil {
		return nil, err
	}
	rejected, err := r.rejections(ctx, q, q.From, q.At)
	if err != nil {
		return nil, err
	}
	unrecognized := base.unrecognized(q, canary, control, rejected, requests)
	var uses []gate.Use
	seen := map[caller]bool{}
	for _, served := range []map[caller]byconsumer.Counts{base.all, control} {
		for c := range served {
			if seen[c] || c.consumer == "" {
				continue
			}
			seen[c] = true
			u := gate.Use{Consumer: c.consumer, Endpoint: c.endpoint}
			mayLoseKey := q.Changes.HidesKeys && !slices.Contains(q.RemovedKeys, c.consumer)
			u.Baseline, _ = refusals(base.all[c], nil, mayLoseKey)
			u.Control, _ = refusals(control[c], nil, mayLoseKey)
			u.Canary, u.Reason = refusals(canary[c], q.Intent, mayLoseKey)
			if unrecognized[c] > 0 {
				u.Canary, u.Reason = gate.Counts{Requests: unrecognized[c], Bad: unrecognized[c]}, rejected[c.endpoint].reason
			}
			uses = append(uses, u)
		}
	}
	return uses, nil
}

// unrecognized estimates the requests of consumers whose credentials the canary does not accept.
// Such requests have no consumer. They show as one who has vanished from an endpoint that the
// revision affects, while rejections there are far above the usual.
func (b *consumerBaseline) unrecognized(q Experiment, canary, control map[caller]byconsumer.Counts, rejected map[string]rejections, requests float64) map[caller]float64 {
	scale := requests / max(b.requests, 1)
	usual, missing, out := map[string]float64{}, map[string]float64{}, map[caller]float64{}
	for c, own := range b.own {
		expected := scale * float64(own.Requests())
		// One who called the control too, and has vanished there as well, has stopped by itself.
		stopped := !q.Before && control[c].Requests() == 0 && b.all[c].Requests() > own.Requests()
		switch {
		case slices.Contains(q.RemovedKeys, c.consumer):
			usual[c.endpoint] += expected
		case canary[caller{newName(q.Changes.RenamedKeys, c.consumer), c.endpoint}].Requests() > 0:
		case canary[c].Requests() == 0 && !stopped && q.Changes.Affects(c.endpoint):
			out[c] = expected
			missing[c.endpoint] += expected
		}
	}
	for c, counts := range canary { // as for a revoked key
		for _, result := range counts.Results {
			if isUnrecognized(result.Reason) {
				usual[c.endpoint] += float64(result.N)
			}
		}
	}
	for c, expected := range out {
		u := usual[c.endpoint] + scale*b.rejected[c.endpoint].n
		excess := max(rejected[c.endpoint].n-2*u-3*math.Sqrt(u), 0)
		out[c] = min(excess*expected/missing[c.endpoint], 2*expected+1)
	}
	return out
}

// isUnrecognized reports whether a reason means that a credential was not found or not accepted.
func isUnrecognized(r reason.Reason) bool {
	return r == reason.UnknownKey || blocks.Rejects(r) && !slices.Contains([]reason.Reason{reason.Role, reason.TokenExpired, reason.TokenRevoked}, r)
}

// refusals returns the requests of a consumer, those that a revision can be blamed for refusing,
// and a reason of them. A credential that has expired or was revoked is not the revision's doing.
// An invalid API key is taken for such, unless the consumer may lose its key by accident.
func refusals(c byconsumer.Counts, in Intent, mayLoseKey bool) (n gate.Counts, why reason.Reason) {
	for _, r := range c.Results {
		n.Requests += float64(r.N)
		byGateway := r.Reason.Describe().Kind == reason.Rejected && (r.Reason != reason.APIKeyInvalid || mayLoseKey) &&
			!slices.Contains([]reason.Reason{reason.TokenExpired, reason.TokenRevoked, reason.RateLimitShare}, r.Reason)
		byBackend := r.Reason == reason.BackendStatus && isDenial(r.Status)
		if (byGateway || byBackend) && !in.hasResponse(r.Reason, r.Status) {
			n.Bad, why = n.Bad+float64(r.N), r.Reason
		}
	}
	return n, why
}

// readConsumerBaseline reads the baseline of consumers once. It is empty if it has expired.
func (r *Reader) readConsumerBaseline(ctx context.Context, q Experiment) (err error) {
	if r.consumers != nil || q.Consumers == nil || q.ByNode {
		return nil
	}
	var b consumerBaseline
	own := q.Baseline
	own.Nodes = q.Canary.Nodes
	if b.all, err = q.usage(ctx, q.Baseline, q.BaselineFrom, q.BaselineTo); err == nil && len(b.all) > 0 {
		var all gate.Tally
		var errs [3]error
		b.own, errs[0] = q.usage(ctx, own, q.BaselineFrom, q.BaselineTo)
		b.rejected, errs[1] = r.rejections(ctx, q, q.BaselineFrom, q.BaselineTo)
		all, errs[2] = r.tally(ctx, own, q.BaselineFrom, q.BaselineTo, [2]float64{}, nil)
		b.requests, err = all.Requests, errors.Join(errs[:]...)
	}
	if err != nil && !errors.Is(err, tally.ErrUsageQuery) {
		return err
	}
	r.consumers = &b
	return nil
}

// usage reads what consumers have sent to a cohort.
func (q Experiment) usage(ctx context.Context, s Cohort, from, to time.Time) (map[caller]byconsumer.Counts, error) {
	u, err := q.Consumers.Usage(ctx, tally.UsageQuery{Scope: s.scope(), By: tally.ByConsumer | tally.ByEndpoint, Since: from, Until: to})
	out := make(map[caller]byconsumer.Counts, len(u.Rows))
	for _, row := range u.Rows {
		out[caller{row.Consumer, newName(q.Changes.Renamed, row.Method+" "+row.Route)}] = row.Counts
	}
	return out, err
}

// rejections reads the unexpected rejections of the canary's nodes by endpoint.
func (r *Reader) rejections(ctx context.Context, q Experiment, from, to time.Time) (map[string]rejections, error) {
	scope := tally.OfGroup(q.Canary.Group, q.Canary.Nodes...)
	rows, err := r.read(ctx, tally.Query{Scope: scope, By: tally.ByEndpoint, Since: from, Until: to, Blame: true})
	out := map[string]rejections{}
	for k, row := range rows {
		name := newName(r.renamed, k.Method+" "+k.Route)
		for _, c := range row.Failures {
			if !isDenial(c.Status) || !isUnrecognized(c.Reason) || q.Intent.hasResponse(c.Reason, c.Status) {
				continue
			}
			sum := out[name]
			sum.n += c.N
			if c.N > sum.most {
				sum.reason, sum.most = c.Reason, c.N
			}
			out[name] = sum
		}
	}
	return out, err
}
