package activity

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// This file converts senders' bucket layouts to ours. Counts and sums stay exact. If
// a source bucket is wider than ours, its observations are spread as a quantile
// query would interpolate them. Windows keep that fine form, while roll-ups are
// about as coarse as the sender; see fit.

// maxBounds is how many bounds an explicit layout may have. SDKs use 10 to 20.
const maxBounds = 400

// bounds is an explicit bucket layout. It is shared by the streams that use it
// and never changes.
type bounds struct {
	upper   []float64 // seconds, strictly rising
	coarser uint8     // of increases, see fit
	// isKrakenD says that they are those of a stock KrakenD.
	isKrakenD bool
	// spread maps each source bucket onto ours.
	spread []spread
}

// spread distributes one source bucket over consecutive buckets of ours. cum[j] is
// the share up to bucket from+j, and the last is 1. A nil cum means the zero bucket.
type spread struct {
	from int
	cum  []float64
	// few[n-1] holds the precomputed bucket of each of n observations.
	few [fewObservations][]int32
}

// fewObservations is the largest count for which spread.few is precomputed. Most
// increases of a bucket are that small.
const fewObservations = 8

// newBounds prepares a layout; ok is false when upper is not strictly rising
// and finite, or too long.
func newBounds(upper []float64) (b *bounds, ok bool) {
	if len(upper) > maxBounds {
		return nil, false
	}
	for i, u := range upper {
		if math.IsNaN(u) || math.IsInf(u, 0) || i > 0 && u <= upper[i-1] {
			return nil, false
		}
	}
	b = &bounds{upper: upper, spread: make([]spread, len(upper)+1)}
	lo := 0.0 // durations are not negative
	for i, u := range upper {
		b.spread[i] = spreadOver(lo, u)
		lo = max(lo, u)
	}
	// The overflow bucket maps to our first bucket above the last bound, because
	// PromQL reports that bound for it.
	last := spread{cum: []float64{1}, from: maxIndex}
	if lo > 0 {
		last.from = indexOf(math.Nextafter(lo, math.Inf(1)))
	}
	b.spread[len(upper)] = last
	for i := range b.spread {
		b.spread[i].prepare()
	}
	b.coarser = fit(upper)
	b.isKrakenD = krakend.AreBounds(upper)
	return b, true
}

// fit returns how many steps below scale a layout's roll-ups can be. It picks the
// coarsest whose buckets are narrower than most of the sender's, so quantiles lose
// almost nothing (TestRollupsAreAsGoodAsTheirSenders). It is 2 for OpenTelemetry's
// advised bounds, and 1 for krakend-otel's.
func fit(upper []float64) uint8 {
	var ratios []float64
	for i := 1; i < len(upper); i++ {
		if upper[i-1] > 0 {
			ratios = append(ratios, upper[i]/upper[i-1])
		}
	}
	if len(ratios) == 0 {
		return 0 // all that is known of such a sender's latency is its mean
	}
	slices.Sort(ratios)
	median := ratios[len(ratios)/2]
	coarser := uint8(0)
	for coarser < maxCoarser && lowerBound(1<<(coarser+1)) <= median {
		coarser++
	}
	return coarser
}

// spreadOver distributes (lo, hi] evenly on a log scale. That suits latencies, and
// halves the error of a median compared with a linear scale
// (TestRollupsAreAsGoodAsTheirSenders). A bucket that starts at zero is spread
// linearly, down to a 16th of its bound.
func spreadOver(lo, hi float64) spread {
	if hi <= 0 {
		return spread{}
	}
	last := indexOf(hi)
	from := clampIndex(last - 4<<scale)
	if lo > 0 {
		from = indexOf(math.Nextafter(lo, math.Inf(1)))
	}
	s := spread{from: from, cum: make([]float64, last-from+1)}
	for j := range s.cum {
		share := lowerBound(from+j+1) / hi
		if lo > 0 {
			share = math.Log(lowerBound(from+j+1)/lo) / math.Log(hi/lo)
		}
		s.cum[j] = min(1, max(0, share))
	}
	s.cum[len(s.cum)-1] = 1
	return s
}

// distribute distributes n observations of the source bucket and adds them to inc.
func (s *spread) distribute(n uint64, inc *increase) {
	if n == 0 {
		return
	}
	inc.count += n
	if s.cum == nil {
		inc.zero += n
		return
	}
	if !inc.spread {
		inc.spread, inc.lo = true, int32(s.from)
	}
	inc.hi = int32(s.from + len(s.cum) - 1)
	if n <= fewObservations {
		for _, i := range s.few[n-1] {
			inc.buckets = append(inc.buckets, bucket{int(i), 1})
		}
		return
	}
	s.distributeMany(n, inc)
}

