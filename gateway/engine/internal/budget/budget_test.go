package budget

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pool Pool
		pool.Resize(10_000)
		other := &Account{Pool: &pool}
		other.Take(10_000)
		await := func(size int) error {
			ctx, cancel := context.WithTimeout(context.WithValue(t.Context(), Key{}, &Account{Pool: &pool}), time.Second)
			defer cancel()
			return Await(ctx, []byte(strings.Repeat("1", size)))
		}
		if err := await(10_000); err == nil || errors.Is(err, ErrExhausted) {
			t.Errorf("a message that never fits: got %v", err)
		}
		if err := await(10); !errors.Is(err, ErrExhausted) {
			t.Errorf("a full pool: got %v; want ErrExhausted", err)
		}
		time.AfterFunc(time.Second/2, other.Close)
		if err := await(10); err != nil || other.Take(1) {
			t.Errorf("after Close: got %v; want room, and no charge to the closed account", err)
		}
	})
}

func TestBurstsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pool Pool
		pool.Resize(64 << 20) // for 6 bodies
		body := strings.Repeat("x", 1<<20)
		for held, want := range map[time.Duration]int64{100 * time.Millisecond: 20, time.Minute: 5} {
			var served atomic.Int64
			var all sync.WaitGroup
			for range 20 {
				all.Go(func() {
					a := &Account{Pool: &pool, Deadline: time.Now().Add(time.Hour)}
					defer a.Close()
					r := &Reader{Body: strings.NewReader(body), Length: 1 << 20, Rule: &Rule{Cost: Text, MaxBytes: 1 << 20}, Account: a}
					if _, err := io.Copy(io.Discard, r); err == nil {
						served.Add(1)
						time.Sleep(held)
					}
				})
			}
			all.Wait()
			if got := served.Load(); got != want && got != want+1 {
				t.Errorf("bodies held for %v: got %d served; want about %d", held, got, want)
			}
		}
	})
}

// A sender must not lower the cost by how it splits a body.
func FuzzCostIgnoresChunks(f *testing.F) {
	f.Add(strings.Repeat(`{"a\"]":[`, 30) + `1,"<"]}}`)
	f.Fuzz(func(t *testing.T, body string) {
		var pool Pool
		pool.Resize(1 << 60)
		cost := func(body io.Reader) int64 {
			r := &Reader{Body: body, Rule: &Rule{Cost: Sum(JSON, Validation), MaxBytes: 1 << 40}, Account: &Account{Pool: &pool}}
			defer r.Account.Close()
			if _, err := io.Copy(io.Discard, r); err != nil || pool.Used() < r.cost {
				t.Fatalf("got %v, and %d of %d bytes charged", err, pool.Used(), r.cost)
			}
			return r.cost
		}
		if whole, split := cost(strings.NewReader(body)), cost(iotest.OneByteReader(strings.NewReader(body))); whole != split || pool.Used() != 0 {
			t.Errorf("got costs %d and %d, and %d bytes left charged", whole, split, pool.Used())
		}
	})
}

func TestAStalledSenderLosesItsRoom(t *testing.T) {
	const size = 1 << 20
	for _, c := range []struct {
		sent     int
		buffered bool
		most     int64
	}{{32 << 10, false, 8 * 32 << 10}, {32 << 10, true, 3 * 32 << 10}, {size - 1, true, 3 * size}} {
		synctest.Test(t, func(t *testing.T) {
			var pool Pool
			pool.Resize(128 << 20)
			body, sender := io.Pipe()
			r := &Reader{Body: body, Length: size, Rule: &Rule{Cost: Text, MaxBytes: size, Buffered: c.buffered}, Account: &Account{Pool: &pool}}
			go func() {
				_, err := io.Copy(io.Discard, r)
				body.CloseWithError(err)
			}()
			send := func(n int) {
				if _, err := io.WriteString(sender, strings.Repeat("x", n)); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
			}
			send(c.sent - 10)
			if pool.Used() < 8*size {
				t.Errorf("%+v: got %d bytes at first; want a reservation", c, pool.Used())
			}
			for range 10 { // a trickle is a stall too
				time.Sleep(maxStall / 4)
				send(1)
			}
			if pool.Used() > c.most+minCharge {
				t.Errorf("%+v: got %d bytes during the stall", c, pool.Used())
			}
			send(size - c.sent)
			sender.Close()
			if pool.Used() < 8*size {
				t.Errorf("%+v: got %d bytes for the whole body; want its cost", c, pool.Used())
			}
		})
	}
}
