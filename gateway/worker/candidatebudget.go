package worker

import (
	"context"
	"fmt"
	"runtime/metrics"
	"sync"
	"syscall"
	"time"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const (
	// candidateCPUShare is the part of one core that samples may use on average. It is small,
	// because a busy node may have only a part of a core. Up to candidateCPUBurst can be saved.
	candidateCPUShare = 0.01
	candidateCPUBurst = 100 * time.Millisecond
	// idleCPUShare is not charged between samples, so that reports never add up to a debt.
	idleCPUShare = 0.1
	// A candidate that overdraws its CPU time by more than this is taken to loop. Many or large
	// samples are allowed more.
	loopDebt, loopDebtPerSample, loopDebtPerMiB = time.Second, 100 * time.Millisecond, time.Second
	// watchInterval is short enough to stop a script that fills the memory.
	watchInterval = 100 * time.Millisecond
)

// candidateBudget paces the samples of a candidate by the CPU time of its whole process, and
// notices if it loops or takes too much memory. It is safe for concurrent use.
type candidateBudget struct {
	maxMemory uint64
	usage     func() (cpu time.Duration, memory uint64)

	mu       sync.Mutex // guards what follows
	balance  time.Duration
	settled  time.Time     // when balance was computed; zero before start
	used     time.Duration // by then
	inFlight time.Duration // the debt that the samples under way may add
	// allowance is what inFlight was at the last Begin. It stays until the debt is paid.
	allowance time.Duration
}

func newCandidateBudget(maxMemory uint64) *candidateBudget {
	return &candidateBudget{maxMemory: maxMemory, usage: processUsage}
}

func processUsage() (cpu time.Duration, memory uint64) {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for a wrong argument
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()), samples[0].Value.Uint64() - samples[1].Value.Uint64()
}

// start begins to count CPU time. The builds before it have a timeout instead.
func (b *candidateBudget) start() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used, _ = b.usage()
	b.balance, b.settled = candidateCPUBurst, time.Now()
}

// settleLocked updates the balance, and returns the memory in use.
func (b *candidateBudget) settleLocked() (memory uint64) {
	used, memory := b.usage()
	if !b.settled.IsZero() {
		elapsed, spent := float64(time.Since(b.settled)), used-b.used
		if b.inFlight == 0 {
			spent = max(spent-time.Duration(elapsed*idleCPUShare), 0)
		}
		b.balance = min(b.balance+time.Duration(elapsed*candidateCPUShare), candidateCPUBurst) - spent
		b.settled, b.used = time.Now(), used
	}
	return memory
}

// Begin implements engine.PreviewBudget.
func (b *candidateBudget) Begin(ctx context.Context, bytes int) (end func(), ok bool) {
	weight := loopDebtPerSample + time.Duration(bytes)*loopDebtPerMiB>>20
	for {
		b.mu.Lock()
		b.settleLocked()
		debt := -b.balance
		if debt <= 0 {
			b.inFlight += weight
			b.allowance = b.inFlight
		}
		b.mu.Unlock()
		if debt <= 0 {
			return func() {
				b.mu.Lock()
				defer b.mu.Unlock()
				b.settleLocked()
				b.inFlight -= weight
			}, true
		}
		if sleep.For(ctx, time.Duration(float64(debt)/candidateCPUShare)+watchInterval) != nil {
			return nil, false
		}
	}
}

// watch calls kill when a limit is exceeded, and then returns.
func (b *candidateBudget) watch(kill func(why string)) {
	for range time.Tick(watchInterval) {
		b.mu.Lock()
		memory := b.settleLocked()
		loops := -b.balance > loopDebt+b.allowance
		b.mu.Unlock()
		switch {
		case memory > b.maxMemory:
			kill(fmt.Sprintf("the candidate was killed, because it used more than %d MiB of memory", b.maxMemory>>20))
			return
		case loops:
			kill("the candidate was killed, because a few requests used more than a second of CPU time; check scripts for endless loops")
			return
		}
	}
}
