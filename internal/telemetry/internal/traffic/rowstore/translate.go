package rowstore

import (
	"cmp"
	"time"

	"github.com/binnacle-project/binnacle"

	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// This file applies package krakend to the new increases of a stock gateway.
//
// What a node would count in another way moves to a twin of its attribute set, which has the same labels and
// another meaning. Only counted rows move. So the gateway's own series keep their samples, and their sums by
// labels, while all readers of meanings see the translation.

var proxyStage = familyOf(krakend.SeriesProxy)

// newIncreases yields the index and the attribute set of each counted row that is not settled yet.
func (w *Writer) newIncreases(yield func(int, *AttrSet) bool) {
	for i, end := w.settled, len(w.rows); i < end; i++ {
		r := &w.rows[i]
		if !r.flags.has(counted) || r.attrSet == heartbeatID {
			continue
		}
		if !yield(i, w.db.attrSets.byID[r.attrSet]) {
			return
		}
	}
}

func (w *Writer) needsTranslation() bool {
	for _, s := range w.newIncreases {
		if krakend.NeedsTranslation(s.Signal, s.Key.Status, s.stage) {
			return true
		}
	}
	return false
}

// addHosts gives the calls of an old version the hosts that its spans have named.
func (w *Writer) addHosts() {
	for i, s := range w.newIncreases {
		if !krakend.LacksHost(s.Signal, &s.Key) || w.rows[i].Count == 0 {
			continue
		}
		meaning := s.Meaning
		meaning.Key.Backend = w.db.o.Hosts.Of(w.p.service, s.Labels)
		if meaning.Key.Backend != "" {
			w.moveToTwin(i, s, meaning, w.rows[i].Count)
		}
	}
}

func (w *Writer) translate() {
	if !w.p.isKrakenD() {
		return
	}
	w.p.service = cmp.Or(w.ServiceName, w.p.service, w.p.Labels.Get(binnacle.LabelJob))
	w.addHosts()
	if !w.needsTranslation() {
		return
	}
	increase := func(i int, s *AttrSet) krakend.Increase {
		return krakend.Increase{Signal: s.Signal, Key: &s.Key, Series: s.Labels, Stage: s.stage, N: w.rows[i].Count}
	}
	w.layers.Reset()
	for i, s := range w.newIncreases {
		w.layers.Add(increase(i, s))
	}
	hasProxyStage := w.p.metrics[proxyStage] != nil
	for i, s := range w.newIncreases {
		if signal, key, n := w.layers.Translate(increase(i, s), hasProxyStage); n > 0 {
			w.moveToTwin(i, s, Meaning{Signal: signal, Key: key}, n)
		}
	}
	for c := range w.layers.Incomplete(w.knownOf) {
		w.report.Add(tally.Incomplete, c)
	}
}

// knownOf returns what earlier exports and the spans show of an endpoint.
func (w *Writer) knownOf(method, route string) (krakend.History, krakend.Evidence) {
	// The times of spans are not corrected.
	since := time.UnixMilli(min(w.from, w.Time) - w.p.shift)
	until := time.UnixMilli(w.Time - w.p.shift)
	return w.db.historyLocked(method, route, w.Time), w.db.o.Omissions.Of(w.p.service, method, route, since, until)
}

// History returns what the series of stock gateways have shown of an endpoint.
func (db *DB) History(method, route string) krakend.History {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.historyLocked(method, route, time.Now().UnixMilli())
}

func (db *DB) historyLocked(method, route string, now int64) (h krakend.History) {
	for _, s := range db.attrSets.ofHistory[route] {
		if now-(s.usedOn+traffic.Day) < krakend.HistoryLength.Milliseconds() {
			h.Add(method, krakend.Increase{Signal: s.Signal, Key: &s.Key, Series: s.Labels, Stage: s.stage})
		}
	}
	return h
}

// moveToTwin gives n of a row's requests another meaning. Their durations are a fair share of the row's.
func (w *Writer) moveToTwin(i int, s *AttrSet, meaning Meaning, n uint64) {
	const roundToNearest = 0.5

	twin := w.db.internLocked(&AttrSet{Labels: s.Labels, Kind: s.Kind, Bounds: s.Bounds, Micro: s.Micro, Meaning: meaning})
	r := w.rows[i]
	w.touch(twin, r.At)
	var rest, moved traffic.Value
	rest.Add(&r.Packed, 1)
	increases.Take(&moved, &rest, n, roundToNearest)
	w.rows[i].flags &^= counted
	w.row(twin, r.At, counted|r.flags&hidden, w.arena.Pack(&moved))
	if rest.Count > 0 {
		w.row(s, r.At, counted|r.flags&hidden, w.arena.Pack(&rest))
	}
}

// isUnreadStage reports whether a point is the first that the store gets of a stage that has been running.
// Version 0.5 left the stages out if it kept no samples, so their values are only baselines.
func (w *Writer) isUnreadStage(m *metric, s *AttrSet, p *increases.Point) bool {
	return s.stage != nil && m.Hidden && m.Newest == 0 && max(p.Start, w.p.First) < w.db.opened
}
