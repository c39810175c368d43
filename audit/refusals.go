package audit

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

const (
	// refusalWindow is how long further refusals of one kind are only counted.
	refusalWindow = time.Minute
	// maxRefusals limits the kinds of refusals within a window. All others are counted
	// together, so that varied requests cannot fill the log.
	maxRefusals = 20
)

// Refusals logs refused calls. It writes the first of each kind at once, and the
// number of repeats when the window ends. It is safe for concurrent use.
type Refusals struct {
	to  *Log
	log *slog.Logger

	mu     sync.Mutex // guards what follows
	kinds  map[refusal]*api.AuditRecord
	others api.AuditRecord // counts all kinds beyond maxRefusals
}

// refusal is the key by which refused calls are grouped.
type refusal struct {
	actor, token, from, action string
	status                     int
}

// NewRefusals returns a Refusals that writes to log. Run it.
func NewRefusals(to *Log, log *slog.Logger) *Refusals {
	return &Refusals{to: to, log: log, kinds: map[refusal]*api.AuditRecord{}}
}

// Add records a refused call, or counts it.
func (f *Refusals) Add(r api.AuditRecord) {
	k := refusal{r.Actor, r.Token, r.From, r.Action, r.Status}
	f.mu.Lock()
	if same := f.kinds[k]; same != nil {
		same.Repeated++
		f.mu.Unlock()
		return
	}
	if len(f.kinds) >= maxRefusals {
		f.others.Repeated++
		f.mu.Unlock()
		return
	}
	kept := r
	f.kinds[k] = &kept
	f.mu.Unlock()
	f.write(r)
}

func (f *Refusals) write(r api.AuditRecord) {
	if _, err := f.to.Append(r); err != nil {
		f.log.Error("a refused call is missing in the audit log", "err", err, "action", r.Action, "actor", r.Actor)
	}
}

// Run writes the counts until ctx ends, and once more then.
func (f *Refusals) Run(ctx context.Context) {
	tick := time.NewTicker(refusalWindow)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			f.flush()
			return
		case <-tick.C:
			f.flush()
		}
	}
}

// flush ends the window.
func (f *Refusals) flush() {
	f.mu.Lock()
	kinds, others := f.kinds, f.others
	f.kinds, f.others = map[refusal]*api.AuditRecord{}, api.AuditRecord{}
	f.mu.Unlock()
	for _, r := range kinds {
		if r.Repeated > 0 {
			r.Time = time.Time{} // when it was counted, not when it began
			f.write(*r)
		}
	}
	if others.Repeated > 0 {
		others.Actor, others.Action, others.Status = "several", "further refused calls", 403
		f.write(others)
	}
}
