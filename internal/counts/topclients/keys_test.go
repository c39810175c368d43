package topclients

import (
	"net/netip"
	"testing"
)

func TestKeyIsOneClient(t *testing.T) {
	here, there := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	a, b := NewCounter(), NewCounter()
	a.AddKey("acme", here)
	a.AddKey("acme", there)
	a.AddKey("", here)
	b.AddKey("acme", there)
	got := Merge(10, a.Take(10), b.Take(10)).Items
	if len(got) != 2 || got[0].Key != "acme" || got[0].Count != 3 || !got[0].Address.IsValid() || got[1].Key != "" || got[1].Count != 1 {
		t.Errorf("got %+v; want the key with 3 requests, then the address with 1", got)
	}
}
