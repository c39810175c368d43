package api

import (
	"context"
	"net/http"
	"net/url"
)

// Voucher tells a node that has a declared join secret which cluster key to trust.
type Voucher struct {
	// Fingerprint is that of the cluster key, as in a join token.
	Fingerprint string `json:"fingerprint"`
	// MAC binds the fingerprint to the secret and to the nonce of the request.
	MAC []byte `json:"mac"`
}

// Voucher calls GET /v1/vouchers/{id}, with the id of a declared join secret. It needs no
// trusted connection, because the caller checks the MAC.
func (c *NodeClient) Voucher(ctx context.Context, id, nonce string) (Voucher, error) {
	var out Voucher
	err := c.call(ctx, http.MethodGet, "/v1/vouchers/"+url.PathEscape(id)+"?nonce="+url.QueryEscape(nonce), nil, nil, &out)
	return out, err
}
