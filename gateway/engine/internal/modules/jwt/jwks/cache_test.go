package jwks

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// fakeProvider serves one key. It hangs while the key's ID is empty.
type fakeProvider struct {
	kid     atomic.Value
	fetches atomic.Int32
}

// warmCache returns a cache that knows the key "a".
func warmCache(t *testing.T) (*Cache, *fakeProvider) {
	p := &fakeProvider{}
	p.kid.Store("a")
	c := NewCache(t.Context(), func(ctx context.Context) (Set, error) {
		p.fetches.Add(1)
		if kid := p.kid.Load().(string); kid != "" {
			return Set{{KeyID: kid}}, nil
		}
		<-ctx.Done()
		return nil, ctx.Err()
	}, slog.New(slog.DiscardHandler))
	c.Refresh()
	synctest.Wait()
	p.fetches.Store(0)
	return c, p
}

func TestKeysOutliveTheProvider(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p := warmCache(t)
		go c.KeepFresh(t.Context(), time.Minute)
		p.kid.Store("")
		testkit.Step(time.Hour)
		start := time.Now()
		c.Revalidate(t.Context())
		if c.Find(ID{Value: "a"}) == nil || time.Since(start) != 0 {
			t.Errorf("the known key is lost, or took %s", time.Since(start))
		}
		p.kid.Store("b")
		testkit.Step(fetchTimeout + retryInterval + time.Second)
		if c.Find(ID{Value: "a"}) != nil || c.Find(ID{Value: "b"}) == nil {
			t.Error("the keys were not replaced after the provider's return")
		}
	})
}

func TestRequestsShareAFetchAndKeepTheirTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p := warmCache(t)
		p.kid.Store("")
		start := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var wg sync.WaitGroup
		for i := range 50 {
			wg.Go(func() {
				if _, err := c.Fetch(ctx, ID{Value: fmt.Sprint(i)}, 0); !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("got %v; want a timeout", err)
				}
			})
		}
		wg.Wait()
		if n, took := p.fetches.Load(), time.Since(start); n != 1 || took != time.Second {
			t.Errorf("got %d fetches in %s; want 1 in 1s", n, took)
		}
	})
}

func TestUnknownKeysAreRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p := warmCache(t)
		for i := range 1000 {
			if _, err := c.Fetch(t.Context(), ID{Value: fmt.Sprint(i)}, 0); !errors.Is(err, ErrUnknownKey) {
				t.Fatalf("got %v; want ErrUnknownKey", err)
			}
		}
		testkit.Step(missInterval)
		_, _ = c.Fetch(t.Context(), ID{Value: "0"}, time.Minute) // within its cooldown
		if n := p.fetches.Load(); n != missBurst {
			t.Errorf("got %d fetches; want %d", n, missBurst)
		}
		p.kid.Store("b")
		if _, err := c.Fetch(t.Context(), ID{Value: "b"}, time.Minute); err != nil {
			t.Errorf("a new key: %v", err)
		}
	})
}

func TestRevalidateDropsAWithdrawnKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p := warmCache(t)
		p.kid.Store("b")
		testkit.Step(revalidateAge)
		for range 10 {
			c.Revalidate(t.Context())
			if c.Find(ID{Value: "a"}) != nil {
				t.Fatal("the withdrawn key is still valid")
			}
		}
		if n := p.fetches.Load(); n != 1 {
			t.Errorf("got %d fetches; want 1", n)
		}
	})
}

const mixedSet = `{"keys": [{"kty": "oct", "kid": "a", "k": "c2VjcmV0"}, {"kty": "future"}]}`

func TestParse(t *testing.T) {
	const invalid = -1
	for text, want := range map[string]int{mixedSet: 1, `{"keys": []}`: 0, `{"keys": [{}]}`: invalid, `{"error": "busy"}`: invalid, `<html>`: invalid} {
		if set, err := Parse([]byte(text)); (err != nil) != (want == invalid) || err == nil && len(set) != want {
			t.Errorf("Parse(%s): got %d keys, %v; want %d", text, len(set), err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(mixedSet))
	f.Fuzz(func(t *testing.T, data []byte) {
		set, _ := Parse(data)
		for _, key := range set {
			if found := set.Find(ID{Value: key.KeyID}); found == nil || found.Key == nil {
				t.Errorf("the key %q is not usable", key.KeyID)
			}
		}
	})
}
