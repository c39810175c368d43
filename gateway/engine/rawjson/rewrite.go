package rawjson

import (
	"bytes"
	"cmp"
	"slices"
)

// maxDepth bounds the nesting that is rewritten. Sorting an object copies its
// text, so each byte may be copied once for each object around it.
const maxDepth = 64

// rewrite appends the value at i to d.out as encoding/json would write it after
// decoding it with UseNumber. It returns the index after the value.
func (d *decoder) rewrite(i, depth int) (end int) {
	switch kind := d.doc[i]; {
	case kind == '"':
		end, _ = d.rewriteString(i)
		return end
	case kind != '{' && kind != '[':
		end = endOfLiteral(d.doc, i)
		d.out = append(d.out, d.doc[i:end]...)
		return end
	case depth >= maxDepth:
		d.gaveUp = true
		return endOfValue(d.doc, i)
	case kind == '[':
		return d.rewriteArray(i, depth)
	default:
		return d.rewriteObject(i, depth)
	}
}

func (d *decoder) rewriteString(i int) (int, spelling) {
	end, spelled := endOfString(d.doc, i)
	if spelled == foreign {
		d.scratch = appendUnquoted(d.scratch[:0], d.doc[i:end])
		d.out = appendQuoted(d.out, d.scratch)
	} else {
		d.out = append(d.out, d.doc[i:end]...)
	}
	return end, spelled
}

func (d *decoder) rewriteArray(i, depth int) int {
	d.out = append(d.out, '[')
	for i = nextToken(d.doc, i+1); d.doc[i] != ']'; i = nextToken(d.doc, i) {
		i = d.rewrite(i, depth+1)
		d.out = append(d.out, ',')
	}
	d.out = appendClosing(d.out, ']')
	return i + 1
}

func (d *decoder) rewriteObject(i, depth int) int {
	d.out = append(d.out, '{')
	first, sorted := len(d.members), true
	for i = nextToken(d.doc, i+1); d.doc[i] != '}'; i = nextToken(d.doc, i) {
		from := len(d.out)
		end, spelled := d.rewriteString(i)
		name := unquoted(d.doc[i:end], spelled)
		d.out = append(d.out, ':')
		i = d.rewrite(nextToken(d.doc, end), depth+1)
		d.out = append(d.out, ',')
		if sorted && len(d.members) > first {
			sorted = bytes.Compare(d.members[len(d.members)-1].name, name) < 0
		}
		d.push(member{name, from, len(d.out)})
	}
	if !sorted {
		d.sort(d.members[first:])
	}
	d.out, d.members = appendClosing(d.out, '}'), d.members[:first]
	return i + 1
}

// sort reorders the members at the end of d.out by name. Of those with the same
// name it keeps the last, as a map does.
func (d *decoder) sort(members []member) {
	start := members[0].from
	d.scratch = append(d.scratch[:0], d.out[start:]...)
	d.out = d.out[:start]
	var last []byte
	for n, key := range d.order(members) {
		m := &members[key&indexMask]
		if n == 0 || !bytes.Equal(last, m.name) {
			d.out = append(d.out, d.scratch[m.from-start:m.to-start]...)
		}
		last = m.name
	}
}

// A sort key has the first three bytes of a member's name above its index.
const (
	indexBits = 40
	indexMask = 1<<indexBits - 1
)

// order returns the sort keys of members by name, and among equal names the last
// member first. Integers sort much faster than names, and few names begin alike.
func (d *decoder) order(members []member) []uint64 {
	d.keys = d.keys[:0]
	for i := range members {
		name, key := members[i].name, uint64(i)
		for j, c := range name[:min(len(name), 3)] {
			key |= uint64(c) << (56 - 8*j)
		}
		d.keys = append(d.keys, key)
	}
	slices.Sort(d.keys)
	for rest := d.keys; len(rest) > 1; {
		alike := 1
		for alike < len(rest) && rest[alike]>>indexBits == rest[0]>>indexBits {
			alike++
		}
		if alike > 1 {
			slices.SortFunc(rest[:alike], func(a, b uint64) int {
				return cmp.Or(bytes.Compare(members[a&indexMask].name, members[b&indexMask].name), cmp.Compare(b, a))
			})
		}
		rest = rest[alike:]
	}
	return d.keys
}

// appendClosing ends an array or object, in place of its last comma if it has one.
func appendClosing(dst []byte, closing byte) []byte {
	if last := len(dst) - 1; dst[last] == ',' {
		dst = dst[:last]
	}
	return append(dst, closing)
}
