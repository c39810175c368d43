package engine

import (
	"context"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Violations returns the faults that a merged and resolved revision has on this machine
// only because l does not permit its files or Lua libraries. Like Check, it opens no
// port and runs no script. An error means that the revision could not be examined.
func (l *Leave) Violations(ctx context.Context, raw []byte, ref api.RevisionRef) ([]api.Fault, error) {
	source, err := krakendfile.NewSource("", raw)
	if err != nil {
		return nil, err
	}
	faultsUnder := func(l *Leave) []api.Fault {
		g, err := build(ctx, buildOptions{log: discard, dry: true, here: true, ref: ref, leave: l, file: read(source, krakendfile.ToRun)})
		if err != nil {
			return FaultsOf(err)
		}
		g.release()
		return nil
	}
	faults := faultsUnder(l)
	if len(faults) > 0 {
		unrelated := faultsUnder(nil)
		faults = slices.DeleteFunc(faults, func(f api.Fault) bool { return slices.Contains(unrelated, f) })
	}
	return faults, ctx.Err()
}
