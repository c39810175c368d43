package tally

import (
	"maps"
	"testing"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

func TestSharpen(t *testing.T) {
	type counts = map[reason.Reason]float64
	const none, refused, lost = reason.NoResponse, reason.ConnectionRefused, reason.ConnectionLost
	f := func(derived reason.Reason, reported, want counts) {
		t.Helper()
		known, got := backendReasons{{Backend: "b:80", Reason: lost}: 500}, counts{}
		for r, n := range reported {
			known[Key{Backend: "a:80", Reason: r}] = n
		}
		for _, c := range known.sharpen([]Count{{Key{Backend: "a:80", Reason: derived}, 100}}) {
			got[c.Reason] += c.N
		}
		if !maps.Equal(got, want) {
			t.Errorf("100 times %s beside %v: got %v; want %v", derived, reported, got, want)
		}
	}
	f(none, nil, counts{none: 100})
	f(none, counts{refused: 300, reason.BackendStatus: 900}, counts{refused: 100})
	f(none, counts{refused: 300, lost: 2}, counts{refused: 98, none: 2})
	f(none, counts{refused: 70, lost: 30}, counts{refused: 70, lost: 30})
	f(none, counts{refused: 300, none: 300}, counts{none: 100})
	f(reason.TLS, counts{reason.CertificateExpired: 100}, counts{reason.CertificateExpired: 100})
	f(reason.BackendTimeout, counts{refused: 300}, counts{reason.BackendTimeout: 100})
}
