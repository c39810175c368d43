package peering

import (
	"context"
	"crypto/tls"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// Headers that tell the leader how a forwarded request first arrived.
const (
	headerClient = "Binnacle-Client-Address"
	headerTLS    = "Binnacle-Client-Tls"
)

// AtLeader implements Group.AtLeader.
func (e *election) AtLeader(prefix string, h httpkit.HandlerFunc) httpkit.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		leader, err := e.awaitLeader(r.Context())
		if err != nil {
			return err
		}
		if leader.ID != e.id.ID {
			return e.forward(w, r, leader, prefix)
		}
		e.changes.Add(1)
		defer e.changes.Add(-1)
		return h(w, r)
	}
}

// HandleForwarded implements Group.HandleForwarded.
func (e *election) HandleForwarded(prefix string, h http.Handler) {
	h = httpkit.BodyDeadline(h)
	e.Handle(prefix+"/", http.StripPrefix(prefix, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if e.o.Authority.Rotating() { // the old key may end during this request, or by it
			e.closeAfter(w, r)
		}
		r.RemoteAddr, r.TLS = r.Header.Get(headerClient), nil
		if r.Header.Get(headerTLS) == "true" {
			r.TLS = &tls.ConnectionState{HandshakeComplete: true}
		}
		r.Header.Add("Via", "1.1 binnacle") // a caller on the follower's machine is not on this one
		h.ServeHTTP(w, r)
	})))
}

// awaitLeader returns the leader, and waits for one during an election. Another
// manager has just confirmed that it leads, since a change cannot be sent twice.
func (e *election) awaitLeader(ctx context.Context) (Peer, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderlessFor)
	defer cancel()
	for ok := true; ok; ok = sleep.For(ctx, 50*time.Millisecond) == nil {
		if !e.store.HasQuorum() {
			if q := quorumOf(e.view()); e.raft == nil || q.answering < q.needed() {
				break
			}
			continue // raft is about to elect
		}
		if state.IsUrgent(ctx) {
			e.leadUrgently(ctx)
		}
		if e.takesChanges() {
			return e.Self(), nil
		}
		for _, p := range e.Peers() {
			if e.heardOf(p.ID).leads() && e.hear(ctx, p).leads() {
				return p, nil
			}
		}
	}
	return Peer{}, httpkit.Fail(http.StatusServiceUnavailable, "%s", e.refusal(e.view()))
}

func (h heard) leads() bool { return h.answers && h.beat.Leads }

// forward has the leader answer r.
func (e *election) forward(w http.ResponseWriter, r *http.Request, leader Peer, prefix string) (failed error) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	go func() { // a paused leader and a pulled cable send no reset
		defer cancel()
		for ctx.Err() == nil && time.Since(e.heardOf(leader.ID).at) < state.LeadFor+silentAfter {
			_ = sleep.For(ctx, HeartbeatEvery)
		}
	}()
	proxy := httputil.ReverseProxy{
		Transport: e.client.Transport,
		ErrorLog:  e.server.ErrorLog,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.SetURL(&url.URL{Scheme: "https", Host: leader.Addr, Path: prefix})
			p.Out.Host = r.Host
			for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"} {
				p.Out.Header[name] = r.Header[name]
			}
			p.Out.Header.Del("Accept-Encoding") // this manager compresses
			p.Out.Header.Set(headerClient, r.RemoteAddr)
			p.Out.Header.Set(headerTLS, strconv.FormatBool(r.TLS != nil))
		},
		ModifyResponse: func(resp *http.Response) error {
			for name := range resp.Header {
				w.Header().Del(name)
			}
			_ = e.Sync(ctx) // the change is durable even if this copy lags
			return nil
		},
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) {
			e.log.Warn("the leader did not respond to a forwarded change", "leader", leader.Name, "path", r.URL.Path, "err", err)
			failed = httpkit.MayBeStored("the leader " + leader.Name + " stopped responding during this request")
		},
	}
	proxy.ServeHTTP(w, r.WithContext(ctx))
	return failed
}
