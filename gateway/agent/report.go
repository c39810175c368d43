package agent

import (
	"context"
	"math/rand/v2"
	"reflect"
	"strconv"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/nodetiming"
)

// reporter sends the node's status to the manager at each change, and retries with the
// newest one. Each report is complete, so older ones can be skipped.
type reporter struct {
	a    *Agent
	wake chan struct{}
	// sending is held to send: a status must not arrive after a newer one.
	sending chan struct{}
	runID   string // identifies this run of the agent
	count   uint64 // of reports sent; guarded by sending

	mu          sync.Mutex // guards what follows
	status      api.Status
	credentials api.CredentialStatus // as of the last refresh
	dirty       bool
}

func newReporter(a *Agent) *reporter {
	return &reporter{a: a, runID: strconv.FormatUint(rand.Uint64(), 36), wake: make(chan struct{}, 1), sending: make(chan struct{}, 1)}
}

// set stores a new status, with the node's secrets redacted.
func (r *reporter) set(s api.Status) {
	s = redactAll(r.a.redactor, s)
	r.mu.Lock()
	changed := !reflect.DeepEqual(s, r.status)
	r.status = s
	r.dirty = r.dirty || changed
	r.mu.Unlock()
	if changed {
		signal(r.wake)
	}
}

// get returns the newest status.
func (r *reporter) get() api.Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.status
}

// resend sends the status once more although it has not changed.
func (r *reporter) resend() {
	r.mu.Lock()
	r.dirty = true
	r.mu.Unlock()
	signal(r.wake)
}

// refresh sends the status if the node's position in the credential list has changed.
func (r *reporter) refresh() {
	r.mu.Lock()
	st := *r.a.credentials.status()
	changed := st != r.credentials
	r.credentials = st
	r.mu.Unlock()
	if changed {
		r.resend()
	}
}

// run sends until ctx ends.
func (r *reporter) run(ctx context.Context) {
	for failures := 0; ; {
		r.mu.Lock()
		dirty := r.dirty
		r.dirty = false
		r.mu.Unlock()
		if !dirty || r.a.identity.Load() == nil {
			if dirty {
				r.mu.Lock()
				r.dirty = true
				r.mu.Unlock()
			}
			select {
			case <-r.wake:
				continue
			case <-ctx.Done():
				return
			}
		}
		if err := r.send(ctx); err != nil {
			if ctx.Err() != nil {
				return
			}
			r.mu.Lock()
			r.dirty = true
			r.mu.Unlock()
			if failures == 0 {
				r.a.log.Warn("could not report the node's status; retrying", "err", err)
			}
			// The poller wakes us earlier if the manager comes back.
			t := time.NewTimer(nodetiming.RetryDelay(failures, r.a.phase(), rand.Float64()))
			failures++
			select {
			case <-t.C:
			case <-r.wake:
				t.Stop()
			case <-ctx.Done():
				t.Stop()
				return
			}
			continue
		}
		failures = 0
	}
}

// send sends the newest status.
func (r *reporter) send(ctx context.Context) error {
	id, c := r.a.identity.Load(), r.a.managers.client()
	if id == nil || c == nil {
		return nil
	}
	select {
	case r.sending <- struct{}{}:
		defer func() { <-r.sending }()
	case <-ctx.Done():
		return ctx.Err()
	}
	s := r.get()
	s.LeaseEnded = !r.a.lease.member() // as of now: the status may be older
	s.Credentials, s.ClusterKey = r.a.credentials.status(), id.fingerprint
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	r.count++
	return c.PutNumberedStatus(ctx, id.NodeID, s, r.runID, r.count)
}

// signal sends on ch without blocking. ch must have a buffer of one.
func signal(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}
