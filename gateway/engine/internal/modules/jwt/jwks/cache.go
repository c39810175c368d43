package jwks

import (
	"cmp"
	"context"
	"crypto/sha256"
	"log/slog"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v3"
	"golang.org/x/time/rate"
)

const (
	// fetchTimeout bounds one fetch. Requests stop waiting at their own timeout.
	fetchTimeout = 10 * time.Second
	// retryInterval is the longest pause of KeepFresh after a failure.
	retryInterval = 10 * time.Second

	// Anybody can send an unknown key ID, so the fetches for them are rate limited. A new
	// key is still found within missInterval.
	missInterval = 2 * time.Second
	missBurst    = 3
	// maxMisses bounds the IDs that are remembered for their cooldown.
	maxMisses = 1024

	// Revalidate fetches a set that is older than revalidateAge, and gives the provider
	// revalidateWait to respond.
	revalidateAge  = time.Second
	revalidateWait = 100 * time.Millisecond
)

// Cache holds the last good key set of one provider. At most one fetch runs at a time,
// and Find never waits for it. It is safe for concurrent use.
type Cache struct {
	ctx      context.Context
	download func(context.Context) (Set, error)
	log      *slog.Logger
	last     atomic.Pointer[result]

	mu        sync.Mutex // guards what follows; never held during a fetch
	running   *fetch     // nil if there is none
	missLimit *rate.Limiter
	misses    map[[sha256.Size]byte]time.Time // when an ID last caused a fetch
}

// result is the state after a fetch.
type result struct {
	keys  Set // of an earlier fetch if err is set
	err   error
	ended time.Time
	took  time.Duration
}

type fetch struct {
	began time.Time
	done  chan struct{}
}

func (f *fetch) wait(ctx context.Context) {
	select {
	case <-f.done:
	case <-ctx.Done():
	}
}

// NewCache returns an empty cache whose fetches end with ctx.
func NewCache(ctx context.Context, download func(context.Context) (Set, error), log *slog.Logger) *Cache {
	c := &Cache{
		ctx: ctx, download: download, log: log,
		missLimit: rate.NewLimiter(rate.Every(missInterval), missBurst), misses: map[[sha256.Size]byte]time.Time{},
	}
	c.last.Store(&result{})
	return c
}

// Find returns a known key, or nil.
func (c *Cache) Find(id ID) *jose.JSONWebKey { return c.last.Load().keys.Find(id) }

// Fetch asks the provider for a key that Find does not have, and waits until ctx ends.
// It fails at once beyond the rate limit, or if id has caused a fetch within cooldown.
func (c *Cache) Fetch(ctx context.Context, id ID, cooldown time.Duration) (*jose.JSONWebKey, error) {
	asked := time.Now()
	for {
		f := c.fetchFor(id, cooldown)
		if f != nil {
			f.wait(ctx)
		}
		last := c.last.Load()
		if key := last.keys.Find(id); key != nil {
			return key, nil
		}
		// A fetch that began before the call may have missed a new key.
		if f == nil || ctx.Err() != nil || !f.began.Before(asked) {
			return nil, cmp.Or(ctx.Err(), last.err, ErrUnknownKey)
		}
	}
}

// fetchFor returns the running fetch, a new one if the limits permit it, or nil.
func (c *Cache) fetchFor(id ID, cooldown time.Duration) *fetch {
	sum := sha256.Sum256([]byte(id.Value)) // the client chooses its length
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running == nil && time.Since(c.misses[sum]) >= cooldown && c.missLimit.Allow() {
		if len(c.misses) >= maxMisses {
			clear(c.misses)
		}
		c.misses[sum] = time.Now()
		c.startLocked()
	}
	return c.running
}

// Revalidate is for endpoints that ask for no caching. It starts a fetch unless one has
// just ended, and waits briefly for it unless the provider is known to be slow or down.
func (c *Cache) Revalidate(ctx context.Context) {
	last := c.last.Load()
	if time.Since(last.ended) < revalidateAge {
		return
	}
	if f := c.refresh(revalidateAge); f != nil && last.err == nil && last.took < revalidateWait {
		ctx, cancel := context.WithDeadline(ctx, f.began.Add(revalidateWait))
		defer cancel()
		f.wait(ctx)
	}
}

// KeepFresh fetches the set whenever it is as old as maxAge, until ctx ends. So a
// withdrawn key expires although no request waits for a fetch.
func (c *Cache) KeepFresh(ctx context.Context, maxAge time.Duration) {
	for ctx.Err() == nil {
		last, age := c.last.Load(), maxAge
		if last.err != nil {
			age = min(age, retryInterval)
		}
		if f := c.refresh(age); f != nil {
			f.wait(ctx)
			continue
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Until(last.ended.Add(age))):
		}
	}
}

// Refresh starts a fetch unless one is running.
func (c *Cache) Refresh() { c.refresh(0) }

// refresh returns the running fetch, a new one if the last is as old as age, or nil.
func (c *Cache) refresh(age time.Duration) *fetch {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running == nil && time.Since(c.last.Load().ended) >= age {
		c.startLocked()
	}
	return c.running
}

func (c *Cache) startLocked() {
	c.running = &fetch{began: time.Now(), done: make(chan struct{})}
	go c.run(c.running)
}

func (c *Cache) run(f *fetch) {
	defer close(f.done)
	ctx, cancel := context.WithTimeout(c.ctx, fetchTimeout)
	defer cancel()
	keys, err := c.download(ctx)
	previous := c.last.Load()
	if err != nil || reflect.DeepEqual(keys, previous.keys) { // Find returns the same pointers while nothing changes
		keys = previous.keys
	}
	switch {
	case c.ctx.Err() != nil:
	case err != nil && previous.err == nil:
		c.log.Warn("could not fetch a key set; only previously fetched keys are valid", "keys", len(keys), "err", err)
	case err == nil && previous.err != nil:
		c.log.Info("fetching a key set succeeded again")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last.Store(&result{keys: keys, err: err, ended: time.Now(), took: time.Since(f.began)})
	c.running = nil
}
