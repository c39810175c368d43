package trafficdb

import (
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
}

var rollups = func() map[string]rollup {
	var (
		node, revision, outcome = []string{binnacle.LabelInstance}, []string{binnacle.LabelRevision}, []string{binnacle.LabelOutcome}
		endpoint, backend       = []string{tally.LabelMethod, tally.LabelRoute}, []string{tally.LabelAddress, tally.LabelPort}
		status, why             = []string{tally.LabelStatus}, []string{reason.Label, tally.LabelDerived, tally.LabelEmpty}

		addressed = func(k *tally.Key) bool { return k.Backend != "" }
		failed    = func(k *tally.Key) bool { return k.Reason != "" }
		refused   = func(k *tally.Key) bool { return k.Outcome != binnacle.OK && (k.Status == 0 || k.Status >= 400) }
	)
	return map[string]rollup{
		binnacle.RollupGroup:             {tally.Responses, slices.Concat(revision, outcome), nil},
		binnacle.RollupNode:              {tally.Responses, slices.Concat(node, revision, outcome), nil},
		binnacle.RollupNodeEven:          {tally.Responses, slices.Concat(node, outcome), nil},
		binnacle.RollupEndpoint:          {tally.Responses, slices.Concat(endpoint, revision, outcome), nil},
		binnacle.RollupEndpointEven:      {tally.Responses, slices.Concat(endpoint, revision, outcome), nil},
		binnacle.RollupBackend:           {tally.Calls, slices.Concat(backend, revision, outcome), addressed},
		binnacle.RollupNodeBackend:       {tally.Calls, slices.Concat(node, backend, revision, outcome), addressed},
		binnacle.RollupNodeBackendEven:   {tally.Calls, slices.Concat(node, backend, outcome), addressed},
		binnacle.RollupErrorStatuses:     {tally.Calls, slices.Concat(node, backend, status), refused},
		binnacle.RollupEndpointIrregular: {tally.ExplainedResponses, slices.Concat(endpoint, revision, status, why), nil},
		binnacle.RollupNodeIrregular:     {tally.ExplainedResponses, slices.Concat(node, revision, status, why), nil},
		binnacle.RollupFailedRequests:    {tally.ExplainedResponses, slices.Concat(node, endpoint, backend, status, why), failed},
		binnacle.RollupFailedCalls:       {tally.ExplainedCalls, slices.Concat(node, backend, why), nil},
	}
}()

// HasRollup reports whether q is of a roll-up, and the store can count it for all gateways.
func (db *DB) HasRollup(q RateQuery) bool {
	_, ok := rollups[q.Name()]
	m := db.currentMeta()
	return ok && q.Window >= countedWindow && m.covers(q.Start-q.Window, q.end(q.Steps-1))
}

func (r rollup) counts(s *Shape) bool {
	return s.Signal == r.signal && (r.only == nil || r.only(&s.Key))
}

func (r rollup) layout() *Shape {
	if slices.Contains(r.labels, binnacle.LabelOutcome) {
		return seconds
	}
	return &Shape{Kind: Counter}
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
