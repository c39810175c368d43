package membudget

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const mib = 1 << 20

func holding(t *testing.T, b *Budget, c Class, owner string, n int64) *Share {
	t.Helper()
	s := b.Open(c, Owner{Name: owner})
	if waited, err := s.Grow(t.Context(), n, time.Minute); err != nil || waited > 0 {
		t.Fatalf("%s has waited %v for %d bytes: %v", owner, waited, n, err)
	}
	return s
}

func TestOrderOfTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(80 * mib)
		first := holding(t, b, Spans, "collector", 60*mib)
		var got []string
		var all sync.WaitGroup
		for _, r := range []struct {
			class Class
			owner string
		}{{Views, "viewer"}, {Spans, "collector"}, {Spans, "gateway"}, {Counts, "counts"}} {
			all.Go(func() {
				s := b.Open(r.class, Owner{Name: r.owner})
				defer s.Release()
				if _, err := s.Grow(t.Context(), 50*mib, time.Minute); err != nil {
					t.Error(err)
				}
				got = append(got, r.owner)
			})
			time.Sleep(time.Millisecond)
		}
		holding(t, b, Spans, "collector", mib).Release() // A small one passes the queue.
		first.Release()
		all.Wait()
		if want := []string{"counts", "gateway", "collector", "viewer"}; !slices.Equal(got, want) {
			t.Errorf("got %v; want %v", got, want)
		}
	})
}

func TestWhoYields(t *testing.T) {
	for _, tt := range []struct {
		name           string
		holder, waiter Class
		bytes          int64
		isSecond       bool // The holder's owner has another large share.
		want           time.Duration
	}{
		{"a viewer to spans", Views, Spans, 40 * mib, false, patience},
		{"slow spans to counts", Spans, Counts, 40 * mib, false, patience},
		{"a sender's second export to a first", Spans, Spans, 40 * mib, true, patience},
		{"a viewer's second query to a first", Views, Views, 40 * mib, true, viewersPatience},
		{"not a first export to another", Spans, Spans, 40 * mib, false, 0},
		{"not counts to spans", Counts, Spans, 40 * mib, false, 0},
		{"not spans to a viewer", Spans, Views, 40 * mib, true, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := New(80 * mib)
				if tt.isSecond {
					holding(t, b, tt.holder, "holder", 3*mib)
				}
				holder := holding(t, b, tt.holder, "holder", 45*mib)
				_ = holder.Yield(func(error) { go holder.Release() })
				waited, err := b.Open(tt.waiter, Owner{Name: "waiter"}).Grow(t.Context(), tt.bytes, time.Minute)
				if tt.want == 0 && !errors.Is(err, ErrBusy) || tt.want > 0 && (err != nil || waited != tt.want) {
					t.Errorf("got %v after %v; want the memory after %v, where 0 is never", err, waited, tt.want)
				}
			})
		})
	}
}

func TestExportsTakeOnlyAPartOfALargeBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(8 << 30)
		viewer := holding(t, b, Views, "viewer", 1<<30)
		_ = viewer.Yield(func(error) { t.Error("a viewer was ended, although its memory is of no use to exports") })
		if got := holding(t, b, Spans, "collector", 1<<30).Held(); got >= maxExports {
			t.Errorf("an export holds %d bytes; want under %d", got, maxExports)
		}
		if _, err := b.Open(Spans, Owner{}).Grow(t.Context(), 100*mib, time.Minute); !errors.Is(err, ErrBusy) {
			t.Errorf("a second large export: got %v; want a refusal", err)
		}
	})
}

func TestAViewKeepsItsMemoryUntilItsLastHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(80 * mib)
		ctx, release := b.View(t.Context(), "viewer", func() {})
		defer release()
		answered := Keep(ctx)
		for _, n := range []int64{20 * mib, 10 * mib} {
			done, err := Hold(ctx, n)
			done()
			if err != nil || b.Used() != 20*mib {
				t.Errorf("after a query of %d bytes: got %v with %d held; want the most so far", n, err, b.Used())
			}
		}
		b.EndViews()
		if err := Cause(ctx, ctx.Err()); !errors.Is(err, ErrShort) {
			t.Errorf("got %v; want %v", err, ErrShort)
		}
		answered()
		if b.Used() != 0 {
			t.Errorf("%d bytes are held after the answer; want none", b.Used())
		}
	})
}

// Requests of any size and pace, which repeat what is refused, all get through, and never hold more than the budget.
func TestAllGetThroughWithinTheBudget(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			b := New(80 * mib)
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			var all sync.WaitGroup
			for i := range uint64(40) {
				random := rand.New(rand.NewPCG(seed, i))
				class, size := Class(random.IntN(3)), int64(mib)<<random.IntN(8)
				owner := Owner{Name: strconv.Itoa(random.IntN(4))}
				all.Go(func() {
					for !growsInSteps(ctx, t, b.Open(class, owner), size, random) {
						if ctx.Err() != nil {
							t.Errorf("seed %d: a request of class %d never got %d bytes", seed, class, size)
							return
						}
						time.Sleep(time.Second)
					}
				})
			}
			all.Wait()
			if b.Used() != 0 || len(b.holders)+len(b.large)+len(b.queue) > 0 {
				t.Errorf("seed %d: something is left: %d bytes, %v, %v, %v", seed, b.Used(), b.holders, b.large, b.queue)
			}
		})
	}
}

func growsInSteps(ctx context.Context, t *testing.T, s *Share, size int64, random *rand.Rand) bool {
	defer s.Release()
	_ = s.Yield(func(error) {})
	for n := int64(mib); n <= size; n *= 2 {
		if _, err := s.Grow(ctx, n, 3*time.Second); err != nil {
			return false
		}
		if s.b.Used() > s.b.size {
			t.Errorf("%d bytes are held of %d", s.b.Used(), s.b.size)
		}
		time.Sleep(time.Duration(random.IntN(400)) * time.Millisecond)
	}
	return true
}
