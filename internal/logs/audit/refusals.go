package audit

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/binnacle-project/binnacle/api"
)

const (
	// refusalWindow is how long further refusals of one kind are only counted.
	refusalWindow = time.Minute
	// maxRefusals limits the kinds of refusals within a window. All others are counted
	// together, so that varied requests cannot fill the log.
	maxRefusals = 20
	// Callers without a login may add anonymousBurst bytes to the log, and then
	// anonymousPerDay. This spreads the room that the log has for them over years.
	anonymousBurst  = 8 << 20
	anonymousPerDay = 256 << 10
	// countEvery is how often the count is written while that budget is used up.
	countEvery = time.Hour
	// chainBytes is at most what Append adds to a record: its number, time and hashes.
	chainBytes = 160
)

// Refusals logs refused calls, and calls without a login that change nothing. It writes
// the first of each kind at once, and the number of repeats when the window ends.
// It is safe for concurrent use.
type Refusals struct {
	to      *Log
	log     *slog.Logger
	budget  *rate.Limiter // in bytes, for callers without a login
	counted time.Time     // when Run last wrote others

	mu     sync.Mutex // guards what follows
	kinds  map[refusal]*api.AuditRecord
	others int // calls beyond maxRefusals or the budget
}

// refusal is the key by which refused calls are grouped.
type refusal struct {
	actor, token, from, action string
	status                     int
}

// NewRefusals returns a Refusals that writes to log. Run it.
func NewRefusals(to *Log, log *slog.Logger) *Refusals {
	budget := rate.NewLimiter(rate.Every(24*time.Hour/anonymousPerDay), anonymousBurst)
	return &Refusals{to: to, log: log, budget: budget, kinds: map[refusal]*api.AuditRecord{}}
}

// Add records a refused call, or counts it.
func (f *Refusals) Add(r api.AuditRecord) {
	r.Actor, r.Target, r.Reason = clip(r.Actor), clip(r.Target), clip(r.Reason)
	k := refusal{r.Actor, r.Token, r.From, r.Action, r.Status}
	limit := maxRefusals
	if hasLogin(r) {
		limit *= 2 // so that anonymous calls cannot hide the misuse of a token
	}
	f.mu.Lock()
	if same := f.kinds[k]; same != nil {
		same.Repeated++
		f.mu.Unlock()
		return
	}
	if len(f.kinds) >= limit {
		f.others++
		f.mu.Unlock()
		return
	}
	kept := r
	f.kinds[k] = &kept
	f.mu.Unlock()
	f.writeOrCount(r)
}

func hasLogin(r api.AuditRecord) bool { return r.Token != "" || r.Session != "" }

// charge takes the size of r from the budget, and reports whether it was available.
func (f *Refusals) charge(r api.AuditRecord) bool {
	line, err := json.Marshal(r)
	return err == nil && !f.to.overfull() && f.budget.AllowN(time.Now(), len(line)+chainBytes)
}

func (f *Refusals) writeOrCount(r api.AuditRecord) {
	if hasLogin(r) || f.charge(r) {
		f.write(r)
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.others += max(r.Repeated, 1)
}

func (f *Refusals) write(r api.AuditRecord) {
	if _, err := f.to.Append(r); err != nil {
		f.log.Error("could not write the audit record for a refused call", "err", err, "action", r.Action, "actor", r.Actor)
	}
}

// Run writes the counts until ctx ends, and once more then.
func (f *Refusals) Run(ctx context.Context) {
	tick := time.NewTicker(refusalWindow)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			f.flush(true)
			return
		case <-tick.C:
			f.flush(false)
		}
	}
}

// flush ends the window. The last one leaves no count unwritten.
func (f *Refusals) flush(last bool) {
	f.mu.Lock()
	kinds := f.kinds
	f.kinds = map[refusal]*api.AuditRecord{}
	f.mu.Unlock()
	for _, r := range kinds {
		if r.Repeated > 0 {
			r.Time = time.Time{} // when it was counted, not when it began
			f.writeOrCount(*r)
		}
	}
	f.mu.Lock()
	others := api.AuditRecord{Actor: "several", Action: ActionFurtherRefusals, Status: 403, Repeated: f.others}
	due := f.others > 0 && (f.charge(others) || last || time.Since(f.counted) >= countEvery)
	if due {
		f.others, f.counted = 0, time.Now()
	}
	f.mu.Unlock()
	if due {
		f.write(others)
	}
}
