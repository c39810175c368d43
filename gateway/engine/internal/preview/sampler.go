package preview

import (
	"encoding/gob"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/findings"
)

// A sample holds a slot from its request to its ack, so the Comparer sets the pace. Unchanged
// endpoints get few slots, and no endpoint can take them all.
const (
	maxSlots, maxEndpointSlots                   = 32, 8
	maxUnchangedSlots, maxUnchangedEndpointSlots = 8, 2
)

// Sampler copies requests for a Comparer. It never makes a request wait.
type Sampler struct {
	conn     io.ReadWriteCloser
	decoder  *gob.Decoder
	duration time.Duration
	samples  int
	routes   routes[quota]
	byName   map[string]*quota
	finished chan *sample // has room for all slots

	mu    sync.Mutex // guards changes of slots and quotas
	slots atomic.Int32
}

// quota counts the samples of one endpoint.
type quota struct {
	planned
	full                   atomic.Bool // spares most requests the lock
	slots, tries, compared int
}

// NewSampler waits for the plan of the Comparer at the other end of conn.
func NewSampler(conn io.ReadWriteCloser) (*Sampler, error) {
	s := &Sampler{conn: conn, decoder: gob.NewDecoder(conn), byName: map[string]*quota{}, finished: make(chan *sample, maxSlots)}
	var p plan
	if err := s.decoder.Decode(&p); err != nil {
		return nil, fmt.Errorf("read the plan of a preview: %w", err)
	}
	s.duration, s.samples = p.Duration, p.Samples
	for _, e := range p.Endpoints {
		q := &quota{planned: e}
		q.full.Store(e.Never)
		s.byName[e.Name] = q
		if e.Name != api.PreviewOtherRequests {
			s.routes.add(e.Name, q)
		}
	}
	return s, nil
}

// Run sends samples until the plan's time is up, the Comparer is gone or stop is closed. It then
// closes the connection.
func (s *Sampler) Run(stop <-chan struct{}) {
	var wg sync.WaitGroup
	defer wg.Wait()
	defer s.conn.Close()
	gone := make(chan struct{})
	wg.Go(func() {
		defer close(gone)
		for {
			var a ack
			if s.decoder.Decode(&a) != nil {
				return
			}
			s.release(a)
		}
	})
	wg.Go(func() {
		for encoder := gob.NewEncoder(s.conn); ; {
			select {
			case <-gone:
				return
			case sample := <-s.finished:
				if encoder.Encode(sample) != nil {
					return
				}
			}
		}
	})
	select {
	case <-gone:
	case <-stop:
	case <-time.After(s.duration):
	}
}

// Serve passes a request to next, and records it if it is wanted.
func (s *Sampler) Serve(next http.Handler, w http.ResponseWriter, r *http.Request) {
	q := s.take(r)
	if q == nil {
		next.ServeHTTP(w, r)
		return
	}
	rec := &recording{sample: &sample{Endpoint: q.Name}, started: time.Now(), send: s.send}
	if r.Header.Get("Upgrade") != "" && !strings.EqualFold(r.Header.Get("Upgrade"), "h2c") {
		rec.skip(skipStream)
		next.ServeHTTP(w, r)
		return
	}
	defer time.AfterFunc(maxSampleTime, func() { rec.skip(skipSlow) }).Stop()
	defer rec.finish()
	next.ServeHTTP(w, rec.begin(r))
}

func (s *Sampler) send(finished *sample) {
	select {
	case s.finished <- finished:
	default: // only after an ack that no sample had asked for
	}
}

// take returns the quota that has given r a slot, or nil.
func (s *Sampler) take(r *http.Request) *quota {
	if s.slots.Load() >= maxSlots {
		return nil
	}
	q := s.routes.find(r.Method, r.URL.Path)
	if q == nil {
		q = s.byName[api.PreviewOtherRequests]
	}
	if q == nil || q.full.Load() || !s.hasSlot(q) {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if q.full.Load() || !s.hasSlot(q) {
		return nil
	}
	s.slots.Add(1)
	q.slots++
	q.tries++
	s.updateLocked(q)
	return q
}

func (s *Sampler) hasSlot(q *quota) bool {
	n := s.slots.Load()
	return n < maxUnchangedSlots || q.First && n < maxSlots
}

func (s *Sampler) release(a ack) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.byName[a.Endpoint]
	if q == nil || q.slots == 0 {
		return
	}
	s.slots.Add(-1)
	q.slots--
	if a.Compared {
		q.compared++
	}
	s.updateLocked(q)
}

func (s *Sampler) updateLocked(q *quota) {
	most := maxUnchangedEndpointSlots
	if q.First {
		most = maxEndpointSlots
	}
	q.full.Store(q.slots >= most || q.compared+q.slots >= s.samples || q.tries >= findings.MaxTries*s.samples)
}
