package gateway

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine"
	"github.com/binnacle-project/binnacle/gateway/engine/configfile"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Try serves one request with a configuration file, without opening a port, and explains it.
// References get the values of this machine. If the file has faults, the error is a
// *krakendfile.Error. The process must serve no traffic, because its scripts are isolated.
func Try(ctx context.Context, file string, r api.TryRequest) (api.TryResult, error) {
	t, source, err := newTrial(ctx, file)
	if err != nil {
		return api.TryResult{}, err
	}
	defer t.Close()
	result, err := t.Try(ctx, r)
	for _, a := range append(referenceAdvice(source), emptyReferences(source)...) {
		if !strings.HasPrefix(a.Path, "/endpoints/") || result.Endpoint != nil && strings.HasPrefix(a.Path, result.Endpoint.Path+"/") {
			result.Notes = append(result.Notes, api.TryNote{Text: "A try fills in references as a node does, but " + a.Message, Place: api.Place{Path: a.Path}})
		}
	}
	result.Locate(source.Place)
	return result, err
}

// RunExamples is Try for all @examples of the file. liveCalls sends the reads that have no given response.
func RunExamples(ctx context.Context, file string, liveCalls bool) ([]api.ExampleResult, error) {
	t, source, err := newTrial(ctx, file)
	if err != nil {
		return nil, err
	}
	defer t.Close()
	results := t.Examples(ctx, engine.ExampleOptions{LiveCalls: liveCalls})
	for i := range results {
		results[i].Line, _ = source.Place(results[i].Path)
	}
	return results, nil
}

func newTrial(ctx context.Context, file string) (*engine.Trial, *krakendfile.Source, error) {
	source, err := configfile.Read(file, os.Environ())
	if err != nil {
		return nil, nil, err
	}
	c := engine.PreviewConfig{Allow: krakendfile.AllowList{Env: []string{"*"}, Files: []string{"/"}}}
	filled, err := resolve(source.JSON, c.Allow)
	var t *engine.Trial
	c.Raw, c.Substitutions = filled.raw, filled.substitutions
	if err == nil {
		engine.InterceptScriptCalls(true)
		t, err = engine.NewTrial(ctx, c, nil)
	}
	if err == nil {
		return t, source, nil
	}
	if faults, _ := engine.Inspect(ctx, source, true); len(faults) > 0 { // these have the lines of the file as it is written
		err = &krakendfile.Error{Faults: faults}
	}
	return nil, nil, fmt.Errorf("%s: %w", file, err)
}
