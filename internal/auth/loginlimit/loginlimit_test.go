package loginlimit

import (
	"net/netip"
	"testing"
	"time"
)

func TestFailuresByNetwork(t *testing.T) {
	f, now := NewFailures(2, time.Minute, 10), time.Now()
	for _, peer := range []string{"192.0.2.1", "::ffff:192.0.2.1", "192.0.2.2", "2001:db8::1", "2001:db8::2%eth0"} {
		f.Record(netip.MustParseAddr(peer), now)
	}
	for peer, want := range map[string]bool{"192.0.2.1": false, "192.0.2.2": true, "2001:db8::3": false, "2001:db8:0:1::1": true} {
		addr := netip.MustParseAddr(peer)
		if got := f.Allow(addr, now); got != want {
			t.Errorf("Allow(%s): got %v; want %v", peer, got, want)
		}
		if !f.Allow(addr, now.Add(61*time.Second)) {
			t.Errorf("%s is still refused after the interval", peer)
		}
	}
}

func TestFailuresAreBounded(t *testing.T) {
	f, now := NewFailures(1, time.Minute, 10), time.Now()
	for i := range byte(100) {
		f.Record(netip.AddrFrom4([4]byte{192, 0, 2, i}), now)
		if len(f.buckets) > 10 {
			t.Fatalf("%d networks are tracked; want at most 10", len(f.buckets))
		}
	}
}
