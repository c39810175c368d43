package rowstore_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/storage"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/format"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func (g *gateway) serveMany(n int) {
	for i := range n {
		g.serve("/", 200, int32(-1500+i%50))
	}
}

func TestExampleOfTheDesign(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g, begin := newSite(t), newGateway("gw-1", 0), time.Now()
		served := []int{5, 17, 9}
		var sent []*gateway
		for _, n := range served {
			g.serveMany(n)
			s.pass(tally.Step)
			sent = append(sent, g.export())
		}
		for _, arrival := range []struct {
			export  int
			counted float64
			waits   bool
		}{{0, 5, false}, {2, 5, true}, {1, 22, true}} {
			s.write(sent[arrival.export])
			s.wantTotal(begin, time.Now(), arrival.counted)
			if waits := !s.IncompleteSince("").IsZero(); waits != arrival.waits {
				t.Errorf("after export %d: got incomplete %v; want %v", arrival.export, waits, arrival.waits)
			}
		}
		s.pass(tally.Step)
		for i, n := range served {
			since := begin.Add(time.Duration(i) * tally.Step)
			s.wantTotal(since, since.Add(tally.Step), float64(n))
		}
		s.wantSamples(0, math.MaxInt64, sent)
	})
}

func TestSlowSendersAreSpread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, begin := newSite(t), time.Now()
		s.pass(5 * time.Second)
		g := newGateway("stock", 0)
		g.Managed = false
		for range 3 {
			g.serveMany(120)
			s.pass(time.Minute)
			s.write(g.export())
		}
		s.wantTotal(begin, begin.Add(tally.Step), 10)
		for at := begin.Add(tally.Step); at.Before(begin.Add(3 * time.Minute)); at = at.Add(tally.Step) {
			s.wantTotal(at, at.Add(tally.Step), 20)
		}
		s.pass(40 * time.Second)
		if whole, _ := s.Reported(nil); !whole.Equal(begin.Add(3 * time.Minute)) {
			t.Errorf("got reported until %v; want the step before the last export", whole)
		}
	})
}

func TestALostSpoolIsSpread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newSite(t), newGateway("a", 0)
		g.serveMany(1)
		s.pass(tally.Step)
		s.write(g.export())
		outage := time.Now()
		g.serveMany(600)
		s.pass(10 * time.Minute)
		s.write(g.export())
		s.crash(100)
		if !s.IncompleteSince("edge").Equal(outage) {
			t.Errorf("got incomplete since %v; want %v", s.IncompleteSince("edge"), outage)
		}
		s.pass(2 * time.Minute)
		s.wantTotal(outage, time.Now(), 600)
		s.wantTotal(outage, outage.Add(time.Minute), 60)
	})
}

func TestOneIdentity(t *testing.T) {
	for name, replicas := range map[string]bool{"restarts": false, "replicas": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, begin, want := newSite(t), time.Now(), 0.0
				var running []*gateway
				for n := range 12 {
					s.pass(time.Second)
					if n%4 == 0 {
						g := newGateway("stock", 0)
						g.Managed, g.form.ExactStart = false, replicas
						if !replicas {
							running = nil
						}
						running = append(running, g)
					}
					for _, g := range running {
						g.serveMany(1 + n*n)
						want += float64(1 + n*n)
						s.pass(3 * time.Second)
						s.write(g.export())
					}
				}
				s.wantTotal(begin, time.Now(), want)
			})
		})
	}
}

func TestDeltasCountOnce(t *testing.T) {
	for seed := range uint64(12) {
		synctest.Test(t, func(t *testing.T) {
			s, rng := newSite(t), rand.New(rand.NewPCG(seed, 0))
			var sent []*gateway
			for i := range 5 {
				g := newGateway("a", 0)
				g.Managed, g.form = false, increases.Form{Delta: true, Hidden: true}
				g.serveMany(1 << i)
				s.pass(time.Duration(1+rng.IntN(6)) * tally.Step)
				sent = append(sent, g.export())
			}
			order := rng.Perm(2 * len(sent))
			t.Log("order:", order)
			for _, i := range order {
				s.write(sent[i/2])
				s.crash(100)
			}
			for i, g := range sent {
				s.wantTotal(time.UnixMilli(g.Start), time.UnixMilli(g.Time), float64(int(1)<<i))
			}
			s.wantSamples(0, math.MaxInt64, nil)
		})
	}
}

