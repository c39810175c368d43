package cleartext

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/otlp"
)

var public = netip.MustParseAddr("203.0.113.9")

// start runs a guard on a machine in 192.0.2.0/24.
func start(t *testing.T, store *state.Store, known map[string][]netip.Addr, networks ...netip.Prefix) *Guard {
	own := &net.IPNet{IP: net.ParseIP("192.0.2.5"), Mask: net.CIDRMask(24, 32)}
	g, err := Open(t.Context(), Options{
		State: store, Networks: networks, Log: testkit.Log(t),
		Known:      func() map[string][]netip.Addr { return known },
		Interfaces: func() ([]net.Addr, error) { return []net.Addr{own}, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- g.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		<-done
	})
	synctest.Wait()
	return g
}

func TestWhichAddressesArePublic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := start(t, statetest.Memory(t), nil, netip.MustParsePrefix("198.51.100.0/24"))
		for address, want := range map[string]bool{
			"203.0.113.9": true, "::ffff:203.0.113.9": true, "2001:db8::1": true, "172.32.0.1": true,
			"10.1.2.3": false, "::ffff:172.17.0.2": false, "100.100.1.1": false, "fd7a::1": false, "fe80::1%eth0": false,
			"192.0.2.77": false, "198.51.100.1": false,
		} {
			if got := g.IsPublic(netip.MustParseAddr(address)); got != want {
				t.Errorf("%s: got %t; want %t", address, got, want)
			}
		}
	})
}

func TestAnUpgradeExemptsTheServicesThatReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := statetest.Memory(t)
		inside := netip.MustParseAddr("10.0.0.1")
		leader := start(t, store, map[string][]netip.Addr{"shop": {inside, public}, "traced": nil, "office": {inside}})
		follower := start(t, store, map[string][]netip.Addr{"later": {public}})
		wantAdmitted := func(want bool, services ...string) {
			t.Helper()
			err := follower.Admit(public, services)
			isRefused := errors.Is(err, otlp.ErrForbidden) && strings.Contains(err.Error(), Remedy)
			if want && err != nil || !want && !isRefused {
				t.Errorf("%q: got %v; want it admitted: %t", services, err, want)
			}
		}
		for _, service := range []string{"new", "office", "later"} {
			wantAdmitted(false, service)
		}
		if got := leader.Warning(); got != "" {
			t.Errorf("before any export in clear text: got the warning %q", got)
		}

		for range time.Hour / time.Minute {
			wantAdmitted(true, "new", "shop")
			wantAdmitted(true, "traced")
			testkit.Step(time.Minute)
			if got := leader.Warning(); !strings.Contains(got, "shop at 203.0.113.9 and traced at 203.0.113.9") || len(leader.attention(nil)) != 1 {
				t.Fatalf("got the warning %q; want both services", got)
			}
		}
		if got := start(t, store, nil, netip.PrefixFrom(public, 24)).Warning(); got != "" {
			t.Errorf("with its network allowed: got the warning %q", got)
		}
		testkit.Step(warnFor)
		if got := leader.Warning(); got != "" {
			t.Errorf("after the senders have moved to TLS: got the warning %q", got)
		}

		wantAdmitted(true, "shop")
		if err := leader.End(t.Context()); err != nil {
			t.Fatal(err)
		}
		testkit.Step(time.Minute)
		wantAdmitted(false, "shop", "traced")
		follower = start(t, store, map[string][]netip.Addr{"shop": {public}})
		wantAdmitted(false, "shop")
	})
}
