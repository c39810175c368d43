package activity

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/fields"
	"github.com/binnacle-project/binnacle/internal/storage/format"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// decodeCheckpoint reads a file's bytes.
func decodeCheckpoint(b []byte) (*checkpoint, error) {
	if len(b) < len(checkpointMagic)+4 {
		return nil, fmt.Errorf("%w: it has only %d bytes", errCheckpoint, len(b))
	}
	// First, so that damage is not taken for a newer version.
	body, tail := b[:len(b)-4], b[len(b)-4:]
	if got, want := crc32.Checksum(body, castagnoli), binary.LittleEndian.Uint32(tail); got != want {
		return nil, fmt.Errorf("%w: its checksum is %08x and should be %08x", errCheckpoint, got, want)
	}
	number, ok := strings.CutPrefix(strings.TrimSpace(string(b[:len(checkpointMagic)])), "binnacle-activity-")
	version, err := strconv.Atoi(number)
	switch {
	case !ok || err != nil || version < 1:
		return nil, fmt.Errorf("%w: it does not begin with %q", errCheckpoint, checkpointMagic)
	case version > checkpointVersion:
		return nil, format.Newer("activity", checkpointFile, version, checkpointVersion)
	}
	return decodeBody(version, body[len(checkpointMagic):])
}

func decodeBody(version int, b []byte) (*checkpoint, error) {
	r := &reader{fields.Reader{Rest: b}, version}
	c := &checkpoint{state: state{Upgraded: r.Varint()}, version: version, streams: map[binnacle.NodeID]oldSender{}, gaps: map[binnacle.Origin][]gap{}}
	layouts := make([][]float64, r.Count(1))
	for i := range layouts {
		for range r.Count(8) {
			layouts[i] = append(layouts[i], r.float())
		}
	}
	for range r.Count(12) {
		r.sender(c, layouts)
	}
	for range r.Count(9) {
		c.Totals = append(c.Totals, savedTotal{
			kind(r.Byte()), binnacle.NodeID(r.str()), binnacle.BackendID(r.str()), binnacle.Group(r.str()), r.str(), r.str(), binnacle.Revision(r.Uvarint()), r.Uvarint(), r.Varint(), 0,
		})
	}
	for range r.Count(20) {
		if s := r.rollup(); len(s.parts) > 0 {
			c.waiting = append(c.waiting, s)
		}
	}
	if version > 3 {
		r.progress(c)
	}
	if r.Err == nil && len(r.Rest) > 0 {
		r.fail("it has trailing data")
	}
	if r.Err != nil {
		return nil, fmt.Errorf("%w: %w", errCheckpoint, r.Err)
	}
	return c, nil
}

func (r *reader) progress(c *checkpoint) {
	c.CountedSince = r.Varint()
	r.Skip(maxLate)
	for range r.Count(8) {
		// The store knows how far exports have arrived. This skips a node, its group and role, and five times.
		r.str()
		r.str()
		r.bool()
		r.Skip(5)
	}
}

// point returns a point of a stream, with the kind and the bounds of its attribute set.
func (r *reader) point(layouts [][]float64) (p increases.Point, s rowstore.AttrSet) {
	p.Start, p.Time = r.Varint()/1e6, r.Varint()/1e6
	p.Sum, _ = rowstore.Units(r.float(), true)
	p.Count, s.Kind, s.Micro = r.Uvarint(), rowstore.KindExponential, true
	switch layout := r.Uvarint(); {
	case layout == 0:
		p.Scale, p.Offset = int8(min(max(r.Varint(), -10), scale)), int32(r.Varint())
	case layout > uint64(len(layouts)):
		r.fail("a layout is missing")
	default:
		s.Kind, s.Bounds = rowstore.KindExplicit, layouts[layout-1]
	}
	p.Buckets = r.counts()
	for _, n := range p.Buckets {
		p.Count += n
	}
	return p, s
}

