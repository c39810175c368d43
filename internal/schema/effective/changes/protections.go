package changes

import (
	"maps"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// A node's own file stays on the node. This file reduces it to the kinds of its protections, and compares those with a revision.

// fieldFilter is the kind of a backend's allow or deny. One can replace the other.
const fieldFilter = "filter of fields"

// Protections returns the kinds of checks and filters that a file enforces.
func Protections(f *effective.File) *api.Protections {
	p := &api.Protections{Service: serviceChecks(f)}
	for _, e := range f.Endpoints {
		switch kinds := protectionsOf(e); {
		case len(kinds) == 0:
		case len(p.Endpoints) < api.MaxProtectedEndpoints:
			p.Endpoints = append(p.Endpoints, api.ProtectedEndpoint{Endpoint: e.Name, Kinds: kinds})
		default:
			p.More++
		}
	}
	return p
}

// serviceChecks leaves out the authenticators, whose block of the service only holds their settings.
func serviceChecks(f *effective.File) (kinds []string) {
	for _, b := range blocks.All() {
		if b.Restricts && b.Credential == "" && f.Blocks[b.Name] != nil {
			kinds = append(kinds, b.Name)
		}
	}
	return kinds
}

// protectionsOf returns the kinds of an endpoint and its backends, sorted.
func protectionsOf(e *effective.Endpoint) []string {
	kinds := map[string]bool{}
	addChecks(kinds, e.Settings)
	for _, call := range e.Calls {
		addChecks(kinds, call.Settings)
		if len(call.Config.AllowList)+len(call.Config.DenyList) > 0 {
			kinds[fieldFilter] = true
		}
	}
	if e.Validator != nil {
		for _, d := range e.Validator.Demands {
			if len(d.Values) > 0 && d.Obstacle == "" {
				kinds[effective.ValidatorBlock+"."+d.Key] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(kinds))
}

func addChecks(kinds map[string]bool, owner effective.Settings) {
	for name, block := range owner.Blocks {
		if !blocks.Find(name).Restricts {
			continue
		}
		kinds[name] = true
		settings, _ := block.(map[string]any)
		for _, key := range demands {
			if name != effective.ValidatorBlock && !krakendfile.MeansOff(settings[key]) {
				kinds[name+"."+key] = true
			}
		}
	}
}

// Unprotected returns what a file lacks of some protections, at the endpoints that get their requests.
func Unprotected(own *api.Protections, now *effective.File) (found []Change) {
	if lacks := lacking(own.Service, serviceChecks(now)); len(lacks) > 0 {
		p := phrase("removes %s from @, which the nodes enforce with their own files", words.And(lacks))
		found = append(found, Change{Kind: api.ImpactCheckLost, Subject: Service, Phrase: p})
	}
	kept, router := byName(now), newRouteTree(now.Endpoints)
	for _, was := range own.Endpoints {
		identity := route.Identity(was.Endpoint)
		is := kept[identity]
		if is == nil {
			is = router.receiver(strings.Split(identity, "/"))
		}
		if is == nil {
			continue
		}
		if lacks := lacking(was.Kinds, protectionsOf(is)); len(lacks) > 0 {
			p := phrase("serves @ without the %s that the nodes enforce with their own files", words.And(lacks))
			found = append(found, Change{Kind: api.ImpactProtectionLost, Subject: is.Name, Phrase: p, Endpoints: []string{is.Name}})
		}
	}
	return found
}

// lacking returns the kinds of was that is lacks. It names no setting of a block that is missing as a whole.
func lacking(was, is []string) (lacks []string) {
	for _, kind := range was {
		block, setting, isSetting := strings.Cut(kind, ".")
		switch {
		case slices.Contains(is, kind):
		case !isSetting:
			lacks = append(lacks, shown(kind))
		case slices.Contains(is, block):
			lacks = append(lacks, shown(setting+" of "+block))
		}
	}
	return lacks
}
