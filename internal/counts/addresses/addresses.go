// Package addresses keeps the addresses from which each sender of telemetry has exported.
//
// A manager has one Book, and package intake notes each export in it. The names of senders, their list, live
// activity and the gaps after a refusal all read that Book. It has no file of its own: a package that stores
// a sender also stores its address, and restores that when it opens.
package addresses

import (
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/binnacle-project/binnacle"
)

const (
	// maxSenders bounds a Book. A full one forgets the half of its senders that have been silent the longest.
	maxSenders = 50_000
	// maxEach is how many Collectors of one sender are remembered.
	maxEach = 16
)

// A Key identifies a sender. It holds hashes, because senders choose the length of their names.
type Key struct{ instance, service uint64 }

// OfNode returns the key of a node, which all its processes share.
func OfNode(id binnacle.NodeID) Key { return OfHashedService(id, 0) }

// OfService returns the key of a sender that is no node.
func OfService(id binnacle.NodeID, service string) Key {
	return OfHashedService(id, xxhash.Sum64String(service))
}

// OfHashedService is OfService for a caller that has only the XXH64 hash of the service name.
func OfHashedService(id binnacle.NodeID, service uint64) Key {
	return Key{xxhash.Sum64String(string(id)), service}
}

// A Book has the addresses of senders. The zero Book is empty, and it is safe for concurrent use. It ignores
// the zero address, which the manager's own telemetry has.
type Book struct {
	mu      sync.Mutex // guards what follows
	entries map[Key]*entry
	serial  uint64
}

type entry struct {
	// last is the address of the last export of any signal. Spans can take another way than metrics.
	last netip.Addr
	// ofMetrics has the most recent address at its end.
	ofMetrics []netip.Addr
	serial    uint64 // orders the entries by their last change
}

// NoteMetrics notes an export of metrics.
func (b *Book) NoteMetrics(k Key, from netip.Addr) {
	b.change(k, from, func(e *entry, from netip.Addr) {
		others := slices.DeleteFunc(e.ofMetrics, func(known netip.Addr) bool { return known == from })
		if len(others) == maxEach {
			others = slices.Delete(others, 0, 1)
		}
		e.ofMetrics = append(others, from)
		e.last = from
	})
}

// NoteSpans notes an export of spans.
func (b *Book) NoteSpans(k Key, from netip.Addr) {
	b.change(k, from, func(e *entry, from netip.Addr) { e.last = from })
}

// Restore adds a stored address of metrics, which counts as older than the known ones.
func (b *Book) Restore(k Key, from netip.Addr) {
	b.change(k, from, func(e *entry, from netip.Addr) {
		if len(e.ofMetrics) < maxEach && !slices.Contains(e.ofMetrics, from) {
			e.ofMetrics = slices.Insert(e.ofMetrics, 0, from)
		}
	})
}

// change calls do with the entry of a sender and the canonical form of an address.
func (b *Book) change(k Key, from netip.Addr, do func(*entry, netip.Addr)) {
	if !from.IsValid() {
		return
	}
	from = from.Unmap()
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.entries[k]
	if e == nil {
		b.makeRoomLocked()
		e = &entry{last: from}
		b.entries[k] = e
	}
	b.serial++
	e.serial = b.serial
	do(e, from)
}

func (b *Book) makeRoomLocked() {
	if b.entries == nil {
		b.entries = map[Key]*entry{}
	}
	if len(b.entries) < maxSenders {
		return
	}
	serials := make([]uint64, 0, len(b.entries))
	for _, e := range b.entries {
		serials = append(serials, e.serial)
	}
	slices.Sort(serials)
	median := serials[len(serials)/2]
	maps.DeleteFunc(b.entries, func(_ Key, e *entry) bool { return e.serial < median })
}

// Last returns the address of a sender's last export of any signal, or "".
func (b *Book) Last(k Key) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.entries[k]; e != nil {
		return e.last.String()
	}
	return ""
}

// LastOfMetrics returns the address of a sender's last metrics, or "".
func (b *Book) LastOfMetrics(k Key) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.entries[k]; e != nil && len(e.ofMetrics) > 0 {
		return e.ofMetrics[len(e.ofMetrics)-1].String()
	}
	return ""
}

// OfMetrics returns the addresses from which a sender's metrics have come, the most recent one last.
func (b *Book) OfMetrics(k Key) []netip.Addr {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.entries[k]; e != nil {
		return slices.Clone(e.ofMetrics)
	}
	return nil
}

// Has reports whether metrics of a sender have come from an address.
func (b *Book) Has(k Key, from netip.Addr) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.entries[k]
	return e != nil && slices.Contains(e.ofMetrics, from.Unmap())
}

// AreTogether reports whether the last metrics of two senders have come from one address.
func (b *Book) AreTogether(one, other Key) bool {
	address := b.LastOfMetrics(one)
	return address != "" && address == b.LastOfMetrics(other)
}
