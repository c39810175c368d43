package changes

import (
	"maps"
	"reflect"
	"slices"

	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

// This file names the blocks that have no effect, or that have none on some editions and versions of KrakenD.

// An owner is the service, an endpoint or a backend in both files. The old settings are empty if it is new.
type owner struct {
	// endpoint is nil for the service.
	endpoint  *effective.Endpoint
	isBackend bool
	isNew     bool
	was, is   effective.Settings
	// call has the backend in both files, if the owner is one that both have.
	call callPair
}

// place is the text between the name of a setting and its endpoints.
func (o owner) place() string {
	if o.isBackend {
		return "at a backend of "
	}
	return "at "
}

// owners returns all of the new file.
func (c *comparison) owners() []owner {
	all := []owner{{was: c.old.Settings, is: c.now.Settings}}
	isPaired := map[any]bool{}
	for _, p := range c.pairs {
		isPaired[p.Is] = true
		all = append(all, owner{endpoint: p.Is, was: p.Was.Settings, is: p.Is.Settings})
		for _, call := range p.calls() {
			isPaired[call.is] = true
			all = append(all, owner{endpoint: p.Is, isBackend: true, was: call.was.Settings, is: call.is.Settings, call: call})
		}
	}
	for _, e := range c.now.Endpoints {
		if !isPaired[e] {
			all = append(all, owner{endpoint: e, isNew: true, is: e.Settings})
		}
		for _, call := range e.Calls {
			if !isPaired[call] {
				all = append(all, owner{endpoint: e, isBackend: true, isNew: true, is: call.Settings})
			}
		}
	}
	return all
}

// idleBlocks names such blocks where they are new or have changed.
func (c *comparison) idleBlocks() {
	for _, o := range c.owners() {
		note := func(name, format string, args ...any) {
			c.addAbout(name, o.endpoint, BlockIgnored, "", phrase(format, args...))
		}
		for _, name := range slices.Sorted(maps.Keys(o.is.Ignored)) {
			switch block := o.is.Ignored[name]; {
			case reflect.DeepEqual(block, o.was.Ignored[name]):
			case block.Why == effective.NeedsEnterprise:
				note(name, "has %s %s@, which only KrakenD Enterprise runs there", name, o.place())
			case block.Why == effective.Renamed:
				note(name, "has %s %s@, which KrakenD knows only as %s", name, o.place(), blocks.Find(name).Name)
			default:
				note(name, "has %s %s@, where it has no effect", name, o.place())
			}
		}
		for _, name := range slices.Sorted(maps.Keys(o.was.Ignored)) {
			if _, remains := o.is.Ignored[name]; !remains {
				note(name, "removes %s %s@, where %s ignored it", name, o.place(), c.now.Gateway.Title())
			}
		}
		if c.now.Gateway == effective.Binnacle {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(o.is.Blocks)) {
			if effective.IsEnterpriseBlock(name) && o.was.Blocks[name] == nil {
				note(name, "has %s %s@, which only KrakenD Enterprise runs", name, o.place())
			}
		}
		for _, name := range o.is.OldNames {
			wasKnown := isForKrakenD3(c.old) && slices.Contains(o.was.OldNames, name)
			if isForKrakenD3(c.now) && !wasKnown {
				note(name, "has version 4 and the old name %s %s@; KrakenD 3 ignores that block unless it is called %s", name, o.place(), blocks.Find(name).Name)
			}
		}
	}
}

func isForKrakenD3(f *effective.File) bool {
	return f.Keys["version"] == float64(4) || f.Keys["version"] == "4"
}
