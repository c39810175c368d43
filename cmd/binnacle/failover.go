package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// probeTimeout is how long a manager may take to say whether it is ready.
const probeTimeout = 3 * time.Second

// splitManagers returns the base URLs in a comma-separated value of --manager.
func splitManagers(list string) []string {
	var bases []string
	for addr := range strings.SplitSeq(list, ",") {
		if addr = strings.TrimSpace(addr); !strings.Contains(addr, "://") {
			addr = "http://" + addr
		}
		bases = append(bases, addr)
	}
	return bases
}

// failover sends the requests for the first of several managers to the best of them. It repeats
// a request elsewhere only if it reads, or if it was never sent.
type failover struct {
	managers []*url.URL
	next     http.RoundTripper

	mu     sync.Mutex
	chosen *url.URL // nil before the first request, and after a failure
}

// newFailover returns a transport for the managers in list. hc may be nil.
func newFailover(list string, hc *http.Client) (*failover, error) {
	f := &failover{next: cmp.Or(cmp.Or(hc, http.DefaultClient).Transport, http.DefaultTransport)}
	for _, base := range splitManagers(list) {
		if _, err := api.NewClient(base, "", nil); err != nil {
			return nil, usageError{fmt.Errorf("--manager: %w", err)}
		}
		u, _ := url.Parse(strings.TrimSuffix(base, "/")) // NewClient has parsed it
		f.managers = append(f.managers, u)
	}
	return f, nil
}

// current returns the base URL of the manager in use.
func (f *failover) current() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return cmp.Or(f.chosen, f.managers[0]).String()
}

// RoundTrip implements http.RoundTripper.
func (f *failover) RoundTrip(req *http.Request) (*http.Response, error) {
	first := f.managers[0]
	if len(f.managers) == 1 || req.URL.Host != first.Host {
		return f.next.RoundTrip(req)
	}
	reads := req.Method == http.MethodGet || req.Method == http.MethodHead
	for left := slices.Clone(f.managers); ; {
		to, err := f.choose(req.Context(), left)
		if err != nil {
			return nil, err
		}
		left = slices.DeleteFunc(left, func(u *url.URL) bool { return u == to })
		out := req.Clone(req.Context())
		out.Host, out.URL.Scheme, out.URL.Host = "", to.Scheme, to.Host
		out.URL.Path = to.Path + strings.TrimPrefix(req.URL.Path, first.Path)
		out.URL.RawPath = to.EscapedPath() + strings.TrimPrefix(req.URL.EscapedPath(), first.EscapedPath())
		if req.GetBody != nil {
			if out.Body, err = req.GetBody(); err != nil {
				return nil, err
			}
		}
		resp, err := f.next.RoundTrip(out)
		if err == nil && resp.StatusCode < http.StatusBadGateway && resp.Header.Get(api.HeaderStale) == "" {
			return resp, nil
		}
		f.mu.Lock()
		f.chosen = nil
		f.mu.Unlock()
		if err == nil {
			return resp, nil
		}
		op, ok := errors.AsType[*net.OpError](err)
		isUnsent := (ok && op.Op == "dial") || errors.Is(err, api.ErrOlderManager)
		if !reads && !isUnsent {
			return nil, fmt.Errorf("the connection to %s failed, and the change may have taken effect: %w", to.Redacted(), err)
		}
		if len(left) == 0 {
			return nil, fmt.Errorf("%s: %w", to.Redacted(), err)
		}
	}
}

// choose returns the manager in use. Without one it asks all candidates, and takes the first
// that is ready and in touch with its group, or else the first that responds.
func (f *failover) choose(ctx context.Context, candidates []*url.URL) (*url.URL, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.managers) == 1 {
		return f.managers[0], nil
	}
	if slices.Contains(candidates, f.chosen) {
		return f.chosen, nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	probes := make([]chan probe, len(candidates))
	for i, u := range candidates {
		probes[i] = make(chan probe, 1)
		go func() { probes[i] <- f.probe(ctx, u) }()
	}
	best, found := -1, probe{}
	var failures []string
	for i, u := range candidates {
		switch p := <-probes[i]; {
		case p.err != nil:
			failures = append(failures, fmt.Sprintf("%s: %v", u.Redacted(), p.err))
		case best < 0 || p.faults < found.faults:
			best, found = i, p
		}
		if best >= 0 && found.faults == 0 {
			break
		}
	}
	if best < 0 {
		return nil, errors.New(strings.Join(failures, "; "))
	}
	f.chosen = candidates[best]
	return f.chosen, nil
}

// probe is what /readyz says about a manager.
type probe struct {
	faults int // one for being stale, two for not being ready
	err    error
}

func (f *failover) probe(ctx context.Context, base *url.URL) (p probe) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, base.String()+"/readyz", nil)
	if err != nil {
		return probe{err: err}
	}
	resp, err := f.next.RoundTrip(req)
	if err != nil {
		return probe{err: err}
	}
	resp.Body.Close()
	if resp.Header.Get(api.HeaderStale) != "" {
		p.faults++
	}
	if resp.StatusCode != http.StatusOK {
		p.faults += 2
	}
	return p
}
