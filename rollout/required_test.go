package rollout_test

import (
	"net/http"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/rollout"
)

func TestRequiredPreview(t *testing.T) {
	b := open(t, statetest.Memory(t), nil)
	ctx := t.Context()
	node := b.joinForPreview(t, api.PreviewsSupported)[0]
	if _, err := b.SetRequirement(ctx, def, rollout.Requirement{Preview: true}); err != nil {
		t.Fatal(err)
	}
	for n := range 5 {
		b.push(t, def, n+1)
	}
	f := func(what string, asked api.NewRollout, want int) {
		t.Helper()
		if _, err := b.StartRollout(ctx, def, asked, "ann"); status(err) != want || want == 0 && err != nil {
			t.Errorf("%s: got %v; want the status %d", what, err, want)
		}
	}
	preview := func(n int, state string) {
		t.Helper()
		p, err := b.StartPreview(ctx, def, config(n), api.PreviewOptions{}, "ann")
		if err == nil {
			err = b.ReportPreview(ctx, node, def, p.ID, api.PreviewReport{State: state})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	f("the first revision", api.NewRollout{Revision: 1}, 0)
	f("no preview", api.NewRollout{Revision: 2, Consent: true}, http.StatusConflict)
	preview(2, api.PreviewNodeUnable)
	f("no node took part", api.NewRollout{Revision: 2}, http.StatusConflict)
	preview(2, api.PreviewNodeDone)
	f("the preview of another revision", api.NewRollout{Revision: 3}, http.StatusConflict)
	f("a harmless preview", api.NewRollout{Revision: 2}, 0)
	preview(3, api.PreviewNodeFailed)
	f("no consent", api.NewRollout{Revision: 3}, http.StatusConflict)
	f("consent", api.NewRollout{Revision: 3, Consent: true}, 0)
	f("an override", api.NewRollout{Revision: 4, SkipPreview: "outage"}, 0)
	f("an outdated preview", api.NewRollout{Revision: 3, Consent: true}, http.StatusConflict)

	change := func(rollout.Document) ([]byte, *api.Sources, error) { return config(9), nil, nil }
	if _, err := b.Edit(ctx, def, rollout.Edit{Change: change, Rollout: &api.NewRollout{}}); status(err) != http.StatusConflict {
		t.Errorf("an edit without a preview: got %v; want a conflict", err)
	}
	b.joinForPreview(t, api.PreviewsSupervised)
	f("a group that cannot preview", api.NewRollout{Revision: 5}, 0)
}

func TestHarmfulPreviewHoldsWhileNodesAreAway(t *testing.T) {
	b := open(t, statetest.Memory(t), nil)
	ctx := t.Context()
	node := b.joinForPreview(t, api.PreviewsSupported)[0]
	for n := range 3 {
		b.push(t, def, n+1)
	}
	if _, err := b.SetRequirement(ctx, def, rollout.Requirement{Preview: true}); err != nil {
		t.Fatal(err)
	}
	if _, err := b.StartRollout(ctx, def, api.NewRollout{Revision: 1}, "ann"); err != nil {
		t.Fatal(err)
	}
	p, err := b.StartPreview(ctx, def, config(2), api.PreviewOptions{}, "ann")
	if err == nil {
		err = b.ReportPreview(ctx, node, def, p.ID, api.PreviewReport{State: api.PreviewNodeFailed})
	}
	if err != nil {
		t.Fatal(err)
	}
	b.fleet.set(def)
	if _, err := b.StartRollout(ctx, def, api.NewRollout{Revision: 3}, "ann"); status(err) != http.StatusConflict {
		t.Errorf("other bytes without consent: got %v; want a conflict", err)
	}
	if _, err := b.StartRollout(ctx, def, api.NewRollout{Revision: 3, Consent: true}, "ann"); err != nil {
		t.Errorf("with consent: got %v; want a rollout", err)
	}
}
