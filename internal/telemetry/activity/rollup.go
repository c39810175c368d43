package activity

import (
	"slices"
	"strconv"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
)

// rollupKind is an index of views.Rollups, which defines the roll-ups. This file adds only what is
// peculiar to writing their series.
type rollupKind uint8

const numRollups = rollupKind(len(views.Rollups))

// The roll-ups that this package names.
var (
	rollupGroup             = rollupNamed(binnacle.RollupGroup)
	rollupNode              = rollupNamed(binnacle.RollupNode)
	rollupEndpoint          = rollupNamed(binnacle.RollupEndpoint)
	rollupBackend           = rollupNamed(binnacle.RollupBackend)
	rollupNodeBackend       = rollupNamed(binnacle.RollupNodeBackend)
	rollupNodeEven          = rollupNamed(binnacle.RollupNodeEven)
	rollupEndpointEven      = rollupNamed(binnacle.RollupEndpointEven)
	rollupNodeBackendEven   = rollupNamed(binnacle.RollupNodeBackendEven)
	rollupEndpointIrregular = rollupNamed(binnacle.RollupEndpointIrregular)
	rollupNodeIrregular     = rollupNamed(binnacle.RollupNodeIrregular)
)

func rollupNamed(name string) rollupKind {
	return rollupKind(slices.IndexFunc(views.Rollups[:], func(r views.Rollup) bool { return r.Name == name }))
}

func (kd rollupKind) def() *views.Rollup { return &views.Rollups[kd] }

// numerous reports whether the idle series of a roll-up are written only once a minute.
func (kd rollupKind) numerous() bool {
	return kd == rollupEndpoint || kd == rollupEndpointEven || kd == rollupNodeBackend
}

// rollupID names one series of a roll-up.
type rollupID struct {
	views.SenderKey
	views.AttrKey
	kind rollupKind
	late uint8 // from 1 on; see writer
}

// idOf returns the series of a sender's requests or calls.
func (kd rollupKind) idOf(o binnacle.Origin, k *tally.Key) rollupID {
	return rollupID{SenderKey: kd.def().SenderKey(o), AttrKey: kd.def().AttrKey(k), kind: kd}
}

func (id rollupID) labels() labels.Labels {
	ls := id.kind.def().Labels(id.SenderKey, id.AttrKey)
	if id.late == 0 {
		return ls
	}
	return labels.NewBuilder(ls).Set(tally.LabelLate, strconv.Itoa(int(id.late))).Labels()
}

// every returns the time between two samples outside a bake, in ms.
func (id rollupID) every() int64 {
	if id.late != 0 {
		return stepMillis
	}
	return id.kind.def().Every()
}

// lead returns how long a series is flat before it rises, in ms. Up to that window, the rates of
// series that begin and end add up to the rate of their sum. Written samples cost the engine
// something, so only the roll-ups with few series have a long lead.
func (id rollupID) lead() int64 {
	switch {
	case id.kind == rollupGroup, id.kind == rollupBackend:
		return keepAlive
	case id.kind.def().IsEven():
		return stepMillis
	}
	return 0
}
