package manager

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// enrollMany makes so many nodes members, as they do it themselves.
func enrollMany(t *testing.T, m *Manager, n int, address string) []binnacle.NodeID {
	t.Helper()
	token := newJoinToken(t, m)
	ids := make([]binnacle.NodeID, n)
	for i := range ids {
		key, err := pki.NewNodeKey()
		if err != nil {
			t.Fatal(err)
		}
		csr, err := pki.NewCSR(key)
		if err != nil {
			t.Fatal(err)
		}
		rec, _, err := m.registry.Enroll(t.Context(), api.EnrollRequest{
			TokenID: token.ID, Secret: token.Secret, CSR: string(csr), Name: fmt.Sprintf("gw-%04d", i), Address: address, Version: "0.1.0",
			Labels: map[string]string{"zone": fmt.Sprint("z", i%3), "rack": fmt.Sprint("r", i%40)},
		}, netip.MustParseAddr("127.0.0.1"))
		if err != nil {
			t.Fatal(err)
		}
		ids[i] = rec.ID
	}
	return ids
}
