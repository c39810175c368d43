package intake

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/identity"
)

func TestInstancesWithOneID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		want := func(of identity.Service, wantName string, wantLabel bool) {
			t.Helper()
			name, isLabel := r.instances.ofMetrics(identity.Instance{Service: of, ID: "gw-0"}, time.Now())
			if name != wantName || isLabel != wantLabel {
				t.Errorf("%+v: got the name %s, as its label: %t; want %s and %t", of, name, isLabel, wantName, wantLabel)
			}
		}
		shop := identity.Service{Namespace: "live", Name: "shop", Environment: "production"}
		for range 3 {
			time.Sleep(10 * time.Second)
			want(shop, "gw-0", false)
		}
		for range 2 {
			want(identity.Service{Name: "partner"}, "gw-0~partner", false)
			want(identity.Service{Namespace: "test", Name: "shop", Environment: "production"}, "gw-0~test", false)
			want(identity.Service{Namespace: "live", Name: "shop", Environment: "staging"}, "gw-0~staging", true)
			r.restart()
		}
		for range 3 {
			time.Sleep(10 * time.Second)
			want(shop, "gw-0", false)
		}
		time.Sleep(11 * time.Second)
		want(identity.Service{Name: "shop", Environment: "preview"}, "gw-0~2", false)
		want(identity.Service{Namespace: "live", Name: "store", Environment: "production"}, "gw-0", false)
	})
}
