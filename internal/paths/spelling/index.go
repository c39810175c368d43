package spelling

import (
	"slices"
	"strings"
)

// Index finds the patterns that any backend could match with a path. The zero value is
// empty. Find is safe for concurrent use.
type Index[T any] struct {
	literals   map[string]*Index[T]
	parameters []edge[T]
	// exact are the values of the patterns that end here, and below those that end with a wildcard.
	exact, below []T
}

type edge[T any] struct {
	segment
	to *Index[T]
}

// Add registers v under p.
func (n *Index[T]) Add(p Pattern, v T) {
	for _, s := range p.segments {
		switch s.kind {
		case remainder:
			n.below = append(n.below, v)
			return
		case literal:
			if n.literals == nil {
				n.literals = map[string]*Index[T]{}
			}
			if n.literals[s.text] == nil {
				n.literals[s.text] = new(Index[T])
			}
			n = n.literals[s.text]
		case parameter:
			i := slices.IndexFunc(n.parameters, func(e edge[T]) bool { return e.segment == s })
			if i < 0 {
				i, n.parameters = len(n.parameters), append(n.parameters, edge[T]{s, new(Index[T])})
			}
			n = n.parameters[i].to
		}
	}
	n.exact = append(n.exact, v)
}

// Find returns a wanted value whose pattern matches some reading of an escaped path.
//
// It follows all readings at once. A slash that appears only after decoding separates segments
// for some backends. For others it is part of a parameter, or of what follows a semicolon.
func (n *Index[T]) Find(path string, wanted func(T) bool) (v T, found bool) {
	take := func(values []T) {
		if i := slices.IndexFunc(values, wanted); i >= 0 && !found {
			v, found = values[i], true
		}
	}
	take(n.below)
	// at has the nodes that the text so far can lead to, and open those of them whose last
	// segment can go on over a decoded slash.
	var room [3][8]*Index[T]
	at, next, open := append(room[0][:0], n), room[1][:0], room[2][:0]
	for raw := range strings.SplitSeq(path, "/") {
		text := fold(raw)
		split := strings.Contains(text, "/")
		open = open[:0]
		for part := range strings.SplitSeq(text, "/") {
			next = append(next[:0], open...)
			name, cut := nameOf(part), strings.ContainsAny(part, endOfName)
			reach := func(to *Index[T], goesOn bool) {
				if to != nil && !slices.Contains(next, to) {
					next = append(next, to)
					take(to.below)
				}
				if to != nil && goesOn && !slices.Contains(open, to) {
					open = append(open, to)
				}
			}
			for _, from := range at {
				if name == "" {
					reach(from, cut)
				}
				reach(from.literals[name], cut)
				if to := from.literals[withoutFormat(name)]; to != nil && withoutFormat(name) != name {
					take(to.exact)
				}
				for _, e := range from.parameters {
					begins := strings.HasPrefix(part, e.text) || strings.HasPrefix(name, e.text)
					if raw != "" && begins && (split || strings.Contains(part, e.suffix)) {
						reach(e.to, true)
					}
				}
			}
			at, next = next, at
			if found || len(at) == 0 {
				return v, found
			}
			if strings.ContainsAny(part, endOfName[1:]) { // the whole path may end here
				for _, end := range at {
					take(end.exact)
				}
			}
		}
	}
	for _, end := range at {
		take(end.exact)
	}
	return v, found
}
