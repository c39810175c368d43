package metrics

import "strings"

// pointArena allocates new points and their keys in bulk. After a gateway restarts,
// all its series are new, and single allocations would be much of the cost. A piece
// lives as long as any of its points, which usually expire together. The zero value
// is ready. It is not safe for concurrent use.
type pointArena struct {
	plain  []point
	shaped []shapedPoint
	keys   strings.Builder
}

// shapedPoint is a histogram or summary point, with its shape.
type shapedPoint struct {
	point
	its shape
}

const (
	// pointPiece is how many points a piece has room for.
	pointPiece = 16
	// keyPiece is the size of a piece of keys.
	keyPiece = 2 << 10
)

// next returns an empty point, the same one until taken is called.
func (r *pointArena) next(shaped bool) *point {
	if !shaped {
		if len(r.plain) == 0 {
			r.plain = make([]point, pointPiece)
		}
		r.plain[0] = point{}
		return &r.plain[0]
	}
	if len(r.shaped) == 0 {
		r.shaped = make([]shapedPoint, pointPiece)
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

// key returns a copy of key.
func (r *pointArena) key(key []byte) string {
	if r.keys.Cap()-r.keys.Len() < len(key) {
		r.keys.Reset()
		r.keys.Grow(max(keyPiece, len(key)))
	}
	begin := r.keys.Len()
	r.keys.Write(key)
	return r.keys.String()[begin:]
}
