package metrics

import "slices"

// pointArena allocates the points of one resource in bulk. After a gateway restarts,
// all its series are new, and single allocations would be much of the cost. A piece
// lives as long as any of its points, so resources do not share one. The zero value
// is ready. It is not safe for concurrent use.
type pointArena struct {
	plain  []point
	shaped []shapedPoint
}

// shapedPoint is a histogram or summary point, with its shape.
type shapedPoint struct {
	point
	its shape
}

// newPiece returns room for some points, and as many more as fit into that allocation. Little
// of it stays unused, compared with the points that the resource has.
func newPiece[T any](has int) []T {
	piece := slices.Grow([]T(nil), min(1+has/8, 16))
	return piece[:cap(piece)]
}

// next returns an empty point, the same one until taken is called. has is the number of the
// resource's points.
func (r *pointArena) next(shaped bool, has int) *point {
	if !shaped {
		if len(r.plain) == 0 {
			r.plain = newPiece[point](has)
		}
		r.plain[0] = point{}
		return &r.plain[0]
	}
	if len(r.shaped) == 0 {
		r.shaped = newPiece[shapedPoint](has)
	}
	r.shaped[0] = shapedPoint{}
	p := &r.shaped[0]
	p.point.shape = &p.its
	return &p.point
}

// taken marks the point from next as used.
func (r *pointArena) taken(p *point) {
	if p.shape == nil {
		r.plain = r.plain[1:]
	} else {
		r.shaped = r.shaped[1:]
	}
}
