package configdiff

import (
	"maps"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
)

// Impacts returns the kinds and subjects of the changes that can lock out clients. There are none
// unless both configurations are JSON.
func (c Change) Impacts() (found []api.Impact) {
	old, errBefore := c.old.split()
	now, errAfter := c.now.split()
	if errBefore != nil || errAfter != nil {
		return nil
	}
	byIdentity := map[string]any{}
	for name, e := range now.endpoints {
		byIdentity[route.Identity(name)] = e
	}
	for _, name := range slices.Sorted(maps.Keys(old.endpoints)) {
		is, kept := byIdentity[route.Identity(name)]
		restricts := func(b blocks.Block) bool {
			own := blockIn(b, is)
			return b.Restricts && own != nil && (changes.Tightens(b, blockIn(b, old.endpoints[name]), own) || changes.Tightens(b, blockIn(b, old.top), blockIn(b, now.top)))
		}
		if !kept {
			found = append(found, api.Impact{Kind: api.ImpactEndpointRemoved, Subject: name})
		} else if slices.ContainsFunc(blocks.All(), restricts) {
			found = append(found, api.Impact{Kind: api.ImpactEndpointRestricted, Subject: name})
		}
	}
	return append(found, keyImpacts(credentials.KeysIn(c.Before), credentials.KeysIn(c.After))...)
}

// blockIn returns a block of the service or of an endpoint, or nil.
func blockIn(b blocks.Block, owner any) any {
	fields, _ := owner.(map[string]any)
	extra, _ := fields["extra_config"].(map[string]any)
	return b.In(extra)
}

// keyImpacts returns one impact for each name that loses a key or a role.
func keyImpacts(before, after credentials.FileKeys) (found []api.Impact) {
	was, is := before.ByName(), after.ByName()
	for name, now := range before.RenamedIn(after) {
		is[name] = slices.Concat(is[name], is[now])
	}
	for _, name := range slices.Sorted(maps.Keys(was)) {
		lacksRole := func(role string) bool {
			return !slices.ContainsFunc(is[name], func(k *api.KeyDetails) bool { return slices.Contains(k.Roles, role) })
		}
		impact := api.Impact{Subject: name}
		switch {
		case len(is[name]) == 0:
			impact.Kind = api.ImpactKeyRemoved
		case len(is[name]) < len(was[name]):
			impact.Kind = api.ImpactKeyReplaced
		case slices.ContainsFunc(was[name], func(k *api.KeyDetails) bool { return slices.ContainsFunc(k.Roles, lacksRole) }):
			impact.Kind = api.ImpactKeyRestricted
		}
		found = append(found, impact)
	}
	rehashed := before.Scheme != after.Scheme && len(after.ByDigest)+len(after.Unresolved) >= len(before.ByDigest)+len(before.Unresolved)
	// Hashes can be compared only under one scheme, and not with references.
	for digest, k := range before.ByDigest {
		i, _ := slices.BinarySearchFunc(found, k.Name, func(a api.Impact, name string) int { return strings.Compare(a.Subject, name) })
		unresolved := slices.ContainsFunc(after.Unresolved, func(u *api.KeyDetails) bool { return u.Name == k.Name })
		switch kept := after.ByDigest[digest] != nil; {
		case rehashed && strings.HasPrefix(k.Name, "key-") && found[i].Kind == api.ImpactKeyRemoved: // it is named after its hash
			found[i].Kind = ""
		case !kept && !unresolved && before.Scheme == after.Scheme && found[i].Kind != api.ImpactKeyRemoved:
			found[i].Kind = api.ImpactKeyReplaced
		}
	}
	return slices.DeleteFunc(found, func(i api.Impact) bool { return i.Kind == "" })
}
