package doors

import (
	"fmt"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"

	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
)

// HasChecks reports whether e can refuse a request, or withholds fields of a response.
func HasChecks(e *config.EndpointConfig) bool { return (&Door{Endpoint: e}).avoidedBy(nil) }

// Unmet names the blocks of e that decide who may call, and that could refuse a request which has
// passed the blocks in own.
func Unmet(e *config.EndpointConfig, own config.ExtraConfig) []string {
	return unmet(e.ExtraConfig, own, func(b blocks.Block) bool { return b.Restricts })
}

func unmet(extra, own config.ExtraConfig, counts func(blocks.Block) bool) (names []string) {
	for key, block := range extra {
		if b := blocks.Find(key); counts(b) && !b.Implies(b.In(own), block) {
			names = append(names, b.Name)
		}
	}
	slices.Sort(names)
	return names
}

// avoidedBy reports whether a request that has passed the blocks in own could still fail a check of d.
func (d *Door) avoidedBy(own config.ExtraConfig) bool {
	if d.renamed {
		return Unmet(d.Endpoint, own) != nil
	}
	return unmet(d.Endpoint.ExtraConfig, own, func(b blocks.Block) bool { return b.Guards }) != nil ||
		slices.ContainsFunc(d.Endpoint.Backend, func(r *config.Backend) bool {
			return len(r.AllowList)+len(r.DenyList) > 0 || unmet(r.ExtraConfig, nil, restrictsCalls) != nil
		})
}

func restrictsCalls(b blocks.Block) bool { return b.Restricts && b.AtBackend }

// isRewritten reports whether a script or a modifier may send the calls of e elsewhere than their patterns say.
func isRewritten(e *config.EndpointConfig) bool {
	modifies := func(b blocks.Block) bool { return strings.HasPrefix(b.Name, "modifier/") }
	return slices.ContainsFunc(e.Backend, func(r *config.Backend) bool { return unmet(r.ExtraConfig, nil, modifies) != nil })
}

// HasField reports whether entry is the field or an object around it.
func HasField(entry, field string) bool {
	return entry == "*" || entry == field || strings.HasPrefix(field, entry+".")
}

// Hides reports whether a field in the response of one of e's backends is kept from clients. As in
// Lura, a backend's flatmap_filter replaces allow, and allow replaces deny.
func Hides(e *config.EndpointConfig, b *config.Backend, field string) bool {
	covers := func(list []string, field string) bool {
		return slices.ContainsFunc(list, func(entry string) bool { return HasField(entry, field) })
	}
	merged, _ := deletions(e.ExtraConfig)
	switch deleted, flattens := deletions(b.ExtraConfig); {
	case b.Encoding == encoding.NOOP:
		return false
	case b.Encoding == encoding.STRING && field != "content": // That one field holds the whole text.
		return false
	case len(e.Backend) > 1 && covers(merged, strings.TrimPrefix(b.Group+"."+field, ".")):
		return true
	case flattens:
		return covers(deleted, field)
	case len(b.AllowList) > 0:
		return !covers(b.AllowList, field) && !slices.ContainsFunc(b.AllowList, func(entry string) bool { return HasField(field, entry) })
	}
	return covers(b.DenyList, field)
}

// deletions returns the fields that a flatmap_filter deletes, and reports whether there is one.
func deletions(extra config.ExtraConfig) (fields []string, ok bool) {
	operations, _ := routing.ProxySetting(extra, "flatmap_filter").([]any)
	for _, item := range operations {
		op, _ := item.(map[string]any)
		args, _ := op["args"].([]any)
		if op["type"] == "del" {
			for _, arg := range args {
				fields = append(fields, fmt.Sprint(arg))
			}
		}
	}
	return fields, len(operations) > 0
}

// lostFilters names the filters of the call d that the call other lacks.
func (d *Door) lostFilters(other *Door) (lost []string) {
	shown := func(field string) bool {
		return Hides(d.Endpoint, d.Backend, field) && !Hides(other.Endpoint, other.Backend, field)
	}
	deleted, _ := deletions(d.Backend.ExtraConfig)
	if len(d.Backend.AllowList) > 0 && shown("") { // any field that it does not list
		lost = append(lost, "allow")
	}
	if slices.ContainsFunc(d.Backend.DenyList, shown) {
		lost = append(lost, "deny")
	}
	if slices.ContainsFunc(deleted, shown) {
		lost = append(lost, "flatmap_filter")
	}
	return lost
}
