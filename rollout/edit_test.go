package rollout_test

import (
	"bytes"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/rollout"
)

func becomes(n int) func(rollout.Document) ([]byte, *api.Sources, error) {
	return func(rollout.Document) ([]byte, *api.Sources, error) { return config(n), nil, nil }
}

// edit makes config(n) the current revision, with a rollout if strategy is set.
func (b *bench) edit(t *testing.T, n int, strategy string) api.Edited {
	t.Helper()
	e := rollout.Edit{Author: "ann", Change: becomes(n)}
	if strategy != "" {
		e.Rollout = &api.NewRollout{Strategy: strategy}
	}
	out, err := b.Edit(t.Context(), def, e)
	if err != nil {
		t.Fatalf("Edit: %v", err)
	}
	return out
}

// follow has node n1 apply its plan each second for a while.
func (b *bench) follow(t *testing.T, d time.Duration) {
	t.Helper()
	for range d / time.Second {
		b.apply(t, "n1", def)
		testkit.Step(time.Second)
	}
}

// editing runs f in virtual time, on a group whose one node runs revision 1.
func editing(t *testing.T, name string, f func(*testing.T, *bench)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			store := statetest.Memory(t)
			b := open(t, store, nil)
			b.fleet.set(def, "n1")
			stop := b.run(t)
			b.start(t, def, b.push(t, def, 1).Number)
			b.follow(t, 20*time.Second)
			f(t, b)
			stop()
			if got := open(t, store, b.fleet).Current(def); got != b.Current(def) {
				t.Errorf("after a restart the current revision is %d; want %d", got, b.Current(def))
			}
		})
	})
}

func (b *bench) wantRevisions(t *testing.T, current, planned binnacle.Revision) {
	t.Helper()
	if c, p := b.Current(def), b.Plan("n1", def).Revision.Number; c != current || p != planned {
		t.Errorf("revision %d is current and %d is planned; want %d and %d", c, p, current, planned)
	}
}

func TestEditsShareRollouts(t *testing.T) {
	editing(t, "300 edits in ten minutes", func(t *testing.T, b *bench) {
		ids := map[string]bool{}
		for n := 2; n <= 301; n++ {
			ids[b.edit(t, n, "all").Rollout.ID] = true
			b.follow(t, 2*time.Second)
		}
		b.follow(t, time.Minute)
		if len(ids) != 10 {
			t.Errorf("got %d rollouts; want one a minute", len(ids))
		}
		b.wantRevisions(t, 301, 301)
	})
	editing(t, "one waits behind a long rollout, with the gates that anybody asked for", func(t *testing.T, b *bench) {
		for i, strategy := range []string{"all", "all", "steps", "all"} {
			b.edit(t, 2+i, strategy)
			testkit.Step(61 * time.Second) // the node does not answer, and its deadline has yet to pass
		}
		if r := b.Running(); len(r) != 2 || r[1].To != 5 || r[1].Strategy != "steps" {
			t.Errorf("got %+v; want one under way, and one in steps to revision 5", r)
		}
		b.wantRevisions(t, 5, 2)
	})
	editing(t, "an edit that changes nothing", func(t *testing.T, b *bench) {
		if e := b.edit(t, 1, "all"); !e.Unchanged || e.Number != 1 || e.Rollout != nil {
			t.Errorf("got %+v; want no revision and no rollout", e)
		}
	})
}

func TestCurrentRevision(t *testing.T) {
	editing(t, "goes back with a rollback", func(t *testing.T, b *bench) {
		b.edit(t, 2, "all")
		b.follow(t, time.Minute)
		b.edit(t, 3, "all")
		if _, err := b.Rollback(t.Context(), def, "bob"); err != nil {
			t.Fatal(err)
		}
		b.follow(t, time.Minute)
		b.wantRevisions(t, 1, 1)
	})
	editing(t, "goes back when a step fails", func(t *testing.T, b *bench) {
		b.edit(t, 2, "steps")
		testkit.Step(15 * time.Second)
		waiting := b.edit(t, 3, "all").Rollout.ID
		b.refuse(t, "n1", def, "no")
		testkit.Step(time.Minute)
		b.wantRevisions(t, 1, 1)
		if r := b.rollout(t, waiting); r.State != api.RolloutAborted || !strings.Contains(r.Reason, "revision 2") {
			t.Errorf("the rollout that waited is %s: %s; want it aborted because of revision 2", r.State, r.Reason)
		}
	})
	editing(t, "stays ahead of a rollout of an earlier edit", func(t *testing.T, b *bench) {
		b.edit(t, 2, "")
		b.edit(t, 3, "")
		b.start(t, def, 2)
		b.wantRevisions(t, 3, 2)
	})
	editing(t, "stays ahead of a rollout of what the group runs", func(t *testing.T, b *bench) {
		b.edit(t, 2, "all")
		b.start(t, def, 1)
		b.follow(t, time.Minute)
		b.wantRevisions(t, 2, 2)
	})
	editing(t, "goes back when the old revision supersedes steps", func(t *testing.T, b *bench) {
		b.edit(t, 2, "steps")
		testkit.Step(15 * time.Second)
		b.start(t, def, 1)
		b.wantRevisions(t, 1, 1)
	})
	editing(t, "is new after an undo, and old after a push of the same bytes", func(t *testing.T, b *bench) {
		b.edit(t, 2, "")
		b.edit(t, 1, "")
		b.wantRevisions(t, 3, 1)
		b.push(t, def, 2)
		b.wantRevisions(t, 2, 1)
	})
	editing(t, "is read again when a push overtakes an edit", func(t *testing.T, b *bench) {
		e, err := b.Edit(t.Context(), def, rollout.Edit{Change: func(d rollout.Document) ([]byte, *api.Sources, error) {
			if d.Number == 1 {
				b.push(t, def, 2)
			}
			return append(d.Text, '\n'), nil, nil
		}})
		if d, _ := b.Document(t.Context(), def, 0); err != nil || e.Parent != 2 || !bytes.HasPrefix(d.Text, config(2)) {
			t.Errorf("got %s on top of revision %d, %v; want the edit on top of the push", d.Text, e.Parent, err)
		}
	})
}

