package replication

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
)

const (
	// compareInterval is how often the usage is compared with that of each peer.
	compareInterval = 5 * time.Second
	// maxCompareBytes bounds a request or a response of a comparison.
	maxCompareBytes = 64 << 20
)

// comparedUsage is a Usage that can fetch what the logs did not bring.
type comparedUsage interface {
	consumers.Peer
	Compare(ctx context.Context, peer consumers.Peer, since time.Time) (time.Time, error)
	Release(before time.Time)
}

var _ comparedUsage = (*consumers.Store)(nil)

// comparison is how far this manager and a peer have compared their usage.
type comparison struct {
	tried bool
	// ours is when this manager last began a comparison that succeeded. theirs is the same of the peer.
	ours, theirs time.Time
}

type processRequest struct {
	Reader string `json:"reader"`
	consumers.ProcessQuery
}

// compareUsage keeps fetching the reports that only the peer has, from when live is closed.
func (f *follower) compareUsage(ctx context.Context, store comparedUsage, live <-chan struct{}) {
	select {
	case <-live:
	case <-ctx.Done():
		return
	}
	var since time.Time
	for failing := false; ; {
		var err error
		began := time.Now()
		since, err = store.Compare(ctx, f, since)
		f.r.mu.Lock()
		f.usage.tried = true
		if err == nil {
			f.usage.ours = began
		}
		answers := f.status != nil
		f.r.mu.Unlock()
		failed := err != nil && answers && ctx.Err() == nil && !errors.Is(err, errStarting)
		if failed && !failing {
			f.r.log.Warn("could not compare the usage with that of another manager; will retry", "peer", f.peer.Name, "err", err)
		}
		failing = failed
		if sleep.For(ctx, compareInterval) != nil {
			return
		}
	}
}

// Processes implements consumers.Peer.
func (f *follower) Processes(ctx context.Context, q consumers.ProcessQuery) (page consumers.ProcessPage, err error) {
	err = f.ask(ctx, processesPath, processRequest{f.r.self, q}, &page)
	return page, err
}

// Reports implements consumers.Peer.
func (f *follower) Reports(ctx context.Context, wants []consumers.Want) (page []consumers.KeptReport, err error) {
	err = f.ask(ctx, reportsPath, wants, &page)
	return page, err
}

func (f *follower) ask(ctx context.Context, path string, question, answer any) error {
	body, err := json.Marshal(question)
	if err != nil {
		return err
	}
	return f.r.call(ctx, f.peer, http.MethodPost, path, body, copyPatience, func(r io.Reader) error {
		return json.NewDecoder(io.LimitReader(r, maxCompareBytes)).Decode(answer)
	})
}

// answering returns the handler for one question of a comparison.
func answering[Q, A any](r *Replicator, f func(comparedUsage, context.Context, Q) (A, error)) httpkit.HandlerFunc {
	return r.whileRunning(func(w http.ResponseWriter, req *http.Request) error {
		store, ok := r.stores.Usage.(comparedUsage)
		if !ok {
			return httpkit.Fail(http.StatusNotFound, "this manager keeps no usage")
		}
		var question Q
		if err := json.NewDecoder(io.LimitReader(req.Body, maxCompareBytes)).Decode(&question); err != nil {
			return httpkit.Fail(http.StatusBadRequest, "the request for usage cannot be read: %v", err)
		}
		answer, err := f(store, req.Context(), question)
		if err != nil {
			return err
		}
		return httpkit.WriteJSON(w, answer)
	})
}

func (r *Replicator) serveProcesses(store comparedUsage, ctx context.Context, q processRequest) (consumers.ProcessPage, error) {
	r.mu.Lock()
	if f := r.peers[q.Reader]; f != nil {
		f.usage.theirs = q.Since
	}
	r.mu.Unlock()
	return store.Processes(ctx, q.ProcessQuery)
}

// comparedByAll returns the time up to which every peer has fetched the usage of this manager.
func (r *Replicator) comparedByAll() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	oldest := time.Now()
	for _, f := range r.peers {
		if f.usage.theirs.Before(oldest) {
			oldest = f.usage.theirs
		}
	}
	return oldest
}

// UsageMissingSince returns the first time of a range from which this manager may lack reports that
// its peers have, or zero. A hole in their logs counts until it has compared its usage with each
// peer that it reaches. From then on the store knows what it lacks.
func (r *Replicator) UsageMissingSince(since, until time.Time) time.Time {
	_, compares := r.stores.Usage.(comparedUsage)
	var compared []time.Time
	for _, p := range r.o.Group.Peers() {
		if !compares || !r.o.Group.Reachable(p.ID) {
			continue
		}
		var c comparison
		r.mu.Lock()
		if f := r.peers[p.ID]; f != nil {
			c = f.usage
		}
		r.mu.Unlock()
		if !c.tried {
			return since.UTC()
		}
		compared = append(compared, c.ours)
	}
	// Metrics also have holes where they only came too late, which does not matter to usage.
	for _, hole := range r.status().missing(Traces, since, until, time.Now()) {
		if len(compared) == 0 || slices.ContainsFunc(compared, hole.Until.After) {
			return hole.Since.UTC()
		}
	}
	return time.Time{}
}
