package engine

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/discovery"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/preview"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// A preview tries the hosts and key sets that only the candidate has, without a request.

const (
	// probeTimeout is that of one probe, and none starts after it. So a node reports well before
	// the manager gives up on it.
	probeTimeout   = 5 * time.Second
	parallelProbes = 64
)

// addHostProbes adds a probe for each host of a backend. It connects, and sends no request.
func (b *builder) addHostProbes(remote *config.Backend, backend preview.Backend) {
	discovered := discovery.Hosts(b.Env, remote)
	for _, host := range remote.Host {
		b.AddProbe(b.EndpointOf(remote), "the host of "+backend.Name, host+backend.TLS, func(ctx context.Context) error {
			if !backend.Discovered {
				return dialHost(ctx, b.Transport, host)
			}
			hosts, _ := discovered.Hosts()
			if len(hosts) == 0 {
				return &net.DNSError{IsNotFound: true}
			}
			return dialHost(ctx, b.Transport, hosts[0])
		})
	}
}

// dialHost opens and closes a connection as t would. It cannot judge a host behind a proxy.
func dialHost(ctx context.Context, t *http.Transport, host string) error {
	u, err := url.Parse(host)
	if err != nil {
		return err
	}
	if t.Proxy != nil {
		if proxy, err := t.Proxy(&http.Request{URL: u}); proxy != nil || err != nil {
			return err
		}
	}
	conn, err := t.DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), u.Scheme)))
	if err != nil {
		return err
	}
	defer conn.Close()
	if u.Scheme != "https" {
		return nil
	}
	c := cmp.Or(t.TLSClientConfig, new(tls.Config)).Clone()
	c.ServerName = cmp.Or(c.ServerName, u.Hostname())
	if err := tls.Client(conn, c).HandshakeContext(ctx); err != nil {
		return failure.Mark(reason.TLS, err)
	}
	return nil
}

// probeNew runs the probes of c whose targets are new, and adds the results to its endpoints.
func probeNew(ctx context.Context, c *preview.Comparer) {
	results, slots := map[string]func() error{}, make(chan struct{}, parallelProbes)
	for _, p := range c.Running.Probes {
		results[p.Target] = func() error { return nil }
	}
	began, endpoints := time.Now(), map[string]*api.PreviewEndpoint{}
	for _, p := range c.Candidate.Probes {
		if results[p.Target] != nil {
			continue
		}
		slots <- struct{}{}
		if time.Since(began) >= probeTimeout {
			break
		}
		result := sync.OnceValue(func() error {
			ctx, cancel := context.WithTimeout(ctx, probeTimeout)
			defer func() { cancel(); <-slots }()
			return p.Run(ctx)
		})
		results[p.Target] = result
		go result() //nolint:errcheck // it is read below
	}
	for i, e := range c.Endpoints {
		endpoints[routeOf(e.Endpoint)] = &c.Endpoints[i]
	}
	for _, p := range c.Candidate.Probes {
		e, result := endpoints[routeOf(previewName(p.Endpoint))], results[p.Target]
		switch {
		case e == nil:
		case result == nil:
			e.Untested = append(e.Untested, p.Name)
		case result() != nil:
			d := api.PreviewDifference{Kind: api.DiffUnreachable, Name: p.Name, Reason: string(failure.Of(result())), Breaking: true}
			if !slices.Contains(e.Differences, d) {
				e.Differences = append(e.Differences, d)
			}
		}
	}
}
