package mistakes

import (
	"fmt"
	"slices"
	"time"

	"github.com/luraproject/lura/v2/encoding"

	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// This file finds what keeps the response of a backend from its client, and the filters that hide nothing.

// LacksTime reports whether no backend can respond within an endpoint's timeout. A bare number counts nanoseconds.
func LacksTime(e *effective.Endpoint) bool {
	return e.Config.Timeout < time.Millisecond && !e.MayRespondItself()
}

func (f *finder) responses(e *effective.Endpoint) {
	if why := e.EmptyBecause(); why != "" {
		f.broken(e, e.Pointer, "body", changes.Phrase{Before: "empties each response of ", After: ", because " + why})
	}
	if LacksTime(e) {
		p := changes.Phrase{Before: "gives ", After: ` less than a millisecond, so each request fails; a timeout needs a unit, as in "3s"`}
		f.broken(e, e.Pointer, "timeout", p)
	}
	if _, isOwn := e.Keys["cache_ttl"]; isOwn && lacksUnit(e.Config.CacheTTL) {
		f.say(Suspect, e, e.Pointer+"/cache_ttl", `cache_ttl is less than a millisecond; a duration needs a unit, as in "30s"`)
	}
	lacksHost := func(c *effective.Call) bool { return len(c.Config.Host) == 0 }
	if slices.ContainsFunc(e.Calls, lacksHost) && !e.MayRespondItself() {
		f.broken(e, e.Pointer, "host", changes.Phrase{Before: "names no host for a backend of ", After: ", so each call to it fails"})
	}
	if slices.ContainsFunc(e.Calls, (*effective.Call).LacksScheme) && !e.MayRespondItself() {
		p := changes.Phrase{
			Before: "has a host without a scheme beside disable_host_sanitize at a backend of ",
			After:  ", so each call to that host fails; begin it with http:// or https://",
		}
		f.broken(e, e.Pointer, "scheme", p)
	}
}

func flatmapOf(owner effective.Settings) any {
	return routing.ProxySetting(owner.Blocks, "flatmap_filter")
}

// flatmaps finds the operations at which Lura panics.
func (f *finder) flatmaps(e *effective.Endpoint) {
	check := func(owner effective.Settings) {
		operations, _ := flatmapOf(owner).([]any)
		for i, item := range operations {
			operation, _ := item.(map[string]any)
			args, _ := operation["args"].([]any)
			needsTwo := operation["type"] == "move" || operation["type"] == "append"
			if needsTwo && len(args) < 2 && !effective.HasReference(operation["args"]) {
				pointer := fmt.Sprintf("%s/flatmap_filter/%d", owner.PointerTo("proxy"), i)
				f.say(Broken, e, pointer, "%s in flatmap_filter needs two args, a source and a target, so each response fails", operation["type"])
			}
		}
	}
	if e.Output() == encoding.NOOP {
		return
	}
	if len(e.Calls) > 1 { // Lura skips the filter of an endpoint that merges nothing.
		check(e.Settings)
	}
	for _, c := range e.Calls {
		check(c.Settings)
	}
}

// filters names the lists of fields that hide nothing.
func (f *finder) filters(e *effective.Endpoint) {
	for _, c := range e.Calls {
		remote, key := c.Config, "deny"
		if len(remote.AllowList) > 0 {
			key = "allow"
		}
		switch pointer := c.Pointer + "/" + key; {
		case len(remote.AllowList)+len(remote.DenyList) == 0, e.IsCatchAll():
		case remote.Encoding == encoding.NOOP:
			f.say(Advice, e, pointer, "%s hides no field of a no-op response, as in KrakenD; use the encoding json", key)
		case !krakendfile.MeansOff(flatmapOf(c.Settings)):
			f.say(Advice, e, pointer, "%s hides no field beside a flatmap_filter, as in KrakenD; remove the fields with del in that filter", key)
		case remote.IsCollection && key == "deny" && !slices.Contains(remote.DenyList, "collection"):
			f.say(Advice, e, pointer, `deny hides no field of the items of is_collection, as in KrakenD; use a flatmap_filter with {"type": "del", "args": ["collection.*.FIELD"]}`)
		}
	}
}
