package backup

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
)

// sparseTraffic stands for a history of any size, which takes no disk.
type sparseTraffic struct {
	bytes  int64
	copies int
	err    error
	losses Losses
}

func (s *sparseTraffic) CopyTraffic(_ context.Context, dir string, _, _ int64) (hoursSince, daysSince time.Time, _ error) {
	s.copies++
	path := filepath.Join(dir, "table")
	return hoursSince, daysSince, errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(path, nil, 0o600), os.Truncate(path, s.bytes), s.err)
}

func (s *sparseTraffic) Losses() Losses { return s.losses }

func TestTheNewestBackupHasTrafficOfTheLastDay(t *testing.T) {
	const hours = 50

	for bytes, wantCopies := range map[int64]int{smallTrafficBytes: hours + 1, smallTrafficBytes + 1: 3} {
		synctest.Test(t, func(t *testing.T) {
			s, traffic := source(t, statetest.Memory(t)), &sparseTraffic{bytes: bytes}
			s.Traffic = traffic
			r := NewRegular(Options{Source: s, Every: time.Hour, Keep: 48, Log: slog.New(slog.DiscardHandler), Metrics: metrics.NewSet()})
			next := func() Info {
				time.Sleep(time.Hour)
				b, err := r.Now(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				tables, _ := fs.Glob(os.DirFS(s.Dir), "*/traffic/table")
				if !b.Has("traffic/table") || len(tables) > 2 {
					t.Fatalf("got the copies %v; want one in %s, and at most one other", tables, b.Path)
				}
				return b
			}
			last := next()
			for range hours {
				if age := time.Since(last.Traffic.Taken) + time.Hour; age > 24*time.Hour {
					t.Fatalf("%d bytes: the traffic is %v old before the next backup", bytes, age)
				}
				last = next()
			}
			if traffic.copies != wantCopies {
				t.Errorf("%d bytes: got %d copies; want %d", bytes, traffic.copies, wantCopies)
			}

			traffic.err = errors.New("no room")
			time.Sleep(24 * time.Hour)
			if b := next(); b.Traffic != last.Traffic || !errors.Is(b.trafficErr, traffic.err) {
				t.Errorf("after a failed copy: got %+v, %v; want the last one, %+v", b.Traffic, b.trafficErr, last.Traffic)
			}
		})
	}
}

func TestACopyLeavesRoomOnTheDisk(t *testing.T) {
	f := func(freeMiB, sizeMiB, wantMiB int64) {
		t.Helper()
		if got := roomOn(freeMiB<<20, sizeMiB<<20) >> 20; got != wantMiB {
			t.Errorf("roomOn(%d MiB of %d): got %d MiB; want %d", freeMiB, sizeMiB, got, wantMiB)
		}
	}
	f(2560, 5120, 1024)
	f(500, 5120, 0)
	f(500, 600, 100)
}
