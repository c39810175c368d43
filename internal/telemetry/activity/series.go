package activity

import (
	"cmp"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
)

// A series is one that the writer writes. Its times are in Unix ms.
type series struct {
	RollupSeries
	value cumulative
	last  *histogram.Histogram // value, once it is a sample; the store holds it too
	parts parts
	fed   *int64 // see writer.feeds
	open  bool   // it has samples, and no stale marker yet
	// passed is the time up to which its samples are final. The others are those of its newest
	// sample, of its newest increase, and of the tick that gave it late parts.
	passed, wrote, rose, released int64
}

const (
	// keepAlive is how often an idle series is written, and how long any goes on after an increase.
	keepAlive = 60_000
	// A series is forgotten endedAfter its end, and a counter or a late one after quietFor. One that returns
	// begins at zero, and an engine counts exactly only over rare resets. Package tally relies on quietFor.
	endedAfter, quietFor = 2 * keepAlive, 60 * keepAlive
	// maxParts bounds those of a series.
	maxParts = 4096
)

// A part is an increase that is shown evenly over (from, to].
type part struct {
	from, to int64
	cumulative
}

// moveTo moves the requests of p up to t to c.
func (p *part) moveTo(c *cumulative, t int64) {
	if t <= p.from {
		return
	}
	n := p.count
	if t < p.to {
		// The rounding varies, or single requests would all be in the middle.
		odd := float64(uint32((uint64(p.sum*1e6+0.5)+uint64(t))*0x9e3779b97f4a7c15>>32)) / (1 << 32)
		n = uint64(float64(n)*float64(t-p.from)/float64(p.to-p.from) + odd)
	}
	p.move(c, n)
	p.from = t
}

// parts are in the order of their starts.
type parts []part

// add finds or makes a part. Beyond maxParts it returns a neighbor.
func (all *parts) add(from, to int64) *cumulative {
	i, found := slices.BinarySearchFunc(*all, from, func(p part, from int64) int { return cmp.Or(cmp.Compare(p.from, from), cmp.Compare(p.to, to)) })
	if !found && len(*all) < maxParts {
		*all = slices.Insert(*all, i, part{from: from, to: to})
	}
	return &(*all)[min(i, len(*all)-1)].cumulative
}

// advance appends the samples up to a time. A series repeats its value just before it rises, so
// that any window around an increase has all of it. For a new series that value is zero.
func (s *series) advance(out []RollupSample, id rollupID, every, upTo int64) []RollupSample {
	for t := (s.passed/every + 1) * every; s.open || len(s.parts) > 0; t += every {
		next := int64(math.MaxInt64)
		if len(s.parts) > 0 {
			next = s.parts[0].from
		}
		if !s.open {
			t = max(t, (next-id.lead())/every*every)
		}
		if t > upTo {
			break
		}
		switch idle := t-s.rose > keepAlive && next-t > id.lead()+every; {
		case s.open && next < t:
			if s.wrote < t-every {
				out = append(out, s.sample(t-every, id.kind.def().Stamp()))
			}
			s.rise(t)
			out = append(out, s.sample(t, id.kind.def().Stamp()))
		case idle && (t > *s.fed || t-s.rose > forgetAfter.Milliseconds()):
			out, s.open, s.last = append(out, RollupSample{Series: &s.RollupSeries, T: t + id.kind.def().Stamp()}), false, nil
		case !idle || !id.kind.numerous() || t-s.wrote >= keepAlive:
			out = append(out, s.sample(t, id.kind.def().Stamp()))
		}
		s.passed = t
	}
	return out
}

// flush appends a sample with all parts, at the time of a stop.
func (s *series) flush(out []RollupSample, at int64) []RollupSample {
	if len(s.parts) == 0 {
		return out
	}
	if !s.open {
		out = append(out, s.sample(max(at, s.passed+1), 0))
	}
	s.rise(math.MaxInt64)
	return append(out, s.sample(max(at, s.wrote+1), 0))
}

func (s *series) rise(t int64) {
	for i := 0; i < len(s.parts) && s.parts[i].from < t; i++ {
		s.parts[i].moveTo(&s.value, t)
	}
	s.parts, s.last, s.rose = slices.DeleteFunc(s.parts, func(p part) bool { return p.count == 0 }), nil, t
}

func (s *series) sample(t, stamp int64) RollupSample {
	if s.last == nil {
		if len(s.parts) > 0 { // A change of the scale would begin another chunk.
			s.value.coarsen(s.parts[0].coarser)
		}
		s.last = s.value.native()
	}
	s.wrote, s.open = t, true
	return RollupSample{Series: &s.RollupSeries, T: t + stamp, Histogram: s.last}
}

// lateEnd returns up to when a late series is written. It waits for a while after its last part,
// because more may follow.
func (s *series) lateEnd(now int64) (end int64) {
	if now-s.released > endedAfter {
		return now
	}
	for i := range s.parts {
		end = max(end, s.parts[i].to+stepMillis-1)
	}
	return end
}

func (s *series) expired(now int64) bool {
	quiet := now - max(s.passed, s.released)
	return !s.open && len(s.parts) == 0 && (quiet > quietFor || quiet > endedAfter && !s.Counter && s.released == 0)
}