func TestSourcesLiveWithTheirRevision(t *testing.T) {
	store := statetest.Memory(t)
	b := open(t, store, nil, func(o *rollout.Options) { o.KeepRevisions = 1 })
	for _, commit := range []string{"aaa", "bbb"} {
		text := "# " + commit + "\nversion: 3\n"
		if _, err := b.CreateRevision(t.Context(), def, api.NewRevision{Config: []byte(text), Commit: commit}); err != nil {
			t.Fatal(err)
		}
		if d, err := open(t, store, nil).Document(t.Context(), def, 1); err != nil || string(d.Text) != text || d.Commit != commit {
			t.Errorf("got %q of commit %s, %v; want %q", d.Text, d.Commit, err, text)
		}
	}
	b.push(t, def, 2)
	if kvs, _ := store.List(t.Context(), "rollout/blobs/"); len(kvs) != 1 {
		t.Errorf("%d blobs are kept; want only that of revision 2", len(kvs))
	}
}

func TestManagedInGit(t *testing.T) {
	b := open(t, statetest.Memory(t), nil)
	for _, address := range []string{"javascript:alert(1)", "https://ci:secret@git.example.com/a", "git@git.example.com:a.git"} {
		if _, err := b.SetGit(t.Context(), def, address); status(err) != http.StatusUnprocessableEntity || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v; want a refusal that does not quote it", address, err)
		}
	}
	if _, err := b.SetGit(t.Context(), def, "https://git.example.com/a"); err != nil {
		t.Fatal(err)
	}
	b.push(t, def, 1)
	if _, err := b.Edit(t.Context(), def, rollout.Edit{Change: becomes(2)}); status(err) != http.StatusConflict || !strings.Contains(err.Error(), "git.example.com/a") {
		t.Errorf("got %v; want a refusal with the link", err)
	}
}

func TestCurrentRevisionAfterFirstRolloutIsAborted(t *testing.T) {
	b := open(t, statetest.Memory(t), nil)
	b.fleet.set(def, "n1")
	b.push(t, def, 1)
	b.push(t, def, 2)
	b.edit(t, 3, "")
	b.edit(t, 4, "")
	if _, err := b.Abort(t.Context(), b.start(t, def, 4).ID, "bob"); err != nil {
		t.Fatal(err)
	}
	if got := b.Current(def); got != 2 {
		t.Errorf("revision %d is current; want 2, the last push", got)
	}
}

func TestCurrentRevisionAfterNodesGiveUpInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := rolledOut(t)
		b.applyAll(t)
		testkit.Step(15 * time.Minute)
		b.giveUp(t, "n2")
		testkit.Step(2 * time.Second)
		b.wantRevisions(t, 3, 2)
		b.giveUp(t, "n3")
		testkit.Step(2 * time.Second)
		b.wantRevisions(t, 1, 1)
	})
}

func TestSourcesOutliveAPushWithoutThem(t *testing.T) {
	for _, commit := range []string{"", "aaa"} {
		b := open(t, statetest.Memory(t), nil)
		sources := &api.Sources{Main: "a.tmpl", Files: map[string]string{"a.tmpl": string(config(1))}}
		if _, err := b.CreateRevision(t.Context(), def, api.NewRevision{Config: config(1), Sources: sources, Commit: commit}); err != nil {
			t.Fatal(err)
		}
		b.push(t, def, 1)
		if d, err := b.Document(t.Context(), def, 0); err != nil || d.Sources == nil || d.Commit != commit {
			t.Errorf("got sources %v of commit %q, %v; want those of the first push", d.Sources, d.Commit, err)
		}
	}
}
