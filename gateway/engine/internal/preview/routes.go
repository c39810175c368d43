package preview

import "strings"

// routes finds the endpoint of a request before the router does. It knows the endpoints of both
// configurations, which one router could not hold. Like the router, it prefers a literal segment
// to a parameter, and that to a wildcard.
type routes[T any] struct {
	literal  map[string]*routes[T]
	params   map[string]*routes[T] // by the text before the parameter
	wildcard *T
	value    *T
}

// add registers v under a name such as "GET /users/{id}", unless that route is taken.
func (n *routes[T]) add(name string, v *T) {
	method, path, _ := strings.Cut(name, " ")
	for segment := range strings.SplitSeq(method+path, "/") {
		if strings.HasPrefix(segment, "*") {
			if n.wildcard == nil {
				n.wildcard = v
			}
			return
		}
		children := &n.literal
		if prefix, _, isParam := strings.Cut(segment, "{"); isParam {
			children, segment = &n.params, prefix
		}
		if *children == nil {
			*children = map[string]*routes[T]{}
		}
		if (*children)[segment] == nil {
			(*children)[segment] = &routes[T]{}
		}
		n = (*children)[segment]
	}
	if n.value == nil {
		n.value = v
	}
}

// find returns the value for a request, or nil.
func (n *routes[T]) find(method, path string) *T { return n.literal[method].below(path) }

// below matches the rest of a path, which is empty or begins with a slash. n may be nil.
func (n *routes[T]) below(path string) *T {
	if n == nil {
		return nil
	}
	if path == "" {
		return n.value
	}
	segment, rest := path[1:], ""
	if i := strings.IndexByte(segment, '/'); i >= 0 {
		segment, rest = segment[:i], segment[i:]
	}
	if v := n.literal[segment].below(rest); v != nil {
		return v
	}
	for prefix, child := range n.params {
		if len(segment) > len(prefix) && strings.HasPrefix(segment, prefix) {
			if v := child.below(rest); v != nil {
				return v
			}
		}
	}
	return n.wildcard
}
