package rowstore

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// A Track holds the rows of one stream for a query, in about as many bytes as they have on disk.
type Track struct {
	Process    uint32
	AttrSet    *AttrSet
	Heartbeats []int64 // the times of its process's exports, in order
	log        traffic.Encoder
	last       int64 // the time of the last row in log
}

// TrackBytes is about what a track and its labels take, without the log.
const TrackBytes = 160

func (t *Track) add(r *Row) {
	log := t.log // Each append to the field itself would pass a write barrier.
	log.Int(r.At - t.last)
	log.Uint(uint64(r.flags))
	t.log = r.Packed.AppendTo(log)
	t.last = r.At
}

// spareTracks has the tracks of transient queries. Growing new logs would be a quarter of their cost.
var spareTracks = sync.Pool{New: func() any { return new(Track) }}

// maxSpareLog is the largest log that is used again. It holds an hour of a busy stream.
const maxSpareLog = 8 << 10

func newTrack() *Track   { return new(Track) }
func spareTrack() *Track { return spareTracks.Get().(*Track) }

// release offers the memory of t to the next transient query.
func (t *Track) release() {
	if cap(t.log) <= maxSpareLog {
		*t = Track{log: t.log[:0]}
		spareTracks.Put(t)
	}
}

// ErrTooLarge says that a query needs more memory than it may have.
var ErrTooLarge = promql.ErrTooManySamples("the store of traffic")

// tracks returns the streams of one band with all rows up to maxt, and with the heartbeats from mint on.
// The rows from mint on come from no tier above top, and must fit into room bytes.
func (r *Reader) tracks(s selection, mint, maxt int64, top tier, room int, allocate func() *Track, wanted func(*Row) bool) ([]*Track, error) {
	var all []*Track
	var heartbeats [ProcessesPerBand][]int64
	byAttrSet := map[uint32]*[ProcessesPerBand]*Track{}
	var ofAttrSet *[ProcessesPerBand]*Track
	var attrSet *AttrSet
	visit := func(x *Row) {
		i := x.process % ProcessesPerBand
		if x.attrSet == heartbeatID && x.At >= mint && !x.flags.has(hidden) {
			heartbeats[i] = append(heartbeats[i], x.At)
		}
		if !x.flags.has(cumulative|standalone) || room < 0 || !wanted(x) {
			return
		}
		if attrSet == nil || attrSet.id != x.attrSet {
			if attrSet = get(r.attrSets, x.attrSet); attrSet == nil {
				return
			}
			if ofAttrSet = byAttrSet[x.attrSet]; ofAttrSet == nil {
				ofAttrSet = new([ProcessesPerBand]*Track)
				byAttrSet[x.attrSet] = ofAttrSet
			}
		}
		t := ofAttrSet[i]
		if t == nil {
			t = allocate()
			t.Process = x.process
			t.AttrSet = attrSet
			ofAttrSet[i], all = t, append(all, t)
		}
		had := len(t.log)
		t.add(x)
		if x.At >= mint { // The earlier rows are few, whatever the range.
			room -= len(t.log) - had
		}
	}
	split := max(traffic.StartOf(mint, traffic.Minute), r.meta.kept[detailKept])
	base, err := r.checkpointBefore(split)
	s.kind = checkpoint
	if err == nil {
		err = r.blocks(s, days, base.start, base.end(), visit)
	}
	s.kind = full
	if err == nil {
		err = r.scan(s, hours, base.end(), split, visit)
	}
	for from := split; from < maxt-traffic.Slack && err == nil; from = traffic.Floor(from, traffic.Hour) + traffic.Hour {
		err = r.scan(s, top, from, min(traffic.Floor(from, traffic.Hour)+traffic.Hour, maxt-traffic.Slack), visit)
		if room < 0 {
			err = ErrTooLarge
		}
	}
	for i := range heartbeats {
		slices.Sort(heartbeats[i])
		heartbeats[i] = slices.Compact(heartbeats[i])
	}
	for _, t := range all {
		t.Heartbeats = heartbeats[t.Process%ProcessesPerBand]
	}
	return all, err
}

// Bytes estimates the memory of t.
func (t *Track) Bytes() int { return len(t.log) + TrackBytes }

// DropRows frees the rows of a track of which only the labels are needed.
func (t *Track) DropRows() { t.log = nil }

// A TrackQuery selects streams.
type TrackQuery struct {
	// Names lists the metrics, and Sender and AttrSet choose among their streams.
	Names   []string
	Sender  func(*Sender) bool
	AttrSet func(*AttrSet) bool

	MinTime, MaxTime int64
	// Buckets asks for the buckets of histograms.
	Buckets bool
	// Coarse allows the rows of a whole hour to be one. They then tell only which streams exist.
	Coarse bool
	// Transient says that the caller keeps no track, and none of its rows, after it has visited the track.
	Transient bool
}

// EachTrack calls f with the selected streams. It reads one band at a time, whose rows must fit into
// room bytes. f may lower room.
func (r *Reader) EachTrack(q TrackQuery, room *int, f func(*Sender, *Track) error) error {
	senders := r.Senders(q.MinTime, q.MaxTime)
	maps.DeleteFunc(senders, func(_ uint32, s *Sender) bool { return !q.Sender(s) })
	bands := bandsOf(senders)
	if len(bands) == 0 || q.MinTime > q.MaxTime {
		return nil
	}
	top := minutes
	if q.Coarse {
		top = hours
	}
	allocate := newTrack
	if q.Transient {
		allocate = spareTrack
	}
	wanted := make([]bool, len(r.attrSets))
	for _, name := range q.Names {
		sel := selection{family: familyOf(name), buckets: q.Buckets}
		for _, s := range r.names[name] {
			if q.AttrSet(s) {
				wanted[s.id] = true
				sel.shards |= 1<<s.shard | 1<<commonShard
			}
		}
		if sel.shards == 0 {
			continue
		}
		for i, band := range bands {
			var ofBand [ProcessesPerBand]*Sender
			for j := range uint32(ProcessesPerBand) {
				ofBand[j] = senders[band*ProcessesPerBand+j]
			}
			sel.bands = bands[i : i+1]
			tracks, err := r.tracks(sel, q.MinTime, q.MaxTime, top, *room, allocate, func(x *Row) bool {
				return int(x.attrSet) < len(wanted) && wanted[x.attrSet] && ofBand[x.process%ProcessesPerBand] != nil
			})
			if err != nil {
				return err
			}
			for _, t := range tracks {
				if err := cmp.Or(f(ofBand[t.Process%ProcessesPerBand], t), r.Err()); err != nil {
					return err
				}
				if q.Transient {
					t.release()
				}
			}
		}
	}
	return nil
}
