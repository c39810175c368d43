package configdiff

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/paths/doors"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/krakendfile"
)

// Effects returns what follows from two configurations whatever their traffic, with its text. No
// gate would notice it: a browser refuses a response that was served, and exposed data fails nobody.
func Effects(before, after []byte) (found []api.Impact) {
	old, now := read(before), read(after)
	if old == nil || now == nil {
		return nil
	}
	add := func(kind, subject, format string, args ...any) {
		found = append(found, api.Impact{Kind: kind, Subject: subject, Text: fmt.Sprintf(format, args...)})
	}
	was, is := doors.NewPlan(old.Config.Endpoints, old.WrittenHosts()), doors.NewPlan(now.Config.Endpoints, now.WrittenHosts())
	for _, x := range is.Exposures(was) {
		if name := doors.Name(x.New); route.Identity(name) == route.Identity(doors.Name(x.Old)) {
			add(api.ImpactProtectionLost, name, "exposes at %s what its %s protected", name, words.And(x.Lacks))
		} else {
			add(api.ImpactProtectionLost, name, "lets %s make the call of %s without its %s", name, doors.Name(x.Old), words.And(x.Lacks))
		}
	}
	for _, p := range pairsOf(old, now) {
		if inputs := p.lostInputs(); len(inputs) > 0 {
			add(api.ImpactForwardingLost, doors.Name(p.is), "no longer forwards %s at %s", words.And(inputs), doors.Name(p.is))
		}
	}
	lost := lostOrigins(before, after)
	for _, origin := range slices.Sorted(maps.Keys(lost)) {
		pages := "the origin " + origin
		if origin == "*" {
			pages = "every origin"
		}
		add(api.ImpactOriginLost, origin, "no longer allows %s in security/cors for %s, so browsers there refuse the responses", pages, someEndpoints(lost[origin]))
	}
	found = slices.Concat(found, weakenedChecks(old, now, found), lostLimits(old, now), lostByBrowsers(old, now))
	for _, c := range is.NewClosures(was) {
		add(api.ImpactPathClosed, doors.Name(c.Endpoint), "makes %s respond with 400 to %s", doors.Name(c.Endpoint), c)
	}
	for _, t := range is.Takeovers(was) {
		add(api.ImpactPathTaken, doors.Name(t.Old), "lets the new %s take over requests from %s", doors.Name(t.New), doors.Name(t.Old))
	}
	return slices.CompactFunc(found, func(a, b api.Impact) bool { return a.Text == b.Text })
}

// read returns nil for what is no gateway's configuration.
func read(raw []byte) *krakendfile.File {
	source, err := krakendfile.NewSource("", raw)
	if err != nil {
		return nil
	}
	if f := krakendfile.Read(source, krakendfile.ToCheck); len(f.Faults) == 0 {
		return f
	}
	return nil
}

// lostOrigins returns the endpoints that no longer allow an origin, by that origin.
func lostOrigins(before, after []byte) map[string][]string {
	oldTop, oldEnds, _ := splitConfig(before) // what is not JSON has no endpoints
	newTop, newEnds, _ := splitConfig(after)
	lost, names := map[string][]string{}, renamed(oldEnds, newEnds)
	for name, was := range oldEnds {
		if name = cmp.Or(names[name], name); newEnds[name] == nil {
			continue
		}
		allowed := originsOf(newEnds[name], newTop)
		for _, origin := range originsOf(was, oldTop) {
			if allowed == nil || !blocks.AllowsOrigin(allowed, origin) {
				lost[origin] = append(lost[origin], name)
			}
		}
	}
	return lost
}

// originsOf returns the origins that the first of the owners with a policy allows, or nil.
func originsOf(owners ...any) (origins []string) {
	for _, owner := range owners {
		if policy, ok := blockIn(blocks.Such(func(b blocks.Block) bool { return b.ForBrowsers }), owner).(map[string]any); ok {
			list, _ := policy["allow_origins"].([]any)
			if len(list) == 0 {
				return []string{"*"}
			}
			for _, origin := range list {
				origins = append(origins, fmt.Sprint(origin))
			}
			break
		}
	}
	return origins
}
