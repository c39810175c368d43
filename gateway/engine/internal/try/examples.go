package try

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/luraproject/lura/v2/config"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/examples"
	"github.com/binnacle-project/binnacle/internal/paths/doors"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// maxName bounds the name of an example, because previews store it.
const maxName = 100

// parallelExamples lets other examples go on while one waits for its backend.
const parallelExamples = 8

// Example is an item of an endpoint's @examples.
type Example struct {
	Endpoint *config.EndpointConfig
	// Before is the same example in the configuration that ran before. It is nil if the example is new or edited.
	Before *Example
	// Unchanged says that there is one, and that the endpoint is as it was too.
	Unchanged bool

	name, path string
	text       json.RawMessage
}

// Examples lists the examples of a file. It reads their text, in which numbers are exact.
func Examples(f *krakendfile.File) (all []Example) {
	var doc struct {
		Endpoints []struct {
			Extra struct {
				Examples []json.RawMessage `json:"@examples"`
			} `json:"extra_config"`
		} `json:"endpoints"`
	}
	if !bytes.Contains(f.Source.JSON, []byte(krakendfile.Examples)) {
		return nil
	}
	_ = json.Unmarshal(f.Source.JSON, &doc) // what is no list is a comment
	for i, e := range f.Config.Endpoints {
		if f.Endpoints[i] >= len(doc.Endpoints) {
			continue
		}
		for j, text := range doc.Endpoints[f.Endpoints[i]].Extra.Examples {
			var named struct{ Name string }
			_ = json.Unmarshal(text, &named) // running it reports a wrong type
			if text[0] == '{' {
				path := fmt.Sprintf("/endpoints/%d/%s/%s/%d", f.Endpoints[i], module.ExtraConfig, krakendfile.Examples, j)
				all = append(all, Example{Endpoint: e, name: cmp.Or(strings.ToValidUTF8(named.Name[:min(len(named.Name), maxName)], ""), "#"+strconv.Itoa(j+1)), path: path, text: text})
			}
		}
	}
	return all
}

// Same reports whether two examples say the same, however they are spaced.
func (e Example) Same(other Example) bool { return equal(decoded(e.text), decoded(other.text)) }

// Suite runs examples.
type Suite struct {
	Gateway  *Gateway
	Examples []Example
	// Baseline returns the gateway of Example.Before, or nil if it cannot be built.
	Baseline func() *Gateway
	// LiveCalls sends the reads that have no given response, at most Rate a second. Rate 0 is no limit.
	LiveCalls bool
	Rate      int
}

// Run returns the result of each example, in their order. Those of changed endpoints run first, and
// those that have not ended with ctx are untested.
func (s Suite) Run(ctx context.Context) []api.ExampleResult {
	pace := rate.NewLimiter(rate.Inf, 0)
	if s.Rate > 0 {
		pace = rate.NewLimiter(rate.Limit(s.Rate), s.Rate)
	}
	results := make([]api.ExampleResult, len(s.Examples))
	var running errgroup.Group
	running.SetLimit(parallelExamples)
	for _, changed := range []bool{true, false} {
		for i, e := range s.Examples {
			if changed == e.Unchanged {
				continue
			}
			running.Go(func() error {
				x := s.Gateway.newExchange()
				r := s.run(ctx, x, e, pace)
				if r.Outcome == api.ExampleFailed && s.excused(ctx, e, x, pace) {
					r.Outcome, r.Detail = api.ExampleUntested, "it fails under the earlier configuration too: "+r.Detail
				}
				results[i] = r
				return nil
			})
		}
	}
	_ = running.Wait() // none returns an error
	return results
}

func (s Suite) run(ctx context.Context, x *exchange, e Example, pace *rate.Limiter) api.ExampleResult {
	x.sendReads, x.pace = s.LiveCalls, pace
	r := api.ExampleResult{Endpoint: doors.Name(e.Endpoint), Name: e.name, Outcome: api.ExampleUntested, Detail: "the time for examples is up", Place: api.Place{Path: e.path}}
	if ctx.Err() == nil && sleep.For(ctx, pace.ReserveN(time.Now(), 0).Delay()) == nil {
		r.Outcome, r.Detail = x.runExample(ctx, e)
	}
	if r.Outcome == api.ExampleFailed && x.mismatches == nil {
		x.mismatches = []string{r.Detail}
	}
	r.Live = slices.ContainsFunc(x.calls, func(c *call) bool { return c.sent && c.response.status != 0 })
	if r.Detail != "" {
		r.Detail = x.masker().Path(r.Detail)
	}
	return r
}

// runExample returns an outcome and its detail.
func (x *exchange) runExample(ctx context.Context, e Example) (outcome, detail string) {
	var written any
	_ = json.Unmarshal(e.text, &written) // it is part of a JSON document
	if mistakes := examples.Mistakes(x.File.Source, e.path, written); len(mistakes) > 0 {
		return api.ExampleFailed, "the example is invalid at " + strings.TrimPrefix(mistakes[0].Path, e.path) + ": " + mistakes[0].Message
	}
	if !slices.Contains(x.Env.Config.Endpoints, e.Endpoint) {
		return api.ExampleUntested, "the endpoint cannot be isolated"
	}
	want, err := x.resolveExample(krakendfile.UnescapeReferences(e.text))
	if err != nil {
		return api.ExampleUntested, err.Error()
	}
	template := routing.Template(e.Endpoint.Endpoint)
	switch {
	case len(want.Backend) > len(e.Endpoint.Backend):
		return api.ExampleFailed, fmt.Sprintf("the example has %d items in backend, and the endpoint %d", len(want.Backend), len(e.Endpoint.Backend))
	case want.Request.Path == "" && strings.ContainsAny(template, "{*"):
		return api.ExampleFailed, "the example needs request.path, because the endpoint has parameters"
	case slices.ContainsFunc(want.Backend, func(b examples.Backend) bool {
		return b.Response != nil && !isStatus(cmp.Or(int(b.Response.Status), http.StatusOK))
	}):
		return api.ExampleFailed, "the status of a given response must be from 200 to 599"
	}
	x.backends = want.Backend
	err = x.serve(ctx, api.TryRequest{
		Method: cmp.Or(want.Request.Method, e.Endpoint.Method), Path: cmp.Or(want.Request.Path, template),
		Headers: multiple(want.Request.Headers), Body: want.Request.Text(),
	})
	if err != nil {
		return api.ExampleFailed, "the example's request is invalid: " + err.Error()
	}
	return x.judge(e.Endpoint, want)
}

// resolveExample decodes an example with the values of its references.
func (x *exchange) resolveExample(text []byte) (e examples.Example, err error) {
	var written examples.Example
	if err := cmp.Or(x.resolve(text, &e, nil), json.Unmarshal(text, &written)); err != nil {
		return e, err
	}
	e.Request.Path, err = x.resolvePath(written.Request.Path)
	for i := 0; i < len(e.Backend) && err == nil; i++ {
		e.Backend[i].Expect.Path, err = x.resolvePath(written.Backend[i].Expect.Path)
	}
	return e, err
}

func isStatus(status int) bool { return status >= 200 && status <= 599 }
