package preview

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/luraproject/lura/v2/config"
	"golang.org/x/time/rate"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const (
	// parallelSamples lets other samples go on while one waits for its recorded latency.
	parallelSamples = 8
	// samplesPerSecond and liveCallsPerSecond are the rates of one node.
	samplesPerSecond, liveCallsPerSecond = 100, 10
	// reportInterval grows by reportTimePerEndpoint, so that reports cost little at any size.
	reportInterval, reportTimePerEndpoint = 500 * time.Millisecond, time.Millisecond
)

// Side is an isolated configuration.
type Side struct {
	Handler      http.Handler
	WriteTimeout time.Duration
	Probes       []Probe
}

// A Probe tries something outside the node that an endpoint depends on. A preview runs those that
// only the candidate has.
type Probe struct {
	Endpoint *config.EndpointConfig
	// Name is shown, and has no values. Target is not shown, and is equal for equal probes.
	Name, Target string
	Run          func(context.Context) error
}

// Budget limits the CPU time of a Comparer.
type Budget interface {
	// Begin waits until a sample of that many bytes may be compared. It returns false if ctx ends first.
	Begin(ctx context.Context, bytes int) (end func(), ok bool)
}

// Comparer replays the samples of a Sampler.
type Comparer struct {
	Running, Candidate Side
	// Endpoints are those of both sides, with what is known of them in advance.
	Endpoints []api.PreviewEndpoint
	// Untested is api.PreviewFindings.Untested.
	Untested  []string
	Names     Names
	Samples   int
	LiveCalls bool
	Duration  time.Duration
	Budget    Budget

	live   *liveCalls // nil without LiveCalls
	scores *scoreboard
}

// Run compares until Duration has passed, ctx ends or the Sampler closes conn. It calls report at
// the start, at intervals and at the end. It closes conn.
func (c *Comparer) Run(ctx context.Context, conn io.ReadWriteCloser, report func(api.PreviewFindings)) error {
	ctx, cancel := context.WithTimeout(ctx, c.Duration)
	defer cancel()
	defer conn.Close()
	context.AfterFunc(ctx, func() { conn.Close() })
	encoder := gob.NewEncoder(conn)
	if err := encoder.Encode(c.plan()); err != nil {
		return fmt.Errorf("send the plan to the worker: %w", err)
	}
	c.scores = new(scoreboard)
	if c.LiveCalls {
		c.live = &liveCalls{Limiter: rate.NewLimiter(liveCallsPerSecond, liveCallsPerSecond)}
	}
	results, samples := newTally(c.Endpoints, c.Untested), make(chan *sample)
	pace := rate.NewLimiter(samplesPerSecond, maxSlots)
	var wg sync.WaitGroup
	var acks sync.Mutex
	for range parallelSamples {
		wg.Go(func() {
			for s := range samples {
				if r, ok := c.compareWithin(ctx, pace, s); ok {
					results.add(s.Endpoint, r)
					acks.Lock()
					_ = encoder.Encode(ack{s.Endpoint, r.skipped == ""}) // reading fails too then
					acks.Unlock()
				}
			}
		})
	}
	wg.Go(func() {
		report(results.findings())
		for sleep.For(ctx, reportInterval+time.Duration(len(c.Endpoints))*reportTimePerEndpoint) == nil {
			report(results.findings())
		}
	})
	err := receive(conn, samples)
	if ctx.Err() != nil {
		err = nil
	}
	cancel()
	wg.Wait()
	report(results.findings())
	return err
}

// errSamplerGone means that the worker stopped sampling before the time was up.
var errSamplerGone = errors.New("its worker or its configuration was replaced")

// receive passes samples on until conn ends, and then closes the channel.
func receive(conn io.Reader, samples chan<- *sample) error {
	defer close(samples)
	for decoder := gob.NewDecoder(conn); ; {
		s := new(sample)
		if decoder.Decode(s) != nil {
			return errSamplerGone
		}
		samples <- s
	}
}

