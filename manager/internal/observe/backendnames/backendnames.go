// Package backendnames learns from recent traces which service answers at the address of each backend.
// Package senders keeps the result for the lists that show it.
package backendnames

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/requests"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/origin"
)

const (
	// A round looks up at most perRound backends, each in the traces of sampleSize requests.
	interval, perRound, sampleSize = 10 * time.Second, 10, 25
	// The pause between two lookups of a backend doubles up to longestPause.
	longestPause = 10 * time.Minute
)

// A Learner looks up the names.
type Learner struct {
	Traces requests.Scanner
	// Backends lists those that nodes call, and Publish takes all known names.
	Backends func(window time.Duration) map[binnacle.BackendID]*api.Activity
	Publish  func(map[binnacle.BackendID]string)
	Log      *slog.Logger

	known map[binnacle.BackendID]backend
}

type backend struct {
	service string
	next    time.Time
	pause   time.Duration
}

// Feature declares the loop.
func (l *Learner) Feature() feature.Feature { return feature.Feature{Name: "backendnames", Run: l.run} }

func (l *Learner) run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case now := <-time.After(interval):
			l.round(ctx, now)
		}
	}
}

func (l *Learner) round(ctx context.Context, now time.Time) {
	known, names := map[binnacle.BackendID]backend{}, map[binnacle.BackendID]string{}
	var due []binnacle.BackendID
	for id := range l.Backends(time.Minute) {
		if known[id] = l.known[id]; !now.Before(known[id].next) {
			due = append(due, id)
		}
	}
	slices.SortFunc(due, func(a, b binnacle.BackendID) int { return known[a].next.Compare(known[b].next) })
	for _, id := range due[:min(len(due), perRound)] {
		b := known[id]
		if service, answered := origin.ServiceAt(id, l.callsTo(ctx, id, now)); answered { // one that is down keeps its name
			b.service = service
		}
		b.pause = min(max(2*b.pause, interval), longestPause)
		b.next = now.Add(b.pause)
		known[id] = b
	}
	for id, b := range known {
		names[id] = b.service
	}
	l.known = known
	l.Publish(names)
}

func (l *Learner) callsTo(ctx context.Context, id binnacle.BackendID, now time.Time) (whole []*origin.Request) {
	ctx, cancel := context.WithTimeout(ctx, interval)
	defer cancel()
	q := api.RequestQuery{Backend: id, Since: now.Add(-longestPause), Until: now.Add(-origin.SpansWithin), Limit: sampleSize}
	err := l.Traces.Scan(ctx, q, func(k api.KeptRequest, td ptrace.Traces) bool {
		if r := origin.Read(td, k); r != nil && r.Whole() {
			whole = append(whole, r)
		}
		return true
	})
	if err != nil { // the summary reports an engine that fails
		l.Log.Debug("the name of a backend is not known", "backend", id, "err", err)
	}
	return whole
}
