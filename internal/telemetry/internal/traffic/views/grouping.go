package views

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// This file tells a rowstore.Counter which rows belong to which series.

// labelsByKey has the labels of the keys of a Grouping.
type labelsByKey map[string]labels.Labels

// byLayout returns a key function that also tells apart attribute sets with different buckets.
func (all labelsByKey) byLayout(keyOf func(*rowstore.AttrSet) (string, bool)) func(*rowstore.AttrSet) (string, bool) {
	return func(s *rowstore.AttrSet) (string, bool) {
		key, ok := keyOf(s)
		if !ok {
			return "", false
		}
		withLayout := string(appendLayout([]byte(key), s))
		all[withLayout] = all[key]
		return withLayout, true
	}
}

// appendLayout appends what tells the buckets of s from others.
func appendLayout(key []byte, s *rowstore.AttrSet) []byte {
	key = append(key, byte(s.Kind))
	for _, bound := range s.Bounds {
		key = binary.LittleEndian.AppendUint64(key, math.Float64bits(bound))
	}
	return key
}

// seriesGrouping returns how to count the matching series of a metric by some labels, and the labels of its keys.
func (r snapshot) seriesGrouping(name string, matchers []*labels.Matcher, by []string) (rowstore.Grouping[string], labelsByKey) {
	by = slices.Sorted(slices.Values(by))
	roll, isRollup := rollups[name]
	_, matchers = splitMatchers(matchers, rowstore.NameLabel)
	ofSender, ofAttrSet := splitMatchers(matchers, rowstore.SenderLabels...)
	uses := func(names []string) bool {
		named, _ := splitMatchers(matchers, names...)
		return len(named) > 0 || slices.ContainsFunc(by, func(name string) bool { return slices.Contains(names, name) })
	}
	labelsOf := labelsByKey{}
	keyOf := func(ls labels.Labels, matchers []*labels.Matcher) (string, bool) {
		if !matches(matchers, ls) {
			return "", false
		}
		key := string(ls.BytesWithLabels(nil, by...))
		labelsOf[key] = ls
		return key, true
	}
	g := rowstore.Grouping[string]{
		Names: []string{name}, Nodes: uses(rowstore.NodeLabels), Endpoints: uses(rowstore.EndpointLabels), Raw: !isRollup,
		Sender:     func(s *rowstore.Sender) bool { return matches(ofSender, s.Labels) },
		SenderKey:  func(s *rowstore.Sender, _ binnacle.Revision) (string, bool) { return keyOf(s.Labels, nil) },
		AttrSetKey: func(s *rowstore.AttrSet) (string, bool) { return keyOf(s.Labels, ofAttrSet) },
	}
	if isRollup {
		ofRevision, ofAttrSet := splitMatchers(ofAttrSet, binnacle.LabelRevision)
		g.Names = slices.Sorted(maps.Keys(r.Metrics()))
		g.Sender = func(s *rowstore.Sender) bool { return matches(ofSender, roll.senderLabels(s, 0)) }
		g.SenderKey = func(s *rowstore.Sender, r binnacle.Revision) (string, bool) {
			return keyOf(roll.senderLabels(s, r), ofRevision)
		}
		g.AttrSetKey = func(s *rowstore.AttrSet) (string, bool) {
			if !roll.Counts(&s.Meaning) {
				return "", false
			}
			return keyOf(roll.attrLabels(roll.AttrKey(&s.Key)), ofAttrSet)
		}
	}
	return g, labelsOf
}
