package rawjson

import (
	"bytes"
	"cmp"
	"slices"
)

// maxDepth bounds the nesting that is rewritten. Sorting an object copies its
// text, so each byte may be copied once for each object around it.
const maxDepth = 64

// rewrite reads the next value and appends it to d.out as encoding/json would
// write it after decoding it with UseNumber.
func (d *decoder) rewrite() error {
	kind := d.tokens.PeekKind()
	if kind != '{' && kind != '[' {
		return d.rewriteScalar()
	}
	if d.tokens.StackDepth() >= maxDepth {
		return errUnusual
	}
	if _, err := d.tokens.ReadToken(); err != nil {
		return err
	}
	d.out = append(d.out, byte(kind))
	contents, closing := d.rewriteElements, byte(']')
	if kind == '{' {
		contents, closing = d.rewriteMembers, '}'
	}
	if err := contents(); err != nil {
		return err
	}
	d.out = appendClosing(d.out, closing)
	_, err := d.tokens.ReadToken()
	return err
}

func (d *decoder) rewriteScalar() error {
	value, err := d.tokens.ReadValue()
	if err != nil {
		return err
	}
	if value[0] != '"' || isFinal(value) {
		d.out = append(d.out, value...)
		return nil
	}
	d.scratch = appendUnquoted(d.scratch[:0], value)
	d.out = appendQuoted(d.out, d.scratch)
	return nil
}

// rewriteElements writes the elements of an array, each followed by a comma.
func (d *decoder) rewriteElements() error {
	for d.tokens.PeekKind() != ']' {
		if err := d.rewrite(); err != nil {
			return err
		}
		d.out = append(d.out, ',')
	}
	return nil
}

// rewriteMembers writes the members of an object in the order of their names,
// each followed by a comma.
func (d *decoder) rewriteMembers() error {
	names, first, sorted := len(d.names), len(d.members), true
	for d.tokens.PeekKind() != '}' {
		quoted, err := d.tokens.ReadValue()
		if err != nil {
			return err
		}
		verbatim := isVerbatim(quoted)
		name, from := d.pushName(quoted, verbatim), len(d.out)
		if verbatim {
			d.out = append(d.out, quoted...)
		} else {
			d.out = appendQuoted(d.out, d.name(name))
		}
		d.out = append(d.out, ':')
		if err := d.rewrite(); err != nil {
			return err
		}
		d.out = append(d.out, ',')
		m := member{name, span{from, len(d.out)}}
		if sorted && len(d.members) > first {
			sorted = d.compare(d.members[len(d.members)-1], m) < 0
		}
		d.members = append(d.members, m)
	}
	if !sorted {
		d.sort(d.members[first:])
	}
	d.names, d.members = d.names[:names], d.members[:first]
	return nil
}

func (d *decoder) compare(a, b member) int { return bytes.Compare(d.name(a.name), d.name(b.name)) }

// sort reorders the members at the end of d.out by name. Of those with the same
// name it keeps the last, as a map does.
func (d *decoder) sort(members []member) {
	start := members[0].text.from
	d.scratch = append(d.scratch[:0], d.out[start:]...)
	d.out = d.out[:start]
	var last []byte
	for n, key := range d.order(members) {
		m := members[key&indexMask]
		name := d.name(m.name)
		if n == 0 || !bytes.Equal(last, name) {
			d.out = append(d.out, d.scratch[m.text.from-start:m.text.to-start]...)
		}
		last = name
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
	for i, m := range members {
		name, key := d.name(m.name), uint64(i)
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
				return cmp.Or(d.compare(members[a&indexMask], members[b&indexMask]), cmp.Compare(b, a))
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
