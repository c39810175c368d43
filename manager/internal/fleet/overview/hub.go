package overview

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident"
)

// overviewInterval is how often viewers of the page get news.
const overviewInterval = 2 * time.Second

// hub makes one overview per interval for all viewers together: it costs the
// same for one as for a hundred, and nothing while nobody looks.
type hub struct {
	make func() api.Overview

	mu      sync.Mutex
	viewers int
	latest  *edition
	changed chan struct{} // closed and replaced with each new one
	wake    chan struct{} // a first viewer came
}

// An edition is one overview. It is encoded once for all viewers who see the same names of consumers.
type edition struct {
	overview api.Overview

	mu      sync.Mutex
	encoded map[string][]byte // by the incidents whose names are hidden
}

// encode returns the overview as p may see it.
func (e *edition) encode(p access.Principal) ([]byte, error) {
	o := e.overview
	var key []byte
	if h := o.Cluster.Health; h != nil {
		for i := range h.Incidents {
			key = strconv.AppendBool(key, incident.HidesNames(p, &h.Incidents[i]))
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if b, ok := e.encoded[string(key)]; ok {
		return b, nil
	}
	o.Cluster.Health = incident.HealthFor(p, o.Cluster.Health)
	b, err := json.Marshal(o)
	if err != nil {
		return nil, fmt.Errorf("encode the overview: %w", err)
	}
	e.encoded[string(key)] = b
	return b, nil
}

func newHub(make_ func() api.Overview) *hub {
	return &hub{make: make_, changed: make(chan struct{}), wake: make(chan struct{}, 1)}
}

// run makes overviews until ctx ends.
func (h *hub) run(ctx context.Context) error {
	tick := time.NewTicker(overviewInterval)
	defer tick.Stop()
	var due <-chan time.Time // nil without viewers
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-h.wake:
			tick.Reset(overviewInterval)
			due = tick.C
		case <-due:
		}
		h.mu.Lock()
		n := h.viewers
		h.mu.Unlock()
		if n == 0 {
			due = nil
			continue
		}
		e := &edition{overview: h.make(), encoded: map[string][]byte{}}
		h.mu.Lock()
		h.latest = e
		close(h.changed)
		h.changed = make(chan struct{})
		h.mu.Unlock()
	}
}

// join registers a viewer until leave is called.
func (h *hub) join() (leave func()) {
	h.mu.Lock()
	h.viewers++
	if h.viewers == 1 {
		h.latest = nil // stale by now
		select {
		case h.wake <- struct{}{}:
		default:
		}
	}
	h.mu.Unlock()
	return func() {
		h.mu.Lock()
		h.viewers--
		h.mu.Unlock()
	}
}

func (h *hub) next() (latest *edition, changed <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.latest, h.changed
}
