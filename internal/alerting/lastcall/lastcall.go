// Package lastcall keeps the outcome of the last call to each receiver and watchdog. An outcome belongs to an
// address, so a new URL has none, and a test before the save counts. It lies in the control state, so it outlasts a
// restart, and all managers of a group give the same answer.
package lastcall

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/mirror"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const (
	// prefix begins the keys of the outcomes.
	prefix = "last-calls/"
	// maxOutcomes is ten times the number of stored receivers. Beyond it, the oldest are forgotten.
	maxOutcomes = 500
	// writeEvery is the least time between two writes, and writeTimeout bounds one.
	writeEvery, writeTimeout = time.Second, 2 * time.Second
	// retryAfter follows a write that has failed.
	retryAfter = time.Minute
)

// An Address stands for all that decides where a call goes. It holds no secret.
type Address string

// AddressOf returns the same address for the same parts, such as a URL and a token.
func AddressOf(parts ...string) Address {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", parts))
	return Address(fmt.Sprintf("%x", sum[:16]))
}

// An Outcome is zero before the first call.
type Outcome struct {
	// Calls counts them. It orders two outcomes, whatever the managers' clocks say.
	Calls uint64 `json:"calls"`
	// Called is the time of the last call, and Accepted that of the last one that has succeeded.
	Called   time.Time `json:"called"`
	Accepted time.Time `json:"accepted,omitzero"`
	// Error says why the last call has failed. It holds no secret.
	Error string `json:"error,omitempty"`
}

// A Log has the outcomes. It is safe for concurrent use.
type Log struct {
	stored *mirror.Map[Outcome] // nil without a control state
	log    *slog.Logger
	noted  chan struct{}

	mu sync.Mutex
	// unsaved has the outcomes that the control state may lack, as on a full disk.
	unsaved map[Address]Outcome
}

// Open reads the outcomes. If store is nil, they last only as long as the Log.
func Open(ctx context.Context, store *state.Store, log *slog.Logger) (l *Log, err error) {
	l = &Log{log: log, noted: make(chan struct{}, 1), unsaved: map[Address]Outcome{}}
	if store == nil {
		return l, nil
	}
	// A follower calls too, for a test or for its own alerts.
	if l.stored, err = mirror.Open[Outcome](ctx, store.Unfenced(), prefix, log); err != nil {
		return nil, fmt.Errorf("read the outcomes of the last calls: %w", err)
	}
	return l, nil
}

// Last returns the outcome of the last call to an address.
func (l *Log) Last(a Address) Outcome {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastLocked(a)
}

func (l *Log) lastLocked(a Address) Outcome {
	own := l.unsaved[a]
	if l.stored == nil {
		return own
	}
	if stored := l.stored.All()[string(a)]; stored.Calls > own.Calls {
		return stored
	}
	return own
}

// Note records a call, and returns the outcome of the one before it. err is nil for a success. It does not wait.
func (l *Log) Note(a Address, err error) (before Outcome) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before = l.lastLocked(a)
	o := Outcome{Calls: before.Calls + 1, Called: time.Now().UTC(), Accepted: before.Accepted}
	if err == nil {
		o.Accepted = o.Called
	} else {
		o.Error = err.Error()
	}
	l.unsaved[a] = o
	l.wake()
	return before
}

func (l *Log) wake() {
	select {
	case l.noted <- struct{}{}:
	default:
	}
}

// Run saves the outcomes until ctx ends, and once more then.
func (l *Log) Run(ctx context.Context) {
	if l.stored == nil {
		return
	}
	// A write waits for the mirror, which must therefore outlast the last one.
	lasting, stop := context.WithCancel(context.WithoutCancel(ctx))
	var following sync.WaitGroup
	following.Go(func() { l.stored.Run(lasting) })
	defer following.Wait()
	defer stop()

	var isFailing bool
	for isOver := false; !isOver; {
		select {
		case <-ctx.Done():
			isOver = true
		case <-l.noted:
		}
		pause, err := writeEvery, l.save(lasting)
		if err != nil {
			if !isFailing {
				l.log.Warn("could not store the outcome of a call; a restart may show an earlier one", "err", err)
			}
			pause = retryAfter
			l.wake()
		}
		isFailing = err != nil
		_ = sleep.For(ctx, pause) // The next round sees the end.
	}
}

func (l *Log) save(ctx context.Context) error {
	l.mu.Lock()
	saved := maps.Clone(l.unsaved)
	l.mu.Unlock()

	stored := l.stored.All()
	changes := map[string]*Outcome{}
	if excess := len(stored) - maxOutcomes; excess > 0 {
		byAge := slices.SortedFunc(maps.Keys(stored), func(a, b string) int { return stored[a].Called.Compare(stored[b].Called) })
		for _, key := range byAge[:excess] {
			changes[key] = nil
		}
	}
	for a, o := range saved {
		if o.Calls >= stored[string(a)].Calls {
			changes[string(a)] = &o
		}
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if err := l.stored.Write(ctx, changes); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.unsaved, func(a Address, o Outcome) bool { return o.Calls == saved[a].Calls })
	return nil
}
