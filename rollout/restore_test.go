package rollout_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/rollout"
)

// restored returns a manager from a backup with revision 1, and the orders for revisions 1 to 3.
// The backup has a rollout of revision 2 under way.
func restored(t *testing.T) (*bench, map[int]api.ServedRevision) {
	store := statetest.Memory(t)
	lost, _, stop := stepped(t, store)
	orders := map[int]api.ServedRevision{1: {PlanRevision: *lost.Plan("n1", def).Revision}}
	lost.steps(t, 2)
	lost.live(t, 3*time.Second)
	var backup bytes.Buffer
	if err := store.Snapshot(t.Context(), &backup); err != nil {
		t.Fatal(err)
	}
	orders[2] = api.ServedRevision{PlanRevision: *lost.Plan("n1", def).Revision}
	lost.start(t, def, lost.push(t, def, 3).Number)
	orders[3] = api.ServedRevision{PlanRevision: *lost.Plan("n1", def).Revision, Config: config(3)}
	stop()
	b := open(t, restoreStore(t, backup.Bytes()), lost.fleet)
	b.run(t)
	return b, orders
}

var validKeys = []ed25519.PublicKey{clusterKey.Public().(ed25519.PublicKey)}

func (b *bench) giveBack(t *testing.T, served api.ServedRevision, ids ...binnacle.NodeID) {
	t.Helper()
	for _, id := range ids {
		got, err := b.TakeBack(t.Context(), id, def, served, validKeys)
		if err != nil || got.NeedsConfig {
			t.Fatalf("TakeBack(%s): got %+v, %v", id, got, err)
		}
		testkit.Step(2 * time.Second)
	}
}

func TestRestoreKeepsWhatIsServed(t *testing.T) {
	for name, c := range map[string]struct {
		served            []int // by node
		newNode, troubles int
	}{
		"all have moved on":         {[]int{3, 3, 3, 3, 3}, 3, 1},
		"a canary returns first":    {[]int{3, 1, 1, 1, 1}, 1, 1},
		"one lags behind":           {[]int{3, 3, 3, 3, 1}, 3, 1},
		"the rollout has completed": {[]int{2, 2, 2, 2, 2}, 2, 1},
		"nothing has changed":       {[]int{2, 1, 1, 1, 1}, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, orders := restored(t)
				for i, id := range five {
					b.giveBack(t, orders[c.served[i]], id)
				}
				for i, id := range five {
					if got := b.Plan(id, def).Revision; got.Signature != orders[c.served[i]].Signature {
						t.Errorf("%s: got %+v; want revision %d as it was signed", id, got, c.served[i])
					}
				}
				if got := b.Plan("new", def).Revision.Number; int(got) != c.newNode {
					t.Errorf("a new node gets revision %d; want %d", got, c.newNode)
				}
				if got := b.Troubles(); len(got) != c.troubles {
					t.Errorf("got the troubles %v; want %d", got, c.troubles)
				}
				if got := b.push(t, def, 9).Number; int(got) != slices.Max(c.served)+1 {
					t.Errorf("the next revision is %d", got)
				}
				b.start(t, def, 1)
				b.giveBack(t, orders[c.served[0]], "n1") // too late to count
				isOfPush := func(line api.Trouble) bool { return line.Key == "drafts/default" || line.Key == "left-out/default" }
				if got := b.on(1); got != "n1 n2 n3 n4 n5" || len(slices.DeleteFunc(b.Troubles(), isOfPush)) > 0 {
					t.Errorf("after a rollout, %q have its revision, with the troubles %v", got, b.Troubles())
				}
			})
		})
	}
}

func TestRestoreVerifiesWhatNodesReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, orders := restored(t)
		otherBytes, otherNumber := orders[3], orders[3]
		otherBytes.Config = config(4)
		otherNumber.Number = 4
		for _, served := range []api.ServedRevision{otherBytes, otherNumber} {
			if _, err := b.TakeBack(t.Context(), "n2", def, served, validKeys); status(err)/100 != 4 {
				t.Errorf("TakeBack(%+v): got %v; want a refusal", served.RevisionRef, err)
			}
		}
		if _, err := b.TakeBack(t.Context(), "e1", "edge", orders[3], validKeys); status(err)/100 != 4 {
			t.Errorf("the revision of another group: got %v; want a refusal", err)
		}
		b.push(t, def, 9) // takes the number 3
		b.giveBack(t, orders[3], "n2")
		if got := b.Plan("n2", def).Revision; got.Number != 4 || got.SHA256 != orders[3].SHA256 {
			t.Errorf("got %+v; want the node's configuration as revision 4", got)
		}
	})
}

// FuzzTakeBack lets a node change any field of the revision that it returns.
func FuzzTakeBack(f *testing.F) {
	for _, seed := range []string{`{}`, `{"number": 7}`, `{"signature": ""}`, `{"sha256": "0"}`, `{"config": "e30="}`, `{"former": {"number": 7, "config": "e30="}}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, changes []byte) {
		synctest.Test(t, func(t *testing.T) {
			b, orders := restored(t)
			served := orders[3]
			if json.Unmarshal(changes, &served) != nil {
				return
			}
			_, _ = b.TakeBack(t.Context(), "n1", def, served, validKeys) // Most are refused.
			stored, err := b.Revisions(t.Context(), def)
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range stored {
				if r.RevisionRef != orders[int(r.Number)].RevisionRef {
					t.Errorf("the manager has stored %+v, which it has never signed", r.RevisionRef)
				}
			}
		})
	})
}

func TestARollbackDoesNotLeadToACanarysRevision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := statetest.Memory(t)
		lost, _, stop := stepped(t, store)
		var backup bytes.Buffer
		if err := store.Snapshot(t.Context(), &backup); err != nil {
			t.Fatal(err)
		}
		lost.steps(t, 2)
		lost.live(t, 3*time.Second)
		canary := api.ServedRevision{PlanRevision: *lost.Plan("n1", def).Revision}
		stop()

		b := open(t, restoreStore(t, backup.Bytes()), lost.fleet)
		b.run(t)
		b.start(t, def, b.push(t, def, 3).Number)
		b.giveBack(t, canary, "n1")
		b.live(t, 3*time.Second)
		if got, err := b.Rollback(t.Context(), def, "ann"); err != nil || canary.Number != 2 || got.To != 1 {
			t.Errorf("with a canary on revision %d: got %+v, %v; want a rollback to revision 1", canary.Number, got, err)
		}
	})
}

func TestARestoreNamesALostRequirement(t *testing.T) {
	for _, isLifted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			require := func(on bool) {
				_, err := w.SetRequirement(t.Context(), def, rollout.Requirement{Preview: on})
				w.must(err)
				w.pass()
			}
			require(false)
			w.takeBackup()
			require(true)
			if isLifted {
				require(false)
			}
			w.replaceManager()
			w.pass()
			if got := w.Troubles(); (got == nil) != isLifted {
				t.Errorf("the requirement is lifted: %v; got the lines %v", isLifted, got)
			}
			require(false)
			if got := w.Troubles(); got != nil {
				t.Errorf("after a decision: got the lines %v", got)
			}
		})
	}
}
