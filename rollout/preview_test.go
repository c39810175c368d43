package rollout_test

import (
	"crypto/ed25519"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// joinForPreview adds nodes that report the given support for previews.
func (b *bench) joinForPreview(t *testing.T, support ...string) (ids []binnacle.NodeID) {
	t.Helper()
	for i, s := range support {
		ids = append(ids, binnacle.NodeID("n"+string(rune('a'+i))))
		if err := b.Report(t.Context(), ids[i], def, api.Status{Serving: true, Previews: s}); err != nil {
			t.Fatal(err)
		}
	}
	b.fleet.set(def, ids...)
	return ids
}

func (b *bench) startPreview(t *testing.T) api.Preview {
	t.Helper()
	p, err := b.StartPreview(t.Context(), def, config(1), api.PreviewOptions{Samples: 10}, "ann")
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// reportPreview reports n identical requests to a changed endpoint, and returns the preview.
func (b *bench) reportPreview(t *testing.T, node binnacle.NodeID, id string, n int) api.Preview {
	t.Helper()
	r := api.PreviewReport{State: api.PreviewNodeSampling}
	r.Endpoints = []api.PreviewEndpoint{{Endpoint: "GET /a", Change: api.PreviewChanged, Compared: n}}
	if err := b.ReportPreview(t.Context(), node, def, id, r); err != nil {
		t.Fatal(err)
	}
	p, err := b.Preview(def, id)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestPreviewEndsWithEnoughSamples(t *testing.T) {
	s := statetest.Memory(t)
	b := open(t, s, nil)
	nodes := b.joinForPreview(t, api.PreviewsSupported, api.PreviewsSupported, api.PreviewsSupervised)
	before := b.Plan(nodes[0], def)
	p := b.startPreview(t)

	plan := b.Plan(nodes[0], def)
	if plan.Preview == nil || !plan.Newer(before) || b.Plan(nodes[2], def).Preview != nil {
		t.Fatalf("got the plan %+v; want a newer one with an order, for able nodes only", plan)
	}
	key, forged := clusterKey.Public().(ed25519.PublicKey), *plan.Preview
	forged.LiveCalls = !forged.LiveCalls
	if plan.Preview.Verify(key, clusterID, def) != nil || plan.Preview.Verify(key, clusterID, "other") == nil || forged.Verify(key, clusterID, def) == nil {
		t.Error("the signature must hold for this order and group, and for no other")
	}
	if _, _, err := b.Config(t.Context(), p.SHA256); err != nil {
		t.Errorf("nodes cannot fetch the candidate: %v", err)
	}
	b.reportPreview(t, "stranger", p.ID, 100)
	if p = b.reportPreview(t, nodes[0], p.ID, 6); !p.Ended.IsZero() || p.Waiting != "requests to GET /a (6 of 10)" {
		t.Errorf("after 6 requests: ended %v, waiting for %q", p.Ended, p.Waiting)
	}

	b = open(t, s, b.fleet) // the next leader gets the same reports again
	b.reportPreview(t, nodes[0], p.ID, 6)
	if p = b.reportPreview(t, nodes[1], p.ID, 4); p.Ended.IsZero() || p.Verdict != api.PreviewIdentical {
		t.Errorf("after 10 requests: got %+v; want it ended and identical", p)
	}
	if after := b.Plan(nodes[0], def); after.Preview != nil || !after.Newer(plan) {
		t.Errorf("got the plan %+v; want a newer one without an order", after)
	}
	if blobs, err := s.List(t.Context(), "rollout/blobs/"); err != nil || len(blobs) > 0 || b.Current(def) != 0 {
		t.Errorf("the candidate is still stored: %d blobs, revision %d, %v", len(blobs), b.Current(def), err)
	}
}

func TestPreviewKeepsAPushedCandidate(t *testing.T) {
	s := statetest.Memory(t)
	b := open(t, s, nil)
	b.joinForPreview(t, api.PreviewsSupported)
	p := b.startPreview(t)
	rev := b.push(t, def, 1)
	if _, err := b.StopPreview(t.Context(), def, p.ID); err != nil {
		t.Fatal(err)
	}
	if _, _, err := open(t, s, nil).Revision(t.Context(), def, rev.Number); err != nil {
		t.Errorf("the end of the preview deleted the revision's bytes: %v", err)
	}
}

func TestPreviewWithoutAbleNodes(t *testing.T) {
	b := open(t, statetest.Memory(t), nil)
	b.joinForPreview(t, api.PreviewsSupervised, "")
	p := b.startPreview(t)
	if p.Ended.IsZero() || p.Verdict != api.PreviewInconclusive || !strings.Contains(p.Nodes[0].Detail, "supervises") || !strings.Contains(p.Nodes[1].Detail, "no previews") {
		t.Errorf("got %+v; want it inconclusive at once, with both reasons", p)
	}
}

func TestPreviewEndsWithoutEvidence(t *testing.T) {
	for name, reports := range map[string]bool{"no traffic": true, "a silent node": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := open(t, statetest.Memory(t), nil)
				node := b.joinForPreview(t, api.PreviewsSupported)[0]
				defer b.run(t)()
				p := b.startPreview(t)
				for range 31 {
					testkit.Step(2 * time.Second)
					if reports {
						b.reportPreview(t, node, p.ID, 0)
					}
				}
				p, err := b.Preview(def, p.ID)
				if err != nil || p.Ended.IsZero() || p.Verdict != api.PreviewInconclusive || p.Ended.Before(p.Deadline) == reports {
					t.Errorf("got %+v, %v; want it inconclusive, and early only if the node is silent", p, err)
				}
			})
		})
	}
}
