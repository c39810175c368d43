package replication

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/peering"
)

const (
	// headerAnsweredBy names the peer that a query was passed to.
	headerAnsweredBy = "Binnacle-Answered-By"
	// headerIncomplete lists the times that an answer lacks, as FROM/TO.
	headerIncomplete = "Binnacle-Incomplete"
	// maxQueryBytes is the largest body that is passed on; the stores take no more.
	maxQueryBytes = 1 << 20
)

// MissingCounts returns the times of a range whose traffic this manager lacks, in order. r may be nil.
func (r *Replicator) MissingCounts(since, until time.Time) []api.TimeRange {
	if r == nil {
		return nil
	}
	s := r.status()
	r.mu.Lock()
	older := r.progress.Holes[Metrics] // The status has only those of the samples.
	r.mu.Unlock()
	for _, hole := range older {
		s.Holes[Metrics] = withHole(s.Holes[Metrics], hole.Since, hole.Until)
	}
	return asRanges(s.missing(Metrics, since, until, time.Now()))
}

// Queries wraps the Prometheus or Jaeger API of this manager. A query that touches a
// hole goes whole to the peer that lacks least of its time, and peers pass theirs to
// local. The caller must have checked who asks.
func (r *Replicator) Queries(signal Signal, local http.Handler) http.Handler {
	r.mu.Lock()
	r.handlers[signal] = local
	r.mu.Unlock()
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if !r.passOn(signal, w, req) {
			local.ServeHTTP(w, req)
		}
	})
}

// serveQuery answers a query of a peer, and never passes it on again.
func (r *Replicator) serveQuery(signal Signal) httpkit.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) error {
		r.mu.Lock()
		local := r.handlers[signal]
		r.mu.Unlock()
		if local == nil {
			return httpkit.Fail(http.StatusServiceUnavailable, "this manager does not serve queries of %s", signal)
		}
		http.StripPrefix(queryPath+signal.String(), local).ServeHTTP(w, req)
		return nil
	}
}

// passOn reports whether a peer has answered. If not, req can still be served.
func (r *Replicator) passOn(signal Signal, w http.ResponseWriter, req *http.Request) bool {
	own, now := r.status(), time.Now()
	if len(own.missing(signal, time.Time{}, now, now)) == 0 {
		return false
	}
	body, err := io.ReadAll(io.LimitReader(req.Body, maxQueryBytes+1))
	req.Body = io.NopCloser(io.MultiReader(bytes.NewReader(body), req.Body))
	if err != nil || len(body) > maxQueryBytes {
		return false
	}
	from, to := timeOfQuery(signal, req, body, now)
	lacks := own.missing(signal, from, to, now)
	for _, c := range r.betterPeers(signal, from, to, now, lacks.Length()) {
		if r.ask(c, signal, w, req, body) {
			return true
		}
	}
	r.noteIncomplete(w, lacks)
	return false
}

// candidate is a peer with what it lacks of a query's time.
type candidate struct {
	peer  peering.Peer
	lacks timerange.Spans
}

// betterPeers returns the peers that lack less than own of a time, the best first.
func (r *Replicator) betterPeers(signal Signal, from, to, now time.Time, own time.Duration) (better []candidate) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range r.peers {
		if f.status == nil {
			continue
		}
		if lacks := f.status.missing(signal, from, to, now); lacks.Length() < own {
			better = append(better, candidate{f.peer, lacks})
		}
	}
	slices.SortFunc(better, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.lacks.Length(), b.lacks.Length()), cmp.Compare(a.peer.ID, b.peer.ID))
	})
	return better
}

// ask passes a query on, without the credentials of its sender. It writes nothing and
// returns false if the peer fails, goes away, or does not have the trace.
func (r *Replicator) ask(c candidate, signal Signal, w http.ResponseWriter, req *http.Request, body []byte) bool {
	ctx, cancel := context.WithCancel(req.Context())
	defer cancel()
	go func() {
		for sleep.For(ctx, statusInterval) == nil {
			if !r.o.Group.Reachable(c.peer.ID) {
				cancel()
			}
		}
	}()
	out, err := http.NewRequestWithContext(ctx, req.Method, "https://"+c.peer.Addr+queryPath+signal.String()+req.URL.RequestURI(), bytes.NewReader(body))
	if err != nil {
		return false
	}
	out.Header = http.Header{"Content-Type": req.Header["Content-Type"], "Accept": req.Header["Accept"]}
	resp, err := r.o.Group.Client().Do(out)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	if resp.StatusCode >= http.StatusInternalServerError || resp.StatusCode == http.StatusNotFound || resp.StatusCode == http.StatusForbidden {
		return false
	}
	r.meters.passed.Inc()
	r.noteIncomplete(w, c.lacks)
	maps.Copy(w.Header(), http.Header{"Content-Type": resp.Header["Content-Type"], headerAnsweredBy: {c.peer.Name}})
	w.WriteHeader(resp.StatusCode)
	if _, err := io.Copy(w, resp.Body); err != nil {
		panic(http.ErrAbortHandler) // half an answer must not look whole
	}
	return true
}

func (r *Replicator) noteIncomplete(w http.ResponseWriter, lacks timerange.Spans) {
	if len(lacks) > 0 {
		r.meters.incomplete.Inc()
	}
	for _, h := range lacks {
		w.Header().Add(headerIncomplete, h.Since.Format(time.RFC3339)+"/"+h.Until.Format(time.RFC3339))
	}
}
