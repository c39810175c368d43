package tokens

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// This file warns of the tokens that are in use, and expire soon.

const (
	// usesPrefix begins the keys of the last uses, which end with the id of a token.
	usesPrefix = "token-uses/"
	// inUseWithin covers a job that runs once a month.
	inUseWithin = 32 * 24 * time.Hour
	// storeUseEvery spares the control state a write for each call.
	storeUseEvery = 24 * time.Hour
	reviewEvery   = 10 * time.Second
)

// ExpiryOptions configure an Expiry. All are required.
type ExpiryOptions struct {
	State *state.Store
	// API returns the API tokens, and LastUses when this manager last admitted them.
	API      func() []api.Token
	LastUses func() map[string]time.Time
	// Join returns the join tokens, which count their own uses.
	Join func(context.Context) ([]api.Token, error)
	Log  *slog.Logger
}

// An Expiry watches the tokens. Each manager stores the uses that it sees, so that the leader knows of all, also
// after a restart.
type Expiry struct {
	o     ExpiryOptions
	uses  *mirror.Map[time.Time]
	lines atomic.Pointer[[]api.Trouble]
	// join has the join tokens as of joinRead. Only run touches them.
	join     []api.Token
	joinRead time.Time
}

// OpenExpiry reads the last uses.
func OpenExpiry(ctx context.Context, o ExpiryOptions) (*Expiry, error) {
	uses, err := mirror.Open[time.Time](ctx, o.State.Unfenced(), usesPrefix, o.Log)
	if err != nil {
		return nil, fmt.Errorf("read the last uses of tokens: %w", err)
	}
	e := &Expiry{o: o, uses: uses}
	e.lines.Store(new([]api.Trouble))
	return e, nil
}

// Feature declares the loop and its warnings.
func (e *Expiry) Feature() feature.Feature {
	return feature.Feature{
		Name:      "expiring tokens",
		Run:       e.run,
		Attention: func([]api.Node) []api.Trouble { return *e.lines.Load() },
	}
}

func (e *Expiry) run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { e.uses.Run(ctx) })
	for isFailing := false; sleep.ToTick(ctx, reviewEvery) == nil; {
		err := e.review(ctx, time.Now())
		if err != nil && !isFailing && ctx.Err() == nil {
			e.o.Log.Warn("could not check which tokens are in use; will retry", "err", err)
		}
		isFailing = err != nil
	}
	return nil
}

func (e *Expiry) review(ctx context.Context, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, reviewEvery)
	defer cancel()
	tokens := e.o.API()
	err := cmp.Or(e.storeUses(ctx, tokens), e.readJoinTokens(ctx, now))
	var lines []api.Trouble
	for _, t := range slices.Concat(tokens, e.join) {
		isInUse := now.Sub(e.uses.All()[t.ID]) <= inUseWithin
		if t.Kind == "join" {
			isInUse = t.Uses > 0 && t.Uses != t.UsesMax
		}
		if isInUse && alerting.ExpiresSoon(t.Created, t.Expires, now) {
			lines = append(lines, api.Trouble{
				Key: alerting.ExpiryPrefix + "token-" + t.ID, Severity: api.Warning, Link: "/tokens",
				Subject: "Token " + cmp.Or(t.Name, t.ID),
				Text:    "is in use, and expires on " + t.Expires.UTC().Format("Jan 2") + ". Give its holder a new one, and revoke it",
			})
		}
	}
	e.lines.Store(&lines)
	return err
}

// storeUses also deletes those of the tokens that are gone.
func (e *Expiry) storeUses(ctx context.Context, tokens []api.Token) error {
	stored := e.uses.All()
	changes := map[string]*time.Time{}
	for id := range stored {
		isGone := !slices.ContainsFunc(tokens, func(t api.Token) bool { return t.ID == id })
		if isGone && e.o.State.Leads() {
			changes[id] = nil
		}
	}
	for id, used := range e.o.LastUses() {
		if used.Sub(stored[id]) >= storeUseEvery {
			changes[id] = new(used.UTC())
		}
	}
	return e.uses.Write(ctx, changes)
}

func (e *Expiry) readJoinTokens(ctx context.Context, now time.Time) error {
	if now.Sub(e.joinRead) < time.Minute {
		return nil
	}
	join, err := e.o.Join(ctx)
	if err == nil {
		e.join, e.joinRead = join, now
	}
	return err
}
