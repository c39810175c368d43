package episodes

import (
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// The harmed requests of each group are incidents of their own. Production and staging call backends with the same
// names, so this file keeps their keys apart.

// isOf reports whether an incident is about one group alone. Versions up to 0.7 have stored some with several.
func (in *Incident) isOf(g binnacle.Group) bool {
	isOther := func(own binnacle.Group) bool { return own != g }
	return in.Group == g && !slices.ContainsFunc(in.Groups, isOther)
}

// hasRoom reports whether a group may have another incident. The limits hold for each group, so that none can use
// up those of another.
func (s *State) hasRoom(g binnacle.Group) bool {
	var open, kept int
	for _, in := range s.Incidents {
		if in.Group != g || in.isExpired {
			continue
		}
		kept++
		if in.closed.IsZero() {
			open++
		}
	}
	return open < history.MaxOpen && kept < history.KeptPerOpen*history.MaxOpen
}

// keyFor returns the key for a new incident of a group. It ends with that group if another one has the wanted key, or
// had it so lately that receivers may still have its alert.
func (s *State) keyFor(wanted string, g binnacle.Group) string {
	isOfOtherGroup := slices.ContainsFunc(s.Incidents, func(in *Incident) bool { return in.Key == wanted && !in.isOf(g) })
	if isOfOtherGroup && !strings.HasPrefix(wanted, history.UnreportedPrefix) {
		wanted += history.GroupSuffix(g)
	}
	return s.freeKey(wanted)
}

func (s *State) hasKey(key string) bool {
	return slices.ContainsFunc(s.Incidents, func(in *Incident) bool { return in.Key == key && !in.isExpired })
}

// freeKey returns a key, with a number if an incident has it already.
func (s *State) freeKey(wanted string) string {
	key := wanted
	for n := 2; s.hasKey(key); n++ {
		key = wanted + "/" + strconv.Itoa(n)
	}
	return key
}