// The roll-ups get a late export at its own time, so one from after the switch counts here in full.
func TestALateExportAcrossTheSwitch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(5 * time.Second)
		g, begin := newGateway("a", 0), time.Now().Truncate(tally.Step)
		g.serveMany(100)
		time.Sleep(tally.Step)
		spooled := g.export()
		time.Sleep(time.Minute)
		s := newSite(t, func(o *rowstore.Options) {
			o.CountedUntil = func() int64 { return spooled.Time - 2*traffic.Second }
		})
		s.write(spooled)
		s.wantTotal(begin, time.Now(), 100)
	})
}

func TestExpiryChangesNoValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, func(o *rowstore.Options) { o.Retention, o.History = 24*time.Hour, 68*24*time.Hour })
		g, gone, begin := newGateway("a", 0), newGateway("gone", 0), time.Now()
		g.serve("/idle", 200, -1000)
		gone.serve("/gone", 200, -1000)
		s.pass(tally.Step)
		s.write(gone.export())
		var sent []*gateway
		for range 73 * 2 {
			for _, n := range []int{0, 0, 7} {
				g.serveMany(n)
				s.pass(tally.Step)
				sent = append(sent, g.export())
				s.write(sent[len(sent)-1])
			}
			s.pass(12*time.Hour - 3*tally.Step)
		}
		s.pass(5 * time.Minute)
		end := begin.AddDate(0, 0, 73)
		s.wantSamples(0, math.MaxInt64, sent[len(sent)-6:])
		s.wantTotal(begin, end, 68*14)
		s.wantTotal(end.AddDate(0, 0, -30), end.AddDate(0, 0, -30).Add(time.Hour), 7)
		for age, want := range map[int]time.Duration{1: tally.Step, 63: time.Hour, 64: 24 * time.Hour} {
			if got := s.Resolution(end.AddDate(0, 0, -age)); got != want {
				t.Errorf("%d days ago: got steps of %v; want %v", age, got, want)
			}
		}
		for k := range gone.streams {
			if s.HasAttrSet(attrSetOf(k)) || s.HasSender(&gone.Sender) {
				t.Error("the names of expired rows are still kept")
			}
		}
		if err := s.tryWrite(sent[0]); !errors.Is(err, storage.ErrTooOldSample) {
			t.Errorf("an expired export: got %v; want ErrTooOldSample", err)
		}
		for s.OldestDetail().Before(end.Add(-2 * time.Hour)) {
			if shrunk, err := s.Shrink(t.Context(), 0); !shrunk || err != nil {
				t.Fatalf("Shrink: got %v, %v; want true", shrunk, err)
			}
		}
		s.wantTotal(begin, end, 68*14) // The history goes last.
	})
}

func TestANewerFormatIsLeftAlone(t *testing.T) {
	dir := t.TempDir()
	if err := format.Write(dir, rowstore.FormatVersion+1); err != nil {
		t.Fatal(err)
	}
	if _, err := rowstore.Open(rowstore.Options{Dir: dir, Log: testkit.Log(t)}); !errors.Is(err, format.ErrNewer) {
		t.Errorf("got %v; want ErrNewer", err)
	}
}

