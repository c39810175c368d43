package agent

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestDiagnosticsAreSentOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(redactor)
		r.remember(map[string]string{"hunter2": "${env:PASS}"})
		d := newDiagnostics(r)
		log := d.own.Tee(testkit.Log(t))
		request := func() {
			d.add(api.Diagnostics{Busiest: api.ClientRanking{Total: 1, Items: []api.ClientCount{{Address: netip.IPv6Loopback(), Count: 1}}}})
		}
		f := func(response error, want string) {
			t.Helper()
			got := ""
			d.send(func(out api.Diagnostics) (api.DiagnosticsReceipt, error) {
				got = fmt.Sprint(out.Busiest.Total, " requests")
				for _, l := range out.Logs {
					got += fmt.Sprintf(", %d %s", l.Count, l.Message)
				}
				return api.DiagnosticsReceipt{}, response
			})
			if got != want {
				t.Errorf("sent %q; want %q", got, want)
			}
		}
		f(nil, "")
		log.Warn("a", "err", "http://b/hunter2?key=k")
		request()
		const a = "1 a err=http://b/${env:PASS}?key=REDACTED"
		f(errors.New("timeout"), "1 requests, "+a)
		f(nil, "0 requests, "+a)
		f(nil, "")
		log.Error("b")
		f(nil, "0 requests, 1 b")
		log.Error("b")
		f(nil, "0 requests, 2 b")

		d.resend()
		f(nil, "0 requests, "+a+", 2 b")
	})
}

func TestManagerSetsTheLengthOfRankings(t *testing.T) {
	d := newDiagnostics(new(redactor))
	var many api.ClientRanking
	for i := range byte(200) {
		many.Total++
		many.Items = append(many.Items, api.ClientCount{Address: netip.AddrFrom4([4]byte{192, 0, 2, i}), Count: 1})
	}
	var got []int
	for _, wanted := range []int{100, -1, 0} {
		d.add(api.Diagnostics{Busiest: many})
		d.send(func(out api.Diagnostics) (api.DiagnosticsReceipt, error) {
			got = append(got, len(out.Busiest.Items))
			return api.DiagnosticsReceipt{Clients: wanted}, nil
		})
	}
	if want := []int{200, 100, minSentClients}; !slices.Equal(got, want) {
		t.Errorf("sent %v clients; want %v", got, want)
	}
}
