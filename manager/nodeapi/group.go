package nodeapi

import (
	"context"
	"crypto/rand"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/peering"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/membership/pki"
)

const (
	// forwardedPrefix is where the leader serves the enrollments of other managers.
	forwardedPrefix = "/peer/v1/node"
	// behindWait bounds the polls of a manager that is behind, so that its nodes keep
	// looking for a better one.
	behindWait = 5 * time.Second
	// absentAfter is the gap from which a manager counts as having been away.
	absentAfter = 2 * time.Second
)

func (a *API) grouped() bool { return a.group != nil && a.group.HasPeers() }
func (a *API) behind() bool  { return a.group != nil && a.group.Behind() }

func (a *API) markBehind(h http.Header) {
	if a.behind() {
		h.Set(api.HeaderBehind, "true")
	}
}

func (a *API) atLeader(h httpkit.HandlerFunc) httpkit.HandlerFunc {
	if a.group == nil {
		return h
	}
	return a.group.AtLeader(forwardedPrefix, h)
}

// nodeAtLeader has the leader serve the route of a node that this manager has authenticated.
// The route must have the node's {id}. prefix is where the leader takes it from other managers.
func (a *API) nodeAtLeader(route, prefix string, serve nodeFunc) nodeFunc {
	h := httpkit.HandlerFunc(func(w http.ResponseWriter, r *http.Request) error {
		n, ok := a.registry.Record(binnacle.NodeID(r.PathValue("id")))
		if !ok {
			return httpkit.Fail(http.StatusNotFound, "no node has the id %.40q", r.PathValue("id"))
		}
		return serve(w, r, n)
	})
	if a.group != nil {
		h = a.group.AtLeader(prefix, h)
		mux := http.NewServeMux()
		mux.Handle(route, httpkit.Serve(a.log, h))
		a.group.HandleForwarded(prefix, mux)
	}
	return func(w http.ResponseWriter, r *http.Request, _ membership.Record) error { return h(w, r) }
}

// inGroup extends the API for a group of managers.
func (a *API) inGroup(next http.Handler) http.Handler {
	if a.group == nil {
		return next
	}
	a.group.HandleForwarded(forwardedPrefix, next)
	return httpkit.Serve(a.log, func(w http.ResponseWriter, r *http.Request) error {
		if a.grouped() {
			a.markBehind(w.Header())
			if err := a.checkCurrent(r); err != nil {
				return err
			}
		}
		next.ServeHTTP(w, r)
		return nil
	})
}

// checkCurrent keeps this manager from answering a node that knows more than it does.
// A node that has just enrolled elsewhere would take a 401 as the order to enroll anew.
func (a *API) checkCurrent(r *http.Request) error {
	if epoch, _ := strconv.ParseUint(r.Header.Get(api.HeaderEpoch), 10, 64); epoch > a.group.Epoch() {
		return httpkit.Fail(http.StatusServiceUnavailable, "this manager's group was replaced by a recovery: use another manager")
	}
	if len(r.TLS.PeerCertificates) > 0 {
		if id, err := pki.NodeOf(r.TLS.PeerCertificates[0], a.authority.Cluster()); err == nil && !a.registry.IsNode(id) {
			return a.group.Sync(r.Context())
		}
	}
	return nil
}

// FollowGroup exchanges contacts with the other managers until ctx ends, and sends the
// nodes away while this manager is behind.
func (a *API) FollowGroup(ctx context.Context) error {
	a.group.Handle("GET "+pathContacts, httpkit.Serve(a.log, a.serveContacts(rand.Text())))
	var wg sync.WaitGroup
	defer wg.Wait()
	metPeer := make(chan struct{})
	notePeer := sync.OnceFunc(func() { close(metPeer) })
	wg.Go(func() {
		a.group.ForEachPeer(ctx, func(ctx context.Context, p peering.Peer) {
			notePeer()
			a.followContacts(ctx, p)
		})
	})
	select {
	case <-metPeer: // A single manager is never behind.
	case <-ctx.Done():
	}

	current, wasBehind := time.Now(), false
	for sleep.ToTick(ctx, peering.HeartbeatEvery) == nil {
		behind := a.behind()
		switch {
		case behind && !wasBehind:
			a.log.Warn("this manager is cut off from its group; redirecting its nodes to the other managers")
			a.polls.answerAll()
		case !behind && a.grouped() && time.Since(current) > absentAfter:
			a.log.Info("this manager has reconnected to its group")
			a.registry.Rejoined()
		}
		wasBehind = behind
		if !behind {
			current = time.Now()
		}
	}
	return nil
}
