package incident

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// The harmed requests of each group are incidents of their own. Production and staging call backends with the same
// names, so this file keeps their keys apart.

// isOf reports whether an incident is about one group alone. Versions up to 0.7 have stored some with several.
func (in *incident) isOf(g binnacle.Group) bool {
	isOther := func(own binnacle.Group) bool { return own != g }
	return in.Group == g && !slices.ContainsFunc(in.Groups, isOther)
}

// hasRoom reports whether a group may have another incident. The limits hold for each group, so that none can use
// up those of another.
func (w *Watcher) hasRoom(g binnacle.Group) bool {
	var open, kept int
	for _, in := range w.incidents {
		if in.Group != g {
			continue
		}
		kept++
		if in.closed.IsZero() {
			open++
		}
	}
	return open < history.MaxOpen && kept < history.KeptPerOpen*history.MaxOpen
}

// keyFor returns the key for a new incident of a group. It ends with that group if another one uses the wanted key.
func (w *Watcher) keyFor(wanted string, g binnacle.Group, now time.Time) string {
	if w.isOfOtherGroup(wanted, g, now) {
		wanted += history.GroupSuffix(g)
	}
	return w.freeKey(wanted)
}

// isOfOtherGroup reports whether another group has an incident with a key, or had one so lately that receivers may
// still have its alert.
func (w *Watcher) isOfOtherGroup(key string, g binnacle.Group, now time.Time) bool {
	if slices.ContainsFunc(w.incidents, func(in *incident) bool { return in.Key == key && !in.isOf(g) }) {
		return true
	}
	s := w.history.Latest(key)
	return s != nil && s.Group != g && now.Sub(cmp.Or(s.Until, now)) < 2*reopenWithin
}

func (w *Watcher) hasKey(key string) bool {
	return slices.ContainsFunc(w.incidents, func(in *incident) bool { return in.Key == key })
}

// freeKey returns a key, with a number if an incident has it already.
func (w *Watcher) freeKey(wanted string) string {
	key := wanted
	for n := 2; w.hasKey(key); n++ {
		key = wanted + "/" + strconv.Itoa(n)
	}
	return key
}

// yieldKeys renames the incidents whose keys the leader has given to other groups. Managers can see two groups fail in
// different orders.
func (w *Watcher) yieldKeys(open map[string]history.Stored) {
	for _, in := range w.incidents {
		s, isStored := open[in.Key]
		if isStored && !in.IsUnreported() && s.Group != in.Group {
			in.Key = w.freeKey(in.Key + history.GroupSuffix(in.Group))
		}
	}
}

// Companions returns the other groups that show the symptom of an alert's incident, and so may be about to get one.
func (w *Watcher) Companions(a api.Alert) []binnacle.Group {
	r := w.recordOf(a)
	if r == nil || len(r.Causes) == 0 {
		return nil
	}
	// A stock gateway often exports only this often.
	const lately = harm.BlockLength + harm.ReportDelay

	groups := w.detector.GroupsWith(r.Causes[0].Symptom, time.Now().Add(-lately))
	return slices.DeleteFunc(groups, func(g binnacle.Group) bool { return g == r.Group })
}