func (r *reader) gap(c *checkpoint, from binnacle.Origin, layouts [][]float64) {
	base, _ := r.point(layouts)
	head, s := r.point(layouts)
	r.Skip(1)
	from.Revision, s.Signal = binnacle.Revision(r.Uvarint()), tally.Signal(r.Byte())
	s.Key = tally.Key{
		Outcome: binnacle.Outcome(r.Byte()), Status: int(r.Uvarint() % 1000), ErrorType: r.str(), Reason: reason.Reason(r.str()),
		Method: r.str(), Route: cmp.Or(r.str(), r.str()),
	}
	if address, port := r.str(), int(r.Uvarint()&math.MaxUint16); address != "" {
		s.Key.Backend = binnacle.MakeBackendID(address, port)
	}
	if s.Signal >= tally.NumSignals || s.Key.Outcome >= binnacle.NumOutcomes {
		r.fail("a stream has an unknown kind")
	}
	c.gaps[from] = append(c.gaps[from], gap{s, head.Since(&base)})
}

func (r *reader) sender(c *checkpoint, layouts [][]float64) {
	var s savedSender
	s.ID, s.Managed, s.Group = binnacle.NodeID(r.str()), r.bool(), binnacle.Group(r.str())
	s.Service, s.Version, s.Peer, s.Gateway, s.LastSeen = r.str(), r.str(), r.str(), r.bool(), time.Unix(0, r.Varint()).UTC()
	r.Skip(max(r.version-2, 0))
	old := oldSender{map[uint64]increases.Point{}, map[string]int64{}}
	c.streams[s.ID] = old
	for range r.Count(5) {
		id := r.str()
		old.processes[id] = r.Varint() / 1e6
		r.Skip(3) // its intervals
		if r.version > 3 {
			r.Skip(2)
		}
	}
	c.Senders = append(c.Senders, s)
	for range r.Count(22) {
		hash := r.fixed()
		old.streams[hash], _ = r.point(layouts)
		r.Skip(1)
		if r.version < 4 {
			continue
		}
		r.Skip(1)
		if r.bool() {
			r.gap(c, binnacle.Origin{Managed: s.Managed, Node: s.ID, Group: s.Group}, layouts)
		}
	}
}

func (r *reader) value(v *cumulative) {
	v.count, v.sum, v.zero = r.Uvarint(), r.float(), r.Uvarint()
	if r.version > 1 {
		v.coarser = r.Byte()
	}
	base := r.Varint()
	v.n = r.counts()
	if c := v.coarser; c > maxCoarser || base < minIndex>>c || base+int64(len(v.n)) > (maxIndex+1)>>c || !v.whole(int(base)) {
		r.fail("a roll-up's buckets are out of range")
		*v = cumulative{}
		return
	}
	v.base = int(base)
}

func (r *reader) rollup() *waitingSeries {
	p := &waitingSeries{}
	p.id.kind, p.id.Outcome = rollupKind(r.Byte()), binnacle.Outcome(r.Byte())
	if p.id.kind >= numRollups || p.id.Outcome >= binnacle.NumOutcomes {
		r.fail("a roll-up has an unknown kind")
		return p
	}
	p.id.HasRevision = r.bool()
	p.id.Group = binnacle.Group(r.str())
	p.id.Revision = binnacle.Revision(r.Uvarint())
	p.id.Node = binnacle.NodeID(r.str())
	p.id.Method, p.id.Route = r.str(), r.str()
	address := r.str()
	port := int(r.Uvarint() & math.MaxUint16)
	if address != "" || port != 0 {
		p.id.Backend = binnacle.MakeBackendID(address, port)
	}
	if r.version > 3 {
		p.id.Reason, p.id.Status, p.id.Derived, p.id.Empty = reason.Reason(r.str()), int32(r.Uvarint()%1000), r.bool(), r.bool()
		p.id.late, _ = r.Byte(), r.Uvarint()
		if p.id.late > maxLate {
			r.fail("a roll-up has an unknown lane")
		}
	}
	r.value(&p.all)
	p.wrote, p.fed = r.Varint(), new(int64)
	r.Skip(2)
	p.passed, p.open = p.wrote, !r.bool() && p.wrote != 0
	if r.version < 3 || !p.id.kind.def().IsEven() && p.id.late == 0 {
		return p
	}
	var waiting cumulative
	for range r.Count(13) {
		w := part{to: int64(int32(r.Varint())) * tickMillis}
		r.value(&w.cumulative)
		w.from = w.to - tickMillis
		p.parts = append(p.parts, w)
		waiting.addCumulative(&w.cumulative)
	}
	if r.Err == nil {
		p.value.add(new(p.all.since(&waiting)))
		p.RollupSeries = RollupSeries{Labels: p.id.labels(), Counter: p.id.kind.def().IsCounter()}
	}
	return p
}