// TestDamage spoils each file in turn. The store must open, count nothing twice, and go on counting.
func TestDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quiet := func(dir string) func(*rowstore.Options) {
			return func(o *rowstore.Options) { o.Dir, o.FS, o.Log = dir, nil, slog.New(slog.DiscardHandler) }
		}
		s, g, begin, whole := newSite(t, quiet(t.TempDir())), newGateway("a", 0), time.Now(), filepath.Join(t.TempDir(), "whole")
		const exports = 200
		for n := range exports {
			for i := range 10 {
				g.serve(fmt.Sprint("/", (n+i)%40), 200, int32(-n*i))
			}
			s.pass(tally.Step)
			s.write(g.export())
			if n == exports-20 {
				s.check(s.Flush())
			}
		}
		s.check(s.Snapshot(whole))
		files, err := os.ReadDir(whole)
		s.check(err)
		for _, file := range files {
			for how, spoil := range map[string]func([]byte) []byte{
				"flipped":   func(b []byte) []byte { b[len(b)/2] ^= 0xff; return b },
				"truncated": func(b []byte) []byte { return b[:len(b)/2] },
			} {
				dir := filepath.Join(t.TempDir(), tally.StoreFolder)
				s.check(damage.Copy(whole, dir))
				content, err := os.ReadFile(filepath.Join(dir, file.Name()))
				s.check(err)
				if len(content) == 0 {
					continue
				}
				s.check(os.WriteFile(filepath.Join(dir, file.Name()), spoil(content), 0o600))
				spoiled, again := newSite(t, quiet(dir)), g.export()
				// Pebble retries a compaction of a damaged table without a pause, and so stops the bubble's clock.
				s.check(spoiled.ReadAll(t.Context()))
				spoiled.pass(tally.Step)
				spoiled.write(again.export())
				again.serveMany(3)
				spoiled.pass(tally.Step)
				spoiled.write(again.export())
				until := time.Now()
				spoiled.pass(2 * time.Minute)
				spoiled.wantTotal(until.Add(-tally.Step), until, 3)
				least := 0.75 * 10 * exports
				if how == "truncated" && filepath.Ext(file.Name()) == ".sst" { // Its index is at its end.
					least = 0
				}
				spoiled.wantMarked(begin, until.Add(-2*tally.Step), s)
				if got := spoiled.total(begin, until) - 3; got > 10*exports || got < least || got < 10*exports && len(spoiled.damaged) == 0 {
					t.Errorf("%s %s: got %v of %d requests, and the reports %v", file.Name(), how, got, 10*exports, spoiled.damaged)
				}
			}
		}
	})
}

func TestConcurrentUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, begin := newSite(t), time.Now()
		ctx, stop := context.WithCancel(t.Context())
		var maintenance, nodes sync.WaitGroup
		maintenance.Go(func() { s.Run(ctx) })
		for _, node := range []string{"a", "b", "c"} {
			nodes.Go(func() {
				g := newGateway(node, 0)
				for n := 1.0; n <= 120; n++ {
					g.serveMany(1)
					time.Sleep(3 * time.Second)
					s.write(g.export())
					if got := s.count(tally.Responses, begin, time.Now(), true, false)[tally.Key{Node: g.Node, Revision: 1, Status: 200}]; got != n {
						t.Errorf("%s: got %v requests; want %v", node, got, n)
					}
					s.samples(time.Now().UnixMilli()-traffic.Step, math.MaxInt64)
				}
			})
		}
		nodes.Wait()
		stop()
		maintenance.Wait()
	})
}

func TestOnlyTheNewestExemplarsAreKept(t *testing.T) {
	s, g := newSite(t), newGateway("a", 0)
	for n := range 250 {
		s.check(s.Write(g.export().Export, func(w *rowstore.Writer) {
			attrSet, err := w.Intern(attrSetOf(tally.Key{}))
			s.check(err)
			w.Touch(attrSet)
			w.AddExemplar(attrSet, exemplar.Exemplar{Ts: w.Time, Value: float64(n)})
		}))
	}
	s.check(s.Maintain(t.Context()))
	s.options.MaxExemplars = 1000
	s.crash(100)
	found, err := s.querier().Exemplars(t.Context(), 0, math.MaxInt64, nil)
	if err != nil || len(found) != 1 || len(found[0].Exemplars) != 100 || found[0].Exemplars[0].Value != 150 {
		t.Errorf("got %v, %v; want the last 100", found, err)
	}
}
