package quotas

import (
	"testing"
	"testing/synctest"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

func TestDesk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d Desk
		for range maxWaiting {
			go d.Poll(t.Context(), "silent", api.QuotaResult{})
		}
		go func() {
			o := d.Poll(t.Context(), "shop", api.QuotaResult{})
			d.Poll(t.Context(), "shop", api.QuotaResult{ID: o.ID, Quotas: api.Quotas{Node: o.Consumer}})
		}()
		synctest.Wait()
		if o := d.Poll(t.Context(), "silent", api.QuotaResult{}); o.PauseSeconds == 0 {
			t.Errorf("one node too many got %+v; want a pause", o)
		}
		order := api.QuotaOrder{QuotaFilter: api.QuotaFilter{Consumer: "acme"}}
		if r, err := d.Ask(t.Context(), "shop", order); err != nil || r.Node != "acme" {
			t.Errorf("got %+v, %v; want the node's result", r, err)
		}
		if _, err := d.Ask(t.Context(), "silent", order); httpkit.ProblemOf(err).Status != 504 {
			t.Errorf("without a result: got %v; want 504", err)
		}
		if _, err := d.Ask(t.Context(), "empty", order); httpkit.ProblemOf(err).Status != 409 {
			t.Errorf("without a node: got %v; want 409", err)
		}
	})
}
