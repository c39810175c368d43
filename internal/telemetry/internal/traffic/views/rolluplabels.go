package views

import (
	"math/bits"
	"strconv"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// dimensions is a set of what tells the series of a roll-up apart. The group always does.
type dimensions uint8

const (
	byInstance dimensions = 1 << iota
	byRevision
	byRoute
	byBackend
	byOutcome
	byStatus
	byReason
)

var labelsOfDimension = map[dimensions][]string{
	byInstance: {binnacle.LabelInstance},
	byRevision: {binnacle.LabelRevision},
	byRoute:    {tally.LabelMethod, tally.LabelRoute},
	byBackend:  {tally.LabelAddress, tally.LabelPort},
	byOutcome:  {binnacle.LabelOutcome},
	byStatus:   {tally.LabelStatus},
	byReason:   {reason.Label, tally.LabelDerived, tally.LabelEmpty},
}

func (r *Rollup) has(d dimensions) bool { return r.by&d != 0 }

// labelNames returns the labels that the series of r can have, in no order.
func (r *Rollup) labelNames() []string {
	all := []string{binnacle.LabelGroup}
	for d, names := range labelsOfDimension {
		if r.has(d) {
			all = append(all, names...)
		}
	}
	return all
}

// A SenderKey has the labels of a roll-up's series that follow from the gateway.
type SenderKey struct {
	Group    binnacle.Group
	Node     binnacle.NodeID
	Revision binnacle.Revision
	// HasRevision tells a node that runs its own file from a gateway that is no node.
	HasRevision bool
}

// An AttrKey has the labels of a roll-up's series that follow from the requests or calls.
type AttrKey struct {
	Method, Route  string
	Backend        binnacle.BackendID
	Reason         reason.Reason
	Status         int32
	Outcome        binnacle.Outcome
	Derived, Empty bool
}

// SenderKey returns the fields of a gateway that r keeps.
func (r *Rollup) SenderKey(from binnacle.Origin) SenderKey {
	key := SenderKey{Group: from.Group}
	if r.has(byInstance) {
		key.Node = from.Node
	}
	if r.has(byRevision) && from.Managed {
		key.Revision = from.Revision
		key.HasRevision = true
	}
	return key
}

// AttrKey returns the fields of k that r keeps.
func (r *Rollup) AttrKey(k *tally.Key) (key AttrKey) {
	if r.has(byRoute) {
		key.Method = k.Method
		key.Route = k.Route
	}
	if r.has(byBackend) {
		key.Backend = k.Backend
	}
	if r.has(byOutcome) {
		key.Outcome = k.Outcome
	}
	if r.has(byStatus) {
		key.Status = int32(k.Status)
	}
	if r.has(byReason) {
		key.Reason = k.Reason
		key.Derived = k.Derived
		key.Empty = k.Empty
	}
	return key
}

// Labels returns the labels of a series of r, with its name.
func (r *Rollup) Labels(sender SenderKey, attrs AttrKey) labels.Labels {
	return join(labels.FromStrings(rowstore.NameLabel, r.Name), sender.labels(), r.attrLabels(attrs))
}

func (r *Rollup) senderLabels(s *rowstore.Sender, revision binnacle.Revision) labels.Labels {
	return r.SenderKey(binnacle.Origin{Managed: s.Managed, Group: s.Group, Node: s.Node, Revision: revision}).labels()
}

func (k SenderKey) labels() labels.Labels {
	b := labels.NewBuilder(labels.EmptyLabels())
	b.Set(binnacle.LabelGroup, string(k.Group))
	b.Set(binnacle.LabelInstance, string(k.Node))
	if k.HasRevision {
		b.Set(binnacle.LabelRevision, k.Revision.String())
	}
	return b.Labels()
}

func (r *Rollup) attrLabels(k AttrKey) labels.Labels {
	b := labels.NewScratchBuilder(bits.OnesCount8(uint8(r.by)))
	add := func(name, text string, set bool) {
		if set && text != "" {
			b.Add(name, text)
		}
	}
	if k.Backend != "" {
		address, port := k.Backend.Split()
		add(tally.LabelAddress, address, true)
		add(tally.LabelPort, strconv.Itoa(port), port != 0)
	}
	add(tally.LabelMethod, k.Method, true)
	add(tally.LabelRoute, k.Route, true)
	add(binnacle.LabelOutcome, k.Outcome.String(), r.has(byOutcome))
	showsNoResponse := r.has(byStatus) && r.signal == tally.Calls
	add(tally.LabelStatus, strconv.Itoa(int(k.Status)), k.Status != 0 || showsNoResponse)
	add(reason.Label, string(k.Reason), true)
	add(tally.LabelDerived, "true", k.Derived)
	add(tally.LabelEmpty, "true", k.Empty)
	b.Sort()
	return b.Labels()
}
