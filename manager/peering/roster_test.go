package peering

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/etcd"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
)

// The clock stands still in this test, so a loop that polls would miss each change.
func TestChangesOfTheMembersWakeTheirWatchers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		noError(t, etcd.Claim(filepath.Join(dir, stateFolder)))
		g, err := New(Options{DataDir: dir, Authority: newAuthority(t), Name: "a", Log: slog.New(slog.DiscardHandler)})
		noError(t, err)
		defer g.Close()
		g.store = statetest.Memory(t)
		var isGroup, followsPeer atomic.Bool
		go func() { isGroup.Store(g.awaitMembers(t.Context()) == nil) }()
		go g.ForEachPeer(t.Context(), func(ctx context.Context, _ Peer) {
			followsPeer.Store(true)
			<-ctx.Done()
			followsPeer.Store(false)
		})
		expect := func(when string, wantGroup, wantPeer bool) {
			t.Helper()
			noError(t, g.loadMembers(t.Context()))
			synctest.Wait()
			if isGroup.Load() != wantGroup || followsPeer.Load() != wantPeer {
				t.Errorf("%s: got group %v and peer %v; want %v and %v", when, isGroup.Load(), followsPeer.Load(), wantGroup, wantPeer)
			}
		}
		expect("alone", false, false)

		for _, p := range []Peer{g.Self(), {ID: "m-b", Name: "b"}} {
			_, err := state.PutJSON(t.Context(), g.store, prefixMembers+p.ID, member{Peer: p, Epoch: g.Epoch()})
			noError(t, err)
		}
		expect("after a join", true, true)

		noError(t, g.store.Delete(t.Context(), prefixMembers+"m-b"))
		expect("after a removal", true, false)
	})
}
