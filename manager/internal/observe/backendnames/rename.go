package backendnames

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// A backend is renamed if all hosts of a name get one other name, whether the team or traces have given either.

// A Follower keeps objects that name backends, such as silences.
type Follower interface {
	// RenameBackend gives them another name for the caller of ctx, and says which it has changed.
	RenameBackend(ctx context.Context, from, to string) (moved []string, _ error)
}

// renames returns the new name of each one that a change has replaced.
func renames(before, after *Directory) map[string]string {
	found := map[string]string{}
	for _, name := range before.Names() {
		if len(after.HostsOf(name)) > 0 {
			continue
		}
		var next []string
		for _, id := range before.HostsOf(name) {
			next = append(next, after.NameOf(id))
		}
		if heir := only(distinct(next)); heir != "" && before.IsName(name) {
			found[name] = heir
		}
	}
	return found
}

// carryAlong moves the silences and marks of renamed backends. The names are stored already, so a failure is a warning.
func (a API) carryAlong(ctx context.Context, renamed map[string]string) (moved, warnings []string) {
	for _, from := range slices.Sorted(maps.Keys(renamed)) {
		for _, f := range a.Followers {
			some, err := f.RenameBackend(ctx, from, renamed[from])
			moved = append(moved, some...)
			if err != nil {
				warnings = append(warnings, fmt.Sprintf("Some silences or marks still name %s, and cover nothing: %v.", from, err))
			}
		}
	}
	return moved, warnings
}
