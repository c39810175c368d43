package rollout_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/findings"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
)

func TestAFirstRevisionIsComparedWithTheOwnFiles(t *testing.T) {
	const (
		anyKey  = `"extra_config": {"auth/api-keys": {}}`
		noCheck = "not checked"
	)
	guarded := withKeys(withEndpoints("users/me", "b"), keyCheck)
	for name, c := range map[string]struct {
		// own has the file of each node, or nil if it reports none.
		own              [][]byte
		first            []byte
		accept, wantNote string
	}{
		"the same protection":     {own: [][]byte{guarded, guarded}, first: guarded},
		"without the endpoint":    {own: [][]byte{guarded, guarded}, first: withEndpoints("b")},
		"without the check":       {own: [][]byte{guarded, guarded}, first: withEndpoints("users/me"), accept: "protection_lost:GET /users/me"},
		"without its roles":       {own: [][]byte{guarded}, first: withKeys(withEndpoints("users/me"), anyKey), accept: "protection_lost:GET /users/me"},
		"under a wider path":      {own: [][]byte{guarded}, first: withEndpoints("users/{id}"), accept: "protection_lost:GET /users/{id}"},
		"that one node has":       {own: [][]byte{withEndpoints("b"), guarded}, first: withEndpoints("users/me"), accept: "protection_lost:GET /users/me"},
		"beside a node of 0.10":   {own: [][]byte{nil, guarded}, first: guarded, wantNote: noCheck + " for lost protections at n1"},
		"where no node reports":   {own: [][]byte{nil, nil}, first: withEndpoints("users/me"), wantNote: noCheck},
		"in a group without node": {first: withEndpoints("users/me")},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, store := t.Context(), statetest.Memory(t)
			b := open(t, store, nil)
			ids := []binnacle.NodeID{"n1", "n2"}[:len(c.own)]
			b.fleet.set(def, ids...)
			for i, id := range ids {
				if err := b.Report(ctx, id, def, api.Status{OwnProtections: configdiff.Protections(c.own[i])}); err != nil {
					t.Fatal(err)
				}
			}
			b.run(t)()
			b = open(t, store, b.fleet) // The reports outlast the manager.

			_, errPush := b.CreateRevision(ctx, def, api.NewRevision{Config: c.first})
			d, errDiff := b.Diff(ctx, def, 0, 1)
			if err := errors.Join(errPush, errDiff); err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(d.Note, c.wantNote) || c.wantNote == "" && strings.Contains(d.Note, noCheck) {
				t.Errorf("got the note %q; want %q", d.Note, c.wantNote)
			}
			needed := findings.Acceptances(findings.NeedingConsent(d))
			if strings.Join(needed, ", ") != c.accept {
				t.Errorf("the diff needs consent to %q; want %q", needed, c.accept)
			}
			_, err := b.StartRollout(ctx, def, api.NewRollout{Revision: 1}, "ann")
			if p, isRefused := errors.AsType[*api.Problem](err); isRefused != (c.accept != "") || isRefused && !slices.Equal(findings.Acceptances(p.Losses), needed) {
				t.Errorf("without consent: got %v; want a refusal for %q", err, c.accept)
			}
			if _, err := b.StartRollout(ctx, def, api.NewRollout{Revision: 1, Accept: needed}, "ann"); err != nil {
				t.Errorf("with consent: %v", err)
			}
		})
	}
}

func TestKeysThatNoEndpointAsksForAreUnenforced(t *testing.T) {
	teamTest(t, func(t *testing.T, tm team) {
		const keys = "auth/api-keys"
		draft := tm.editTo("ann", withKeys(withEndpoints("a"), keyCheck))
		if !tm.IsUnenforced(t.Context(), def, keys) {
			t.Error("a draft counts as enforced")
		}
		tm.rollOutAs("ann", draft.Number)
		if tm.IsUnenforced(t.Context(), def, keys) || tm.IsUnenforced(t.Context(), "unknown", keys) {
			t.Error("a running check, or a group of which nothing is known, counts as unenforced")
		}
	})
}
