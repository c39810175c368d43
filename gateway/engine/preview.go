package engine

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/httpbackend"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/proxyblock"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/preview"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/try"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// This file connects package preview to the engine: Sample is the worker's side, and Preview that
// of the candidate's process. isolation.go decides what a candidate may do.

// InterceptScriptCalls lets previews see the HTTP calls of Lua scripts, which use
// http.DefaultClient. With isolated, that client refuses all calls that a preview does not
// allow. It also keeps the scripts' secrets out of redirects. Call it at the start of the process.
func InterceptScriptCalls(isolated bool) {
	http.DefaultClient.Transport = &preview.Transport{Backend: preview.Backend{Name: "a script's URL"}, Next: http.DefaultTransport, Isolated: isolated}
	http.DefaultClient.CheckRedirect = httpbackend.FollowWithoutSecrets
}

// Sample copies requests to the Preview at the other end of conn. It returns when that ends,
// when its time is up, or when another configuration is applied. It closes conn.
func (e *Engine) Sample(conn io.ReadWriteCloser) error {
	defer conn.Close()
	served := e.current.Load()
	if served == nil {
		return errors.New("no configuration is loaded")
	}
	g := served.generation
	s, err := preview.NewSampler(conn)
	if err != nil {
		return err
	}
	e.setSampler(g, func(*preview.Sampler) *preview.Sampler { return s })
	defer e.setSampler(g, func(current *preview.Sampler) *preview.Sampler {
		if current == s {
			return nil
		}
		return current // of the next preview
	})
	s.Run(g.active.Done())
	return nil
}

// setSampler replaces the sampler of g. Without one, a request passes no code of it.
func (e *Engine) setSampler(g *generation, change func(*preview.Sampler) *preview.Sampler) {
	e.entry.Lock()
	defer e.entry.Unlock()
	g.sampler = change(g.sampler)
	g.observed.Store(g.sampler != nil)
	if s := e.current.Load(); s != nil && s.generation == g {
		e.current.Store(&serving{g, g.handler(e.limit)})
	}
}

// sampled puts s, which may be nil, in front of next.
func sampled(s *preview.Sampler, next http.Handler) http.Handler {
	if s == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.RemoteAddr == ProbeAddr {
			next.ServeHTTP(w, r)
		} else {
			s.Serve(next, w, r)
		}
	})
}

// observable puts the transport of previews in front of all others of a backend.
func (b *builder) observable(_ *module.Env, remote *config.Backend, next http.RoundTripper) http.RoundTripper {
	name, _, _ := strings.Cut(routing.BackendTemplate(remote), "?")
	backend := preview.Backend{
		Name: name, Hosts: remote.Host, Discovered: remote.SD == "dns", HeaderTimeout: b.Config.ResponseHeaderTimeout,
		TLS: module.JSONText([]any{b.Config.ClientTLS, b.Config.AllowInsecureConnections}), Shadow: routing.IsShadow(remote), Concurrent: remote.ConcurrentCalls > 1,
		SideEffects: httpbackend.HasSideEffects(remote),
	}
	if b.candidate {
		backend.Path = b.Path(remote)
		backend.Parallel = slices.ContainsFunc(b.Config.Endpoints, func(e *config.EndpointConfig) bool {
			return slices.Contains(e.Backend, remote) && proxyblock.CallsInParallel(e)
		})
		if !backend.Shadow {
			b.addHostProbes(remote, backend)
		}
	}
	for n, block := range table.Blocks(remote.ExtraConfig, module.AtBackend) {
		if n.Credentials != nil && n.Credentials(block) != nil {
			backend.Credentials += fmt.Sprintf("%x", sha256.Sum256([]byte(module.JSONText(n.Credentials(block)))))
		}
	}
	return &preview.Transport{Backend: backend, Next: next, Observed: &b.gen.observed, Isolated: b.candidate}
}

// concluded tells a preview how a request has ended.
func (b *builder) concluded(ctx context.Context, status int, f failure.Failure) {
	if b.gen.observed.Load() {
		preview.Conclude(ctx, outcomeOf(status, f))
		try.Conclude(ctx, f)
	}
}

// outcomeOf returns what a preview may say about a concluded request.
func outcomeOf(status int, f failure.Failure) preview.Outcome {
	o := preview.Outcome{Status: status, Reason: f.Reason}
	backendStatus, isStatus := errors.AsType[request.BackendStatusError](f.Err)
	switch {
	case f.Err == nil:
	case isStatus:
		o.Detail = "status " + strconv.Itoa(int(backendStatus))
	case errors.Is(f.Err, request.ErrNothingSelected):
		o.Detail = request.ErrNothingSelected.Error()
	case f.Reason == reason.Incomplete && failure.Of(f.Err) != "":
		o.Detail = failure.Of(f.Err).Describe().Text
	default:
		for auth := range table.Auths {
			if auth.Detail != nil {
				o.Detail += auth.Detail(f.Err)
			}
		}
	}
	return o
}

