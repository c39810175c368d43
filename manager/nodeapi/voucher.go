package nodeapi

import (
	"net/http"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// handleVoucher tells a new node with a declared join secret which cluster key to trust.
func (a *API) handleVoucher(w http.ResponseWriter, r *http.Request) error {
	voucher, err := a.registry.Vouch(r.PathValue("id"), r.URL.Query().Get("nonce"))
	if err != nil {
		p := httpkit.ProblemOf(err)
		a.refusals.Add(api.AuditRecord{Actor: "new node", From: peerOf(r).Addr().Unmap().String(), Action: r.Pattern, Status: p.Status, Reason: p.Detail})
		return err
	}
	return httpkit.WriteJSON(w, voucher)
}
