package budget

const (
	// levelBytes is what a level of nesting adds to a path, apart from its name.
	levelBytes = 16
	// usualPath is the length of a path that the cost of a value covers.
	usualPath = 256
)

// paths follows the nesting of a JSON document. A schema error holds the whole path of
// its value, and YAML indents by it, so a deep or long path counts for each value below it.
type paths struct {
	open              []int64 // the length of the path of each unfinished object or array
	name              int64   // the length of the last string
	inString, escaped bool
}

// excess reads on, and returns by how much the paths of the values exceed usualPath in all.
func (p *paths) excess(part []byte) (sum int64) {
	for _, b := range part {
		switch {
		case p.inString:
			p.name++
			p.inString, p.escaped = p.escaped || b != '"', !p.escaped && b == '\\'
		case b == '"':
			p.inString, p.name = true, 0
		case b == '{', b == '[':
			p.open = append(p.open, p.current()+levelBytes+p.name)
			fallthrough
		case b == ',':
			p.name = 0
			sum += max(0, p.current()-usualPath)
		case b == '}', b == ']':
			p.open = p.open[:max(0, len(p.open)-1)]
		}
	}
	return sum
}

func (p *paths) current() int64 {
	if len(p.open) == 0 {
		return 0
	}
	return p.open[len(p.open)-1]
}
