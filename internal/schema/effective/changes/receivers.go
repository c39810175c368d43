package changes

import (
	"strings"

	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

// parameter is the segment of an identity that stands for any value.
const parameter = "{}"

// A routeTree has endpoints by the segments of their identities.
type routeTree struct {
	below map[string]*routeTree
	// endpoint is the first one whose identity ends here, or nil.
	endpoint *effective.Endpoint
}

func newRouteTree(all []*effective.Endpoint) *routeTree {
	root := &routeTree{below: map[string]*routeTree{}}
	for _, e := range all {
		at := root
		for segment := range strings.SplitSeq(e.Identity, "/") {
			if at.below[segment] == nil {
				at.below[segment] = &routeTree{below: map[string]*routeTree{}}
			}
			at = at.below[segment]
		}
		if at.endpoint == nil {
			at.endpoint = e
		}
	}
	return root
}

// receiver returns the endpoint to which the router gives all requests of a removed one with some segments, or nil.
// The router prefers a literal to a parameter, from left to right. t may be nil.
func (t *routeTree) receiver(segments []string) *effective.Endpoint {
	if t == nil {
		return nil
	}
	if len(segments) == 0 {
		return t.endpoint
	}
	first, rest := segments[0], segments[1:]
	found := t.below[first].receiver(rest)
	fitsParameter := first != "" && first != "*" && first != parameter
	if found == nil && fitsParameter {
		return t.below[parameter].receiver(rest)
	}
	return found
}