// PreviewConfig is a configuration as it would be applied; see Engine.ApplyConfig.
type PreviewConfig struct {
	Raw   []byte
	Ref   api.RevisionRef
	Leave *Leave
	// Allow permits the references of tried requests and examples. Substitutions are those of Config.
	Allow         krakendfile.AllowList
	Substitutions map[string]string
	// TrustsEveryPeer is that of Config.
	TrustsEveryPeer bool
}

// Preview compares a candidate with the running configuration, on the requests that an engine
// in another process samples. The process must have called InterceptScriptCalls.
type Preview struct {
	comparer preview.Comparer
	examples try.Suite
	// unproven is the result of unprovenCalls.
	unproven map[string][]string
	release  func()
}

// NewPreview checks the candidate as an apply would, and builds both configurations without
// their side effects. They live until Close. keys are the group's API keys. If the
// candidate is at fault, the error is a *BuildError.
func NewPreview(ctx context.Context, running, candidate PreviewConfig, keys []api.Credential) (*Preview, error) {
	if _, ok := http.DefaultClient.Transport.(*preview.Transport); !ok {
		return nil, errors.New("the calls of scripts are not intercepted")
	}
	if _, err := buildForPreview(ctx, candidate, nil, buildOptions{dry: true, here: true}); err != nil {
		return nil, err
	}
	was, errWas := Parse(running.Raw)
	is, errIs := Parse(candidate.Raw)
	if err := errors.Join(errWas, errIs); err != nil {
		return nil, errors.New(err.Error()) // not the candidate's fault, which has passed the check
	}
	c := preview.Comparer{Names: configuredNames(was, is)}
	before, examples := try.Examples(was.file), try.Suite{Gateway: new(try.Gateway), Examples: try.Examples(is.file), Rate: exampleCallsPerSecond}
	keepPlaces(func() { c.Endpoints, c.Untested = isolateBoth(was, is) }, was, is)
	pairExamples(before, examples.Examples, unchangedIn(c.Endpoints))
	o, release := candidateOptions(keys)
	baseline := new(try.Gateway)
	examples.Baseline, o.tried = func() *try.Gateway { return baseline }, baseline
	var err error
	if c.Running, err = buildForPreview(ctx, running, was, o); err != nil {
		release()
		return nil, errors.New("the running configuration cannot be rebuilt: " + err.Error())
	}
	o.tried = examples.Gateway
	if c.Candidate, err = buildForPreview(ctx, candidate, is, o); err != nil {
		release()
		return nil, err
	}
	return &Preview{c, examples, unprovenCalls(&was.file.Config, &is.file.Config), release}, nil
}

// Close ends the background work of p, such as fetching key sets. It does not wait for it.
func (p *Preview) Close() { p.release() }

// candidateOptions returns the options for candidates, and a function that releases all that were built with them.
func candidateOptions(credentials []api.Credential) (o buildOptions, release func()) {
	list := NewCredentials()
	list.Update(credentials)
	e := New(Options{Credentials: list})
	lifetime, release := context.WithCancel(context.Background())
	return buildOptions{candidate: true, lifetime: lifetime, shared: &e.shared, memory: e.memory}, release
}

// buildForPreview builds parsed, or else c itself. A dry build is released at once.
func buildForPreview(ctx context.Context, c PreviewConfig, parsed *Config, o buildOptions) (side preview.Side, err error) {
	if parsed == nil {
		if parsed, err = Parse(c.Raw); err != nil {
			return side, err
		}
	}
	o.log, o.file, o.ref, o.leave, o.substitutions = discard, parsed.file, c.Ref, c.Leave, c.Substitutions
	o.trustsEveryPeer = c.TrustsEveryPeer
	ctx, cancel := context.WithTimeout(ctx, defaultBuildTimeout)
	defer cancel()
	g, err := build(ctx, o)
	if err != nil {
		return side, err
	}
	if o.dry {
		g.release()
		return side, nil
	}
	g.observed.Store(true)
	g.begin()
	context.AfterFunc(o.lifetime, g.retire)
	if t := o.tried; t != nil {
		t.Handler, t.Lookup = g.handler(nil), c.Allow.Lookup
	}
	return preview.Side{Handler: g.handler(nil), WriteTimeout: parsed.Server.WriteTimeout, Probes: g.probes}, nil
}

// PreviewBudget limits the CPU time of a Preview. Begin waits until a sample of that many bytes
// may be compared, and returns false if ctx ends first.
type PreviewBudget interface {
	Begin(ctx context.Context, bytes int) (end func(), ok bool)
}

// Run compares the samples from conn as the order says, until its time is up or ctx ends. It
// calls report at intervals and at the end, with all findings so far. An error says why it
// ended early.
func (p *Preview) Run(ctx context.Context, conn io.ReadWriteCloser, o api.PreviewOrder, budget PreviewBudget, report func(api.PreviewFindings)) error {
	c := p.comparer
	c.Samples, c.LiveCalls, c.Duration, c.Budget = o.Samples, o.LiveCalls, time.Duration(o.Seconds*float64(time.Second)), budget
	probeNew(ctx, &c)
	return c.Run(ctx, conn, report)
}
