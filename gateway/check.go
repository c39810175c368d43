package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"reflect"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine"
	"github.com/binnacle-project/binnacle/gateway/engine/configfile"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Check says every reason why a configuration file would not run here, and
// what would be ignored. It opens no port. An error means that the file could
// not be read.
func Check(ctx context.Context, file string) (faults, warnings []api.Fault, err error) {
	return checkFile(file, func(s *krakendfile.Source) (_, _ []api.Fault) { return engine.Inspect(ctx, s, true) })
}

// Lint is Check, but counts mistakes as faults, such as a misspelt key.
func Lint(ctx context.Context, file string) (faults, warnings []api.Fault, err error) {
	return checkFile(file, func(s *krakendfile.Source) (_, _ []api.Fault) { return engine.Lint(ctx, s) })
}

func checkFile(file string, inspect func(*krakendfile.Source) (faults, warnings []api.Fault)) (faults, warnings []api.Fault, err error) {
	s, err := configfile.Read(file, os.Environ())
	var broken *krakendfile.Error
	if errors.As(err, &broken) {
		return broken.Faults, emptyVariables(file), nil
	} else if err != nil {
		return nil, nil, err
	}
	faults, warnings = inspect(s)
	// What does not parse has its fault already.
	if len(faults) == 0 || faults[0].Stage != krakendfile.StageParse {
		if _, err := ParseBlock(s.JSON); err != nil {
			faults = append(faults, blockFaults(s, err)...)
		}
	}
	return faults, slices.Concat(warnings, referenceAdvice(s), emptyReferences(s), emptyVariables(file)), nil
}

// blockFaults returns the faults of a cluster block that ParseBlock has refused with err.
// Unknown keys and wrong types get their own lines.
func blockFaults(s *krakendfile.Source, err error) []api.Fault {
	const path = "/extra_config/" + binnacle.ConfigBlock
	var file struct {
		ExtraConfig map[string]any `json:"extra_config"`
	}
	r := krakendfile.NewReport(s)
	if json.Unmarshal(s.JSON, &file) == nil {
		fit := krakendfile.Fit{Report: r, Stage: krakendfile.StageInit, Closed: true}
		fit.Value(path, file.ExtraConfig[binnacle.ConfigBlock], reflect.TypeFor[Block]())
	}
	if len(r.Faults) == 0 {
		r.Fault(krakendfile.StageInit, path, "invalid cluster block: %v", err)
	}
	return r.Faults
}

// CheckRevision does it for a text that shall run on other machines: what it
// names of theirs, files, variables and what is each node's own, is not looked
// at.
func CheckRevision(ctx context.Context, text []byte) (faults, warnings []api.Fault) {
	s, err := krakendfile.NewSource("", text)
	if err != nil {
		return engine.FaultsOf(err), nil
	}
	return engine.Inspect(ctx, s, false)
}
