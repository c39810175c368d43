package revocations

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/membership"
)

func put[T any](t *testing.T, s *state.Store, key string, v T) {
	t.Helper()
	if _, err := state.PutJSON(t.Context(), s, key, v); err != nil {
		t.Fatal(err)
	}
}

// Whoever was shut out after the backup stays out, and whoever came in after the list
// was made stays in.
func TestRestoreLetsNobodyBackIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, dir := t.Context(), t.TempDir()
		log := testkit.Log(t)
		store := statetest.Memory(t)
		good, bad := membership.PrefixTokens+"j-good", membership.PrefixTokens+"j-bad"
		admin, session := access.PrefixTokens+"t-admin", access.PrefixSessions+"s"
		token := api.Token{Created: time.Now()}
		for _, key := range []string{good, bad, admin, session} {
			put(t, store, key, token)
		}
		stolen := membership.Record{ID: "n-stolen", Name: "gw-1", KeyFP: "fp-1"}
		put(t, store, membership.PrefixNodes+"n-stolen", stolen)
		if _, err := store.Put(ctx, "membership/keys/fp-1", []byte("n-stolen")); err != nil {
			t.Fatal(err)
		}
		backup, err := store.List(ctx, "")
		if err != nil {
			t.Fatal(err)
		}

		run, stop := context.WithCancel(ctx)
		done := make(chan error, 1)
		go func() { done <- Open(Options{Store: store, DataDir: dir, Cluster: "c-1", Log: log}).Run(run) }()
		synctest.Wait()
		testkit.Step(time.Minute)
		for _, key := range []string{bad, admin} {
			if err := store.Delete(ctx, key); err != nil {
				t.Fatal(err)
			}
		}
		stolen.Revoked = time.Now()
		put(t, store, membership.PrefixNodes+"n-stolen", stolen)
		late := membership.Record{ID: "n-late", KeyFP: "fp-2", Revoked: time.Now()} // enrolled since the backup
		put(t, store, membership.PrefixNodes+"n-late", late)
		synctest.Wait() // the list has it: the manager may be killed now
		list, err := os.ReadFile(filepath.Join(dir, Folder, file))
		if err != nil {
			t.Fatal(err)
		}
		stop()
		if err := <-done; err != nil {
			t.Fatal(err)
		}

		restore := func(cluster binnacle.ClusterID, dir string) (*state.Store, string) {
			t.Helper()
			store := statetest.Memory(t)
			for _, kv := range backup {
				if _, err := store.Put(ctx, kv.Key, kv.Value); err != nil {
					t.Fatal(err)
				}
			}
			put(t, store, membership.PrefixTokens+"j-newer", api.Token{Created: time.Now().Add(time.Hour)})
			k := Open(Options{Store: store, DataDir: dir, Cluster: cluster, Log: log})
			if err := k.ShutOut(ctx, time.Time{}); err != nil {
				t.Fatal(err)
			}
			return store, k.Told()
		}
		has := func(s *state.Store, key string) bool { _, err := s.Get(ctx, key); return err == nil }

		if err := os.WriteFile(filepath.Join(dir, Folder, file), list, 0o600); err != nil {
			t.Fatal(err)
		}
		restored, told := restore("c-1", dir)
		if !strings.HasSuffix(told, "tokens: 2, nodes: 1") {
			t.Errorf("told %q; want two tokens and a node", told)
		}
		for key, want := range map[string]bool{good: true, membership.PrefixTokens + "j-newer": true, bad: false, admin: false, session: false} {
			if got := has(restored, key); got != want {
				t.Errorf("%s is there: %v; want %v", key, got, want)
			}
		}
		for _, id := range []string{"n-stolen", "n-late"} {
			if rec, _, err := state.GetJSON[membership.Record](ctx, restored, membership.PrefixNodes+id); err != nil || rec.Revoked.IsZero() {
				t.Errorf("%s after the restore: %+v, %v; want it barred", id, rec, err)
			}
		}

		// Without the list, or with that of another cluster, sessions end all the same.
		for name, at := range map[string]string{"c-1": t.TempDir(), "c-2": dir} {
			restored, told := restore(binnacle.ClusterID(name), at)
			if !strings.Contains(told, "revoke them once more") || !has(restored, bad) || has(restored, session) {
				t.Errorf("%s: told %q; want nobody shut out, a word on it, and no session", name, told)
			}
		}
	})
}
