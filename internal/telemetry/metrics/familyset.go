package metrics

// familySet holds the metric families of one resource. Most senders have a few dozen
// and send them in a fixed order, so a list is enough. Larger sets get an index. The
// zero value is ready. It is not safe for concurrent use.
type familySet struct {
	list  []*family
	index map[familyKey]*family // of all in list; nil up to fewFamilies
}

// fewFamilies is the size up to which a linear search beats building an index.
const fewFamilies = 48

// get returns the family of key, or nil.
func (s *familySet) get(key familyKey) *family {
	if s.index != nil {
		return s.index[key]
	}
	for _, f := range s.list {
		if f.key == key {
			return f
		}
	}
	return nil
}

// add adds a family with a new key.
func (s *familySet) add(f *family) {
	s.list = append(s.list, f)
	switch {
	case s.index != nil:
		s.index[f.key] = f
	case len(s.list) > fewFamilies:
		s.index = make(map[familyKey]*family, 2*len(s.list))
		for _, f := range s.list {
			s.index[f.key] = f
		}
	}
}

// drop removes the families for which gone returns true.
func (s *familySet) drop(gone func(*family) bool) {
	kept := s.list[:0]
	for _, f := range s.list {
		if gone(f) {
			delete(s.index, f.key)
			continue
		}
		kept = append(kept, f)
	}
	clear(s.list[len(kept):])
	s.list = kept
}
