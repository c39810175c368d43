package worker

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestCandidateBudget(t *testing.T) {
	for want, exceed := range map[string]func(cpu *atomic.Int64, memory *atomic.Uint64){
		"loop":   func(cpu *atomic.Int64, _ *atomic.Uint64) { cpu.Add(int64(2 * time.Second)) },
		"memory": func(_ *atomic.Int64, memory *atomic.Uint64) { memory.Store(101 << 20) },
	} {
		synctest.Test(t, func(t *testing.T) {
			var cpu atomic.Int64
			var memory atomic.Uint64
			b := &candidateBudget{maxMemory: 100 << 20, usage: func() (time.Duration, uint64) { return time.Duration(cpu.Load()), memory.Load() }}
			killed := make(chan string, 1)
			go b.watch(func(why string) { killed <- why })
			cpu.Store(int64(5 * time.Second)) // the builds
			b.start()

			began := time.Now()
			for range 300 {
				end, _ := b.Begin(t.Context(), 1000)
				cpu.Add(int64(10 * time.Millisecond))
				end()
			}
			if share := 3 / time.Since(began).Seconds(); share > 1.1*candidateCPUShare || len(killed) > 0 {
				t.Errorf("samples got %.3f of a core, killed: %v; want at most %v", share, len(killed) > 0, candidateCPUShare)
			}
			for range 600 { // a slow machine between samples
				testkit.Step(watchInterval)
				cpu.Add(int64(watchInterval / 20))
			}
			if len(killed) > 0 {
				t.Error("an idle candidate was killed")
			}
			exceed(&cpu, &memory)
			if why := <-killed; !strings.Contains(why, want) {
				t.Errorf("killed with %q; want %q", why, want)
			}
		})
	}
}
