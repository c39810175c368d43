package trafficdb

import (
	"maps"
	"slices"
	"strconv"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// A rollup says which rows a roll-up adds up, and which labels it has beside the group.
type rollup struct {
	signal tally.Signal
	labels []string
	// only selects among the signal's shapes. It may be nil.
	only func(*tally.Key) bool
	sampling
}

// sampling says when a roll-up has samples.
type sampling struct {
	every int64
	// stamp delays each. A window excludes a sample at its very start, so a rate would have to extrapolate there.
	stamp int64
	// lead is how long a series is flat before it rises. Up to that window, the rates of
	// series that begin and end add up to the rate of their sum.
	lead int64
}

var rollups = func() map[string]rollup {
	var (
		node, revision, outcome = []string{binnacle.LabelInstance}, []string{binnacle.LabelRevision}, []string{binnacle.LabelOutcome}
		endpoint, backend       = []string{tally.LabelMethod, tally.LabelRoute}, []string{tally.LabelAddress, tally.LabelPort}
		status, why             = []string{tally.LabelStatus}, []string{reason.Label, tally.LabelDerived, tally.LabelEmpty}

		plain, even, fine = sampling{every: step}, sampling{step, 1, 0}, sampling{2 * second, 1, minute}

		addressed = func(k *tally.Key) bool { return k.Backend != "" }
		failed    = func(k *tally.Key) bool { return k.Reason != "" }
		refused   = func(k *tally.Key) bool { return k.Outcome != binnacle.OK && (k.Status == 0 || k.Status >= 400) }
	)
	return map[string]rollup{
		binnacle.RollupGroup:             {tally.Responses, slices.Concat(revision, outcome), nil, fine},
		binnacle.RollupNode:              {tally.Responses, slices.Concat(node, revision, outcome), nil, plain},
		binnacle.RollupNodeEven:          {tally.Responses, slices.Concat(node, outcome), nil, even},
		binnacle.RollupEndpoint:          {tally.Responses, slices.Concat(endpoint, revision, outcome), nil, plain},
		binnacle.RollupEndpointEven:      {tally.Responses, slices.Concat(endpoint, revision, outcome), nil, fine},
		binnacle.RollupBackend:           {tally.Calls, slices.Concat(backend, revision, outcome), addressed, fine},
		binnacle.RollupNodeBackend:       {tally.Calls, slices.Concat(node, backend, revision, outcome), addressed, plain},
		binnacle.RollupNodeBackendEven:   {tally.Calls, slices.Concat(node, backend, outcome), addressed, even},
		binnacle.RollupErrorStatuses:     {tally.Calls, slices.Concat(node, backend, status), refused, plain},
		binnacle.RollupEndpointIrregular: {tally.ExplainedResponses, slices.Concat(endpoint, revision, status, why), nil, plain},
		binnacle.RollupNodeIrregular:     {tally.ExplainedResponses, slices.Concat(node, revision, status, why), nil, plain},
		binnacle.RollupFailedRequests:    {tally.ExplainedResponses, slices.Concat(node, endpoint, backend, status, why), failed, plain},
		binnacle.RollupFailedCalls:       {tally.ExplainedCalls, slices.Concat(node, backend, why), nil, plain},
	}
}()

// RollupNames returns the names of all roll-ups.
func RollupNames() []string { return slices.Sorted(maps.Keys(rollups)) }

// Covers reports whether q is of a roll-up, and Rates counts all of it, even where the TSDB has its series too.
func (db *DB) Covers(q RateQuery) bool {
	_, ok := rollups[q.Name()]
	m := db.currentMeta()
	return ok && !q.Series && q.Window >= countedWindow && m.covers(q.Start-q.Window, q.end(q.Steps-1))
}

// counts reports whether r adds up the rows of s. Other services than gateways are only in the roll-ups by node.
func (r rollup) counts(s *Shape) bool {
	if s.Signal == tally.ServiceResponses {
		return r.signal == tally.Responses && slices.Contains(r.labels, binnacle.LabelInstance)
	}
	return s.Signal == r.signal && (r.only == nil || r.only(&s.Key))
}

func (r rollup) isCounter() bool { return r.labels[len(r.labels)-1] != binnacle.LabelOutcome }

func (r rollup) layout() *Shape {
	if r.isCounter() {
		return &Shape{Kind: Counter}
	}
	return seconds
}

func (r rollup) senderLabels(s *Sender, revision binnacle.Revision) labels.Labels {
	b := labels.NewBuilder(labels.EmptyLabels()).Set(binnacle.LabelGroup, string(s.Group))
	if slices.Contains(r.labels, binnacle.LabelInstance) {
		b.Set(binnacle.LabelInstance, string(s.Node))
	}
	if s.Managed && slices.Contains(r.labels, binnacle.LabelRevision) {
		b.Set(binnacle.LabelRevision, revision.String())
	}
	return b.Labels()
}

func (r rollup) shapeLabels(s *Shape) labels.Labels {
	b := labels.NewScratchBuilder(len(r.labels))
	add := func(name, text string, set bool) {
		if set && text != "" && slices.Contains(r.labels, name) {
			b.Add(name, text)
		}
	}
	k := &s.Key
	if k.Backend != "" {
		address, port := k.Backend.Split()
		add(tally.LabelAddress, address, true)
		add(tally.LabelPort, strconv.Itoa(port), port != 0)
	}
	add(tally.LabelMethod, k.Method, true)
	add(tally.LabelRoute, k.Route, true)
	add(binnacle.LabelOutcome, k.Outcome.String(), true)
	add(tally.LabelStatus, strconv.Itoa(k.Status), k.Status != 0 || r.signal == tally.Calls)
	add(reason.Label, string(k.Reason), true)
	add(tally.LabelDerived, "true", k.Derived)
	add(tally.LabelEmpty, "true", k.Empty)
	b.Sort()
	return b.Labels()
}
