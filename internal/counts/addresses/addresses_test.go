package addresses

import (
	"net/netip"
	"slices"
	"strconv"
	"testing"

	"github.com/binnacle-project/binnacle"
)

func host(n int) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, byte(n)}) }

func TestBook(t *testing.T) {
	var b Book
	shop := OfService("1", "shop")
	b.NoteMetrics(shop, host(1))
	b.NoteMetrics(shop, host(2))
	b.NoteMetrics(shop, netip.MustParseAddr("::ffff:192.0.2.1"))
	b.NoteSpans(shop, host(3))
	b.Restore(shop, host(4))
	b.NoteMetrics(shop, netip.Addr{})

	want := []netip.Addr{host(4), host(2), host(1)}
	if got := b.OfMetrics(shop); !slices.Equal(got, want) {
		t.Errorf("got metrics from %v; want %v", got, want)
	}
	if got := b.Last(shop); got != host(3).String() {
		t.Errorf("got the last export from %s; want %v", got, host(3))
	}
	if got := b.LastOfMetrics(shop); got != host(1).String() {
		t.Errorf("got the last metrics from %s; want %v", got, host(1))
	}
	if b.Has(OfService("1", "billing"), host(1)) || b.Has(OfNode("1"), host(1)) {
		t.Error("another sender with the same instance ID has the address too")
	}
}

func TestFullBookKeepsActiveSenders(t *testing.T) {
	var b Book
	active := OfNode("active")
	for i := range 2 * maxSenders {
		b.NoteMetrics(OfNode(binnacle.NodeID(strconv.Itoa(i))), host(1))
		if i%(maxSenders/10) == 0 {
			b.NoteMetrics(active, host(i/(maxSenders/10)))
		}
	}
	if len(b.entries) > maxSenders {
		t.Errorf("got %d senders; want at most %d", len(b.entries), maxSenders)
	}
	if got := b.OfMetrics(active); len(got) != maxEach {
		t.Errorf("got the addresses %v; want the last %d", got, maxEach)
	}
}
