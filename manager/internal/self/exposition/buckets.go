package exposition

import (
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
)

// bounds are the upper bounds of the le buckets, in seconds. Each is also the end of a vmrange
// bucket, so the counts are exact.
var bounds = []float64{
	0.0001, 0.0002154, 0.0004642, 0.001, 0.002154, 0.004642, 0.01, 0.02154, 0.04642,
	0.1, 0.2154, 0.4642, 1, 2.154, 4.642, 10, 21.54, 46.42, 100, math.Inf(1),
}

// histogramSuffix replaces "_seconds" in the name of a histogram with le buckets. Under the old
// name, a sum over the buckets would count each observation in both forms.
const histogramSuffix = "_histogram_seconds"

// WriteHistograms writes a histogram with le buckets for each one in text that has vmrange
// buckets. It relies on the library's order: the buckets of a series, and then its sum.
func WriteHistograms(w io.Writer, text string) {
	var counts []uint64
	for line := range strings.Lines(text) {
		if counts == nil && !strings.Contains(line, "vmrange=") {
			continue
		}
		s, _ := parseSample(line)
		if _, end, isBucket := strings.Cut(s.label("vmrange"), "..."); isBucket {
			upper, _ := strconv.ParseFloat(end, 64)
			n, _ := strconv.ParseUint(s.value, 10, 64)
			if counts == nil {
				counts = make([]uint64, len(bounds))
			}
			first, _ := slices.BinarySearch(bounds, upper)
			for i := first; i < len(bounds); i++ {
				counts[i] += n
			}
			continue
		}
		if base, ok := strings.CutSuffix(s.name, "_seconds_sum"); ok && counts != nil {
			writeHistogram(w, base+histogramSuffix, s, counts)
		}
		counts = nil
	}
}

func writeHistogram(w io.Writer, name string, sum sample, counts []uint64) {
	var b strings.Builder
	for i, bound := range bounds {
		le := label{"le", strconv.FormatFloat(bound, 'f', -1, 64)}
		b.WriteString(sample{name + "_bucket", append(slices.Clip(sum.labels), le), strconv.FormatUint(counts[i], 10)}.String())
	}
	b.WriteString(sample{name + "_sum", sum.labels, sum.value}.String())
	b.WriteString(sample{name + "_count", sum.labels, strconv.FormatUint(counts[len(counts)-1], 10)}.String())
	_, _ = io.WriteString(w, b.String()) // like the library's writers, it reports no error
}
