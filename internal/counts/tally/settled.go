package tally

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// remoteReads is how many steps are read from a remote engine at once.
	remoteReads = 8
	// A step has settled so long after its end. It is kept for keepSettled, because telemetry can be later still.
	settleAfter, keepSettled = time.Minute, 5 * time.Minute
	maxSettled               = 4096
)

// Settled keeps the totals of past steps that were read from a remote engine. Each takes a dozen
// queries there, and an open chart asks for the same steps every few seconds. Its zero value is
// ready to use, and it is safe for concurrent use.
type Settled struct {
	mu    sync.Mutex // guards what follows
	since time.Time
	steps map[string]Tally
}

// read returns what an earlier call for q has read, or else calls read. Callers must not change the rows.
func (s *Settled) read(q Query, read func() (Tally, error)) (Tally, error) {
	key, err := json.Marshal(q)
	if err != nil {
		return Tally{}, err
	}
	s.mu.Lock()
	if time.Since(s.since) > keepSettled || len(s.steps) >= maxSettled {
		s.since, s.steps = time.Now(), map[string]Tally{}
	}
	t, known := s.steps[string(key)]
	s.mu.Unlock()
	if known {
		return t, nil
	}
	if t, err = read(); err == nil {
		s.mu.Lock()
		s.steps[string(key)] = t
		s.mu.Unlock()
	}
	return t, err
}

// ReadChart is ReadSteps with fewer queries to a remote engine. It reads the steps that only the
// engine has side by side, and keeps those that have settled. settled may be nil.
func (r Reader) ReadChart(ctx context.Context, q Query, edges []time.Time, settled *Settled) ([]Tally, error) {
	if _, remote := r.Metrics.(Sources); !remote {
		return r.ReadSteps(ctx, q, edges)
	}
	steps := make([]Tally, len(edges)-1)
	incomplete := r.incompleteSince(q.Group)
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(remoteReads)
	for i := range steps {
		q := q
		q.Since, q.Until = edges[i], edges[i+1]
		if r.Store() != nil && q.Until.After(r.storedSince()) {
			reads.Go(func() error {
				rest, err := r.ReadSteps(ctx, q, edges[i:])
				copy(steps[i:], rest)
				return err
			})
			break
		}
		reads.Go(func() (err error) {
			if settled == nil || q.By != 0 || time.Since(q.Until) < settleAfter || !incomplete.IsZero() {
				steps[i], err = r.Read(ctx, q)
			} else {
				steps[i], err = settled.read(q, func() (Tally, error) { return r.Read(ctx, q) })
			}
			return err
		})
	}
	return steps, reads.Wait()
}
