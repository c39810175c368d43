package engine

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Inspect returns a configuration's faults, and warnings about settings with no effect
// or a surprising one. Both are in file order. It is the one judge of configurations:
// Apply refuses what has faults here.
//
// here says that the configuration is to run on this machine, in this folder, so
// that the files which it names are looked at. Nothing is looked up on the
// network, and no script runs.
func Inspect(ctx context.Context, s *krakendfile.Source, here bool) (faults, warnings []api.Fault) {
	r := inspectSource(ctx, s, here)
	return r.Faults, r.Warnings
}

// Lint is Inspect for this machine, but counts mistakes as faults; see krakendfile.Report.Mistake.
func Lint(ctx context.Context, s *krakendfile.Source) (faults, warnings []api.Fault) {
	r := inspectSource(ctx, s, true)
	return append(r.Faults, r.Mistakes...), slices.DeleteFunc(r.Warnings, func(w api.Fault) bool { return slices.Contains(r.Mistakes, w) })
}

func inspectSource(ctx context.Context, s *krakendfile.Source, here bool) krakendfile.Report {
	f := read(s, krakendfile.ToCheck)
	if f.Document == nil {
		return krakendfile.Report{Faults: f.Faults}
	}
	found := mistakesIn(f)
	g, err := build(ctx, buildOptions{log: discard, dry: true, here: here, file: f})
	if err == nil {
		g.release()
	} else if ctx.Err() != nil { // the build may still be at work on f
		return krakendfile.Report{Faults: FaultsOf(err)}
	}
	warnOf(f, found)
	f.Sort()
	return f.Report
}

// ExclusiveCheck names a block of raw that protects an endpoint only in Binnacle's own gateway, or returns "".
func ExclusiveCheck(raw []byte) string {
	var doc map[string]any
	_ = json.Unmarshal(raw, &doc) // what is not JSON has no blocks
	for _, e := range module.Objects("", doc, "endpoints") {
		for _, extra := range module.Objects("", e, module.ExtraConfig) {
			for n := range table.Blocks(extra, module.AtEndpoint) {
				if n.Is(module.Exclusive) {
					return n.Name
				}
			}
		}
	}
	return ""
}

// FaultsOf returns the faults that an error of this package carries, or one that
// says the same.
func FaultsOf(err error) []api.Fault {
	var be *BuildError
	if errors.As(err, &be) {
		return be.Faults
	}
	return []api.Fault{{Stage: krakendfile.StageBuild, Message: err.Error()}}
}

// BuildError is a configuration that could not be built.
type BuildError = krakendfile.Error

// discard is the logger used when none is given.
var discard = slog.New(slog.DiscardHandler)
