package histsum

import "github.com/prometheus/prometheus/model/histogram"

// compatible reports whether histograms of two different schemas can be added.
func compatible(a, b int32) bool {
	return histogram.IsExponentialSchema(a) && histogram.IsExponentialSchema(b)
}

// coarsen appends to into the buckets lo… in a schema that is lower by some steps, and returns
// the number of the first.
func coarsen(into []float64, lo int, buckets []float64, steps int32) (_ []float64, first int) {
	index := func(i int) int { return (i-1)>>steps + 1 }
	for i, n := range buckets {
		if i == 0 || index(lo+i) != index(lo+i-1) {
			into = append(into, 0)
		}
		into[len(into)-1] += n
	}
	return into, index(lo)
}

// match brings the rows from first to last, and a group of one step, to the coarsest of their schemas. It
// empties the other rows.
func (g *group) match(r *rows, first, last int) {
	schema := r.info[last].schema
	for _, info := range r.info[first:last] {
		schema = min(schema, info.schema)
	}
	if g.known && compatible(g.schema, schema) {
		if schema = min(schema, g.schema); schema < g.schema {
			g.n, _ = coarsen(nil, g.lo, g.n, g.schema-schema)
			g.c, g.lo = coarsen(nil, g.lo, g.c, g.schema-schema)
			g.schema, g.width = schema, len(g.n)
		}
	}
	old, begin := append(r.spare[:0], r.all...), 0
	r.spare, r.all, r.schema = old, r.all[:0], schema
	for i := range r.t {
		end, lo := r.off[i+1], 0
		if i >= first && i <= last {
			r.all, lo = coarsen(r.all, int(r.lo[i]), old[begin:end], r.info[i].schema-schema)
		}
		r.lo[i], r.off[i+1], begin = int32(lo), len(r.all), end
	}
}
