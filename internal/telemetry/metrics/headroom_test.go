package metrics

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/diskspace"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestFinishedChunksSurviveAFullDisk has another program take every byte, again and again.
func TestFinishedChunksSurviveAFullDisk(t *testing.T) {
	disk := smallDisk(t, "48m")
	s := openStore(t, func(o *Options) { o.Dir, o.MinFreeBytes = filepath.Join(disk, "metrics"), 8<<20 })
	for i := range 500 {
		md, ms := gateway("n-1")
		gauge(ms, "g", now.Add(time.Duration(i-500)*time.Second), float64(i))
		if _, _, err := send(t.Context(), s, node1, md); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	before, _ := diskspace.Free(disk)
	wg.Go(func() { s.guardHead(ctx) })
	testkit.WaitFor(t, "the headroom", func() bool { free, _ := diskspace.Free(disk); return free <= before-2<<20 })
	fill := func(name string) { _ = os.WriteFile(filepath.Join(disk, name), make([]byte, 48<<20), 0o600) } // until it fails
	fill("first")
	testkit.WaitFor(t, "the chunks are written", func() bool {
		files, _ := filepath.Glob(filepath.Join(s.opts.Dir, "chunks_head", "*1"))
		return len(files) > 0
	})
	fill("second")
	s.db.ForceHeadMMap() // as the TSDB does each minute
	wantQuery(t, s, "sum(count_over_time(g[1h]))", now, `{} 500`)
	if err := os.Remove(filepath.Join(disk, "first")); err != nil {
		t.Fatal(err)
	}
}
