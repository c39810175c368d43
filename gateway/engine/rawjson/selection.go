package rawjson

import (
	"strings"

	"github.com/luraproject/lura/v2/config"
)

// selection says what Lura's formatter needs of one object. It may select more
// than the formatter keeps, but never less.
type selection struct {
	// named are the members that a path of the configuration names.
	named map[string]*selection
	// others says that the remaining members are needed too.
	others bool
}

// selectionOf returns what the formatter of a backend needs of its documents.
func selectionOf(remote *config.Backend) *selection {
	root := new(selection)
	target := root
	if remote.Target != "" {
		target = root.add(remote.Target)
	}
	target.open()
	if len(remote.AllowList) == 0 { // with an allow list, Lura ignores deny
		for _, path := range remote.DenyList {
			target.add(path)
		}
		target.keepAll()
		return root
	}
	// Paths can overlap, as a and a.b do, so the tree must be whole first.
	var allowed []*selection
	for _, path := range remote.AllowList {
		allowed = append(allowed, target.add(path))
	}
	for _, s := range allowed {
		s.keepAll()
	}
	return root
}

// add opens the objects along a dotted path and returns its end.
func (s *selection) add(path string) *selection {
	for name := range strings.SplitSeq(path, ".") {
		s.open()
		if s.named[name] == nil {
			s.named[name] = new(selection)
		}
		s = s.named[name]
	}
	return s
}

// open has the object decoded into a map.
func (s *selection) open() {
	if s.named == nil {
		s.named = map[string]*selection{}
	}
}

func (s *selection) isOpen() bool { return s != nil && s.named != nil }

func (s *selection) keepAll() {
	s.others = true
	for _, member := range s.named {
		member.keepAll()
	}
}