// plan adds the preflight requests of each path to the endpoints.
func (c *Comparer) plan() plan {
	p := plan{Samples: c.Samples, Duration: c.Duration + time.Second} // the Comparer ends first
	byName := map[string]planned{}
	add := func(name string, e api.PreviewEndpoint) {
		have := byName[name]
		byName[name] = planned{Name: name, First: have.First || e.Change != "", Never: have.Never || e.NotPreviewed != ""}
	}
	for _, e := range c.Endpoints {
		add(e.Endpoint, e)
		if _, path, _ := strings.Cut(e.Endpoint, " "); strings.HasPrefix(path, "/") {
			add(http.MethodOptions+" "+path, e)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		p.Endpoints = append(p.Endpoints, byName[name])
	}
	return p
}

// compareWithin waits until the limits allow another sample. ok is false if ctx has ended.
func (c *Comparer) compareWithin(ctx context.Context, pace *rate.Limiter, s *sample) (r result, ok bool) {
	if sleep.For(ctx, pace.Reserve().Delay()) != nil {
		return r, false
	}
	if s.Skip != "" {
		return result{skipped: s.Skip}, true
	}
	r = c.compare(ctx, s)
	return r, ctx.Err() == nil
}

// paced runs a few replays of s once the limits on calls and CPU time allow it. It returns false
// if ctx has ended.
func (c *Comparer) paced(ctx context.Context, s *sample, replays func()) bool {
	if c.live != nil && sleep.For(ctx, c.live.ReserveN(time.Now(), 0).Delay()) != nil {
		return false
	}
	bytes := len(s.Body.Data)
	for _, call := range s.Calls {
		bytes += len(call.Response.Data)
	}
	end, ok := c.Budget.Begin(ctx, bytes)
	if !ok {
		return false
	}
	defer end()
	replays()
	return ctx.Err() == nil
}

// comparison is one sample on its way through the steps that the package's comment describes.
type comparison struct {
	control, candidate *replay
	calls, responses   []difference
	skipped            string
}

func (c *Comparer) compare(ctx context.Context, s *sample) result {
	var x comparison
	if !c.paced(ctx, s, func() { x = c.replayBoth(ctx, s) }) || x.skipped != "" {
		return result{skipped: x.skipped}
	}
	x.responses = c.causedByCandidate(ctx, x)
	if x.candidate.sentCalls() && c.live.hasEffects(s.Endpoint) {
		return result{skipped: skipEffects}
	}
	c.Names.maskParameters(s, x.calls)
	return judge(x.candidate, x.calls, x.responses)
}

// replayBoth runs the first three steps.
func (c *Comparer) replayBoth(ctx context.Context, s *sample) comparison {
	control := (&replay{sample: s, control: true}).run(ctx, c.Running)
	if cause := control.deviation(); cause != "" {
		return comparison{skipped: cause}
	}
	try := func() *replay { return (&replay{sample: s, noise: control.noise, live: c.live}).run(ctx, c.Candidate) }
	candidate := try()
	if r := candidate.outcome.Reason; r != control.outcome.Reason && (r == reason.BackendTimeout || r == reason.Incomplete) && !candidate.sentCalls() {
		candidate = try() // a pause of this process must not count as a timeout
	}
	if candidate.skipped != "" {
		return comparison{skipped: candidate.skipped}
	}
	calls, comparable := candidate.callDifferences()
	x := comparison{control: control, candidate: candidate, calls: append(calls, diffOrder(control.made, candidate.made)...)}
	if comparable {
		x.responses = diffResponses(control, candidate, c.Names)
	}
	if len(x.calls)+len(x.responses) > 0 {
		again := (&replay{sample: s, control: true}).run(ctx, c.Running)
		x.calls = again.noise.with(diffOrder(control.made, again.made)).filter(x.calls)
		x.responses, x.skipped = noise(diffResponses(control, again, c.Names)).filter(x.responses), again.deviation()
	}
	return x
}

// causedByCandidate runs the fourth step, and returns the differences of the response that are left.
func (c *Comparer) causedByCandidate(ctx context.Context, x comparison) (caused []difference) {
	if !x.candidate.sentCalls() { // a script can be random, and parallel backends race for a field
		values := slices.DeleteFunc(slices.Clone(x.responses), func(d difference) bool { return !isOtherData(d) })
		return append(slices.DeleteFunc(x.responses, isOtherData), c.withoutVariation(ctx, x.control, x.candidate, values)...)
	}
	if len(x.control.made) == 0 { // no backend had a part in the response before
		return x.responses
	}
	if len(x.responses) > 0 && !slices.ContainsFunc(x.calls, asksElsewhere) {
		// What also happens to the recorded response is the candidate's doing, however much the field varies.
		offline := comparison{control: x.control, candidate: &replay{sample: x.control.sample, noise: x.control.noise}}
		c.paced(ctx, x.control.sample, func() {
			all := diffResponses(x.control, offline.candidate.run(ctx, c.Candidate), c.Names)
			offline.responses = slices.DeleteFunc(all, func(d difference) bool { return !noise(x.responses).has(d) })
		})
		caused = c.causedByCandidate(ctx, offline)
	}
	return append(caused, c.withoutVariation(ctx, x.control, x.candidate, noise(caused).filter(x.responses))...)
}

// deviation says why a finished control is no basis for a comparison, or returns "".
func (r *replay) deviation() string {
	live := r.sample.Outcome
	calls, _ := r.callDifferences()
	switch {
	case r.skipped != "":
		return r.skipped
	case len(calls) > 0, live.Status != 0 && (live.Status != r.outcome.Status || live.Reason != r.outcome.Reason):
		return skipUnstable
	}
	return ""
}

func isOtherData(d difference) bool { return d.Kind == api.DiffFieldValue || d.Kind == api.DiffBody }

// judge weighs the differences of calls in the light of the response.
func judge(candidate *replay, calls, responses []difference) (r result) {
	otherStatus := slices.ContainsFunc(responses, func(d difference) bool { return d.Kind == api.DiffStatus })
	otherData := slices.ContainsFunc(responses, isOtherData)
	fails := candidate.outcome.Reason != "" || candidate.outcome.Status >= http.StatusBadRequest
	// The recording of a call that timed out does not say what a longer wait would bring.
	timedOut := candidate.sample.Outcome.Reason == reason.BackendTimeout && candidate.outcome.Reason == reason.BackendTimeout && !candidate.sentCalls()
	r.unknown = timedOut || fails && slices.ContainsFunc(calls, func(d difference) bool { return d.Unsent })
	r.failed = fails && !r.unknown
	for _, d := range calls {
		if d.Kind == api.DiffCallLost && otherStatus && candidate.outcome.Status >= http.StatusBadRequest {
			continue // the failure says it all
		}
		d.Breaking = d.Breaking || otherData && asksElsewhere(d)
		r.differences = append(r.differences, d)
	}
	r.differences = append(r.differences, responses...)
	broke := slices.ContainsFunc(r.differences, func(d difference) bool { return d.Breaking })
	for _, d := range calls {
		switch {
		case d.host == "" || d.Unsent:
		case broke:
			r.disproven = append(r.disproven, d.host)
		case !fails:
			r.proven = append(r.proven, d.host)
		}
	}
	return r
}
