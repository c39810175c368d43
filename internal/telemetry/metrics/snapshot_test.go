package metrics

import (
	"errors"
	"testing"
	"time"
)

// Snapshots write late samples to blocks that overlap the head. Neither the store nor
// its copy may lose later samples when it compacts and restarts.
func TestSnapshotsWithLateSamples(t *testing.T) {
	start := now.Truncate(2 * time.Hour).Add(-6 * time.Hour) // of a block
	add := func(s *Store, minutes ...time.Duration) {
		for _, m := range minutes {
			md, ms := gateway("n-1")
			gauge(ms, "g", start.Add(m*time.Minute), 1)
			write(t, s, node1, md)
		}
	}
	source, copyDir := openStore(t), t.TempDir()
	add(source, 10, 9)
	if err := source.Snapshot(t.Context(), t.TempDir()); err != nil {
		t.Fatal(err)
	}
	add(source, 20, 19)
	if err := source.Snapshot(t.Context(), copyDir); err != nil {
		t.Fatal(err)
	}

	for name, s := range map[string]*Store{"source": source, "copy": openStore(t, func(o *Options) { o.Dir = copyDir })} {
		t.Run(name, func(t *testing.T) {
			compactAndRestart := func() {
				if err := errors.Join(s.db.Compact(t.Context()), s.Close()); err != nil {
					t.Fatal(err)
				}
				s = openStore(t, func(o *Options) { o.Dir = s.opts.Dir })
			}
			add(s, 30, 40)
			compactAndRestart()
			wantQuery(t, s, `sum(count_over_time(g[9h]))`, now, `{} 6`)

			add(s, 130, 240) // the head moves on
			compactAndRestart()
			wantQuery(t, s, `sum(count_over_time(g[9h]))`, now, `{} 8`)
			if n := len(s.db.Blocks()); n != 1 {
				t.Errorf("got %d blocks; want them merged into one", n)
			}
		})
	}
}