// prepare fills few.
func (s *spread) prepare() {
	if s.cum == nil {
		return
	}
	for n := range s.few {
		var inc increase
		s.distributeMany(uint64(n+1), &inc)
		for _, b := range inc.buckets {
			for range b.n {
				s.few[n] = append(s.few[n], int32(b.index))
			}
		}
	}
}

func (s *spread) distributeMany(n uint64, inc *increase) {
	var given uint64
	for j, c := range s.cum {
		upTo := n
		if j < len(s.cum)-1 {
			upTo = min(n, uint64(int64(float64(n)*c+0.5)))
		}
		if upTo > given {
			inc.buckets = append(inc.buckets, bucket{s.from + j, upTo - given})
			given = upTo
		}
	}
}

// distributeExponential distributes n observations of exponential bucket i evenly over
// ours and adds them to inc. The source scale from must not exceed ours.
func distributeExponential(i, from int, n uint64, inc *increase) {
	inc.count += n
	shift := scale - from
	if shift == 0 {
		if last := len(inc.buckets) - 1; last >= 0 && inc.buckets[last].index == i {
			inc.buckets[last].n += n
		} else {
			inc.buckets = append(inc.buckets, bucket{clampIndex(i), n})
		}
		return
	}
	first, last := clampIndex(shiftLeft(i, shift)), clampIndex(shiftLeft(i+1, shift)-1)
	k := uint64(last - first + 1)
	var given uint64
	for j := range k {
		upTo := n/k*(j+1) + (n%k*(j+1)*2+k)/(2*k)
		if j == k-1 {
			upTo = n
		}
		if upTo > given {
			inc.buckets = append(inc.buckets, bucket{first + int(j), upTo - given})
			given = upTo
		}
	}
}

// shiftLeft returns i<<n, saturating instead of overflowing.
func shiftLeft(i, n int) int {
	if n > 20 || i > 1<<30 || i < -1<<30 {
		switch {
		case i > 0:
			return math.MaxInt32
		case i < 0:
			return math.MinInt32
		}
		return 0
	}
	return i << n
}

// downscale merges an exponential layout (offset, n) by 2^shift neighbors and
// returns the new one in dst's memory.
func downscale(dst []uint64, offset int, n []uint64, shift int) (int, []uint64) {
	dst = dst[:0]
	if len(n) == 0 {
		return 0, dst
	}
	shift = min(shift, 31)
	first := offset >> shift
	for j, c := range n {
		p := (offset+j)>>shift - first
		for len(dst) <= p {
			dst = append(dst, 0)
		}
		dst[p] += c
	}
	return first, dst
}

// layouts interns explicit layouts by their bounds in seconds. Its zero value is ready to use.
type layouts map[string]*bounds

// maxLayouts bounds the table; a fleet has a handful.
const maxLayouts = 1024

// of returns the layout of bounds in a unit. One that newBounds refuses has no buckets.
func (l *layouts) of(sent []float64, unit float64) *bounds {
	var key []byte
	upper := make([]float64, len(sent))
	for i, u := range sent {
		upper[i] = u * unit
		key = binary.LittleEndian.AppendUint64(key, math.Float64bits(upper[i]))
	}
	b, ok := (*l)[string(key)]
	if ok {
		return b
	}
	if b, ok = newBounds(upper); !ok {
		b = new(bounds)
	}
	if *l == nil || len(*l) >= maxLayouts {
		*l = layouts{}
	}
	(*l)[string(key)] = b
	return b
}

// unit returns that of the durations at p, in seconds.
func (p *place) unit() float64 {
	if p.Milliseconds {
		return 1e-3
	}
	return 1
}

// convert sets inc to an increase at p. Those of counters are requests that took no time.
func (p *place) convert(from *rowstore.Increase, inc *increase) {
	*inc = increase{buckets: inc.buckets[:0], sum: max(from.Sum(), 0) * p.unit()}
	switch n := from.Count(); {
	case p.Kind == rowstore.KindExponential:
		exp, shift := min(from.Scale(), scale), 0
		if p.Milliseconds { // A 1,024th, so a bucket moves by 2.4 %.
			shift = 10 << scale >> (scale - exp)
		}
		inc.coarser = uint8(min(scale-exp, maxCoarser))
		for i, n := range from.Buckets {
			distributeExponential(int(i)>>(from.Scale()-exp)-shift, exp, n, inc)
		}
	case p.bounds != nil && len(p.bounds.upper) > 0:
		inc.coarser = p.bounds.coarser
		for i, n := range from.Buckets {
			p.bounds.spread[min(max(int(i), 0), len(p.bounds.upper))].distribute(n, inc)
		}
	case inc.sum > 0 && n > 0: // Only the mean is known.
		inc.count, inc.buckets = n, append(inc.buckets, bucket{indexOf(inc.sum / float64(n)), n})
	}
	if n := from.Count(); n > inc.count {
		inc.count, inc.zero = n, inc.zero+n-inc.count
	}
}
