package rollout_test

import (
	"slices"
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

// namedFleet knows groups of join tokens, too.
type namedFleet struct {
	*fleet
	names []binnacle.Group
}

func (f namedFleet) GroupNames() []binnacle.Group { return f.names }

func (f namedFleet) NodeName(id binnacle.NodeID) string {
	if id == "n-0123456789ab" {
		return "gw-1"
	}
	return ""
}

func TestGroupsThatAreNot(t *testing.T) {
	b := open(t, statetest.Memory(t), nil)
	ctx := t.Context()
	b.push(t, def, 1)
	b.Plan("n1", "edge")
	const no = binnacle.Group("defualt")
	for what, call := range map[string]func() error{
		"push for a rollout": func() error {
			_, err := b.CreateRevision(ctx, no, api.NewRevision{Config: config(1), ForRollout: true})
			return err
		},
		"dry run": func() error {
			_, err := b.CreateRevision(ctx, no, api.NewRevision{Config: config(1), DryRun: true, ForRollout: true})
			return err
		},
		"revisions":      func() error { _, err := b.Revisions(ctx, no); return err },
		"revision":       func() error { _, _, err := b.Revision(ctx, no, 1); return err },
		"diff":           func() error { _, err := b.Diff(ctx, no, 0, 0); return err },
		"diff of a file": func() error { _, err := b.DiffConfig(ctx, no, config(1)); return err },
		"rollout":        func() error { _, err := b.StartRollout(ctx, no, api.NewRollout{Revision: 1}, "ann"); return err },
		"rollback":       func() error { _, err := b.Rollback(ctx, no, "ann"); return err },
		"restart":        func() error { _, err := b.RestartGroup(ctx, no, "ann"); return err },
	} {
		if err := call(); status(err) != 404 || !strings.Contains(err.Error(), "default, edge") {
			t.Errorf("%s: %v; want 404, and the names of the groups", what, err)
		}
	}
	names := func(want ...binnacle.Group) {
		t.Helper()
		gs, err := b.Groups(ctx)
		if err != nil {
			t.Fatal(err)
		}
		var got []binnacle.Group
		for _, g := range gs {
			got = append(got, g.Name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("groups: %v; want %v", got, want)
		}
	}
	names(def, "edge")

	for _, tc := range []struct {
		group binnacle.Group
		r     api.NewRevision
	}{
		{"edge", api.NewRevision{Config: config(1)}}, // a node is in it
		{"krakens", api.NewRevision{Config: config(1), Format: "krakend"}},
		{"proxies", api.NewRevision{Config: []byte("worker_processes 1;"), Format: "opaque"}},
		{"shop", api.NewRevision{Config: config(1, `"extra_config": {"@cluster": {"manager": "m", "group": "shop"}},`)}},
	} {
		tc.r.ForRollout = true
		if _, err := b.CreateRevision(ctx, tc.group, tc.r); err != nil {
			t.Errorf("the first revision of %s: %v", tc.group, err)
		}
	}
	names(def, "edge", "krakens", "proxies", "shop")
}

func TestFirstPushCreatesTheGroup(t *testing.T) {
	b := open(t, statetest.Memory(t), nil)
	b.Plan("n1", "edge")
	f := func(dryRun bool, want string) {
		t.Helper()
		rev, err := b.CreateRevision(t.Context(), "fresh", api.NewRevision{Config: config(1), DryRun: dryRun})
		got := ""
		for _, w := range rev.Warnings {
			if strings.Contains(w.Message, "group") {
				got += w.Message
			}
		}
		if err != nil || got != want {
			t.Errorf("got warning %q and error %v; want %q", got, err, want)
		}
		if exists := b.CheckGroup("fresh") == nil; exists == dryRun {
			t.Errorf("dry run %v: the group exists: %v", dryRun, exists)
		}
	}
	f(true, `this push would create the new group "fresh", which has no nodes; other groups: default, edge`)
	f(false, `this push created the new group "fresh", which has no nodes; other groups: default, edge`)
	f(false, "") // the warning is not stored with the revision
}

func TestGroupOfAJoinToken(t *testing.T) {
	f := &fleet{groups: map[binnacle.Group][]binnacle.NodeID{}}
	b := open(t, statetest.Memory(t), f, func(o *rollout.Options) { o.Nodes = namedFleet{f, []binnacle.Group{"edge"}} })
	if _, err := b.CreateRevision(t.Context(), "edge", api.NewRevision{Config: config(1), ForRollout: true}); err != nil {
		t.Errorf("the first revision of a group that a token names: %v", err)
	}
}

// TestNodesByName: people read names; the API has ids.
func TestNodesByName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const id = "n-0123456789ab"
		f := &fleet{groups: map[binnacle.Group][]binnacle.NodeID{def: {id}}}
		b := open(t, statetest.Memory(t), f, func(o *rollout.Options) { o.Nodes = namedFleet{f, nil} })
		b.run(t)
		b.push(t, def, 1)
		r := b.start(t, def, 1)
		b.refuse(t, id, def, "no such plugin")
		testkit.Step(time.Second)
		if r = b.rollout(t, r.ID); r.Reason != "1 of 1 node refused; the first was gw-1: no such plugin" || r.Refused[id] == "" {
			t.Errorf("got %+v; want the name in the reason, and the id as the key", r)
		}
	})
}

// TestErrorsNameWhatThereIs asks for revisions and rollouts that do not exist.
func TestErrorsNameWhatThereIs(t *testing.T) {
	b := open(t, statetest.Memory(t), nil)
	ctx := t.Context()
	f := func(err error, want string) {
		t.Helper()
		if status(err) != 404 || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; want 404 with %q", err, want)
		}
	}
	_, err := b.Rollout(ctx, "r9")
	f(err, "no rollout has been started")
	b.push(t, def, 1)
	b.push(t, def, 2)
	_, _, err = b.Revision(ctx, def, 9)
	f(err, "its revisions are 1 to 2")
	_, err = b.StartRollout(ctx, def, api.NewRollout{Revision: 9}, "ann")
	f(err, "its revisions are 1 to 2")
	b.start(t, def, 1)
	b.start(t, def, 2)
	_, err = b.Rollout(ctx, "r9")
	f(err, "r2, r1")
	_, err = b.Pause(ctx, "r9", "ann")
	f(err, "r2, r1")
	_, err = b.Abort(ctx, "r9", "ann")
	f(err, "r2, r1")
}
