package jsonedit

import (
	"encoding/json"
	"slices"
	"strings"
)

// value is valid JSON without space around it, and the layout of its place.
type value struct {
	text string
	layout
}

func isObject(text string) bool    { return text[0] == '{' }
func isContainer(text string) bool { return text[0] == '{' || text[0] == '[' }

// container is an object or an array, cut into pieces that add up to its text:
//
//	{ lead  head text  gap head text  gap head text  tail }
type container struct {
	value
	lead, tail string
	members    []member
	// gap goes before a member that has none of its own.
	gap string
}

type member struct {
	gap  string // the comma before it with its space; empty for the first and for new ones
	head string // the key and the colon as written; empty in an array
	key  string
	text string
}

// open cuts v, which must be a container, into its members.
func (v value) open() *container {
	c, text := &container{value: v}, v.text
	for end := 1; ; {
		start := skip(text, end, whitespace+",")
		if start == len(text)-1 {
			c.tail = text[end:start]
			v.work += int64(len(text) + memberWork*len(c.members))
			return c
		}
		var m member
		if len(c.members) == 0 {
			c.setLead(text[end:start])
		} else {
			m.gap, c.gap = text[end:start], text[end:start]
		}
		if isObject(text) {
			keyEnd := stringEnd(text, start)
			m.key, m.head = unquote(text[start:keyEnd]), text[start:skip(text, keyEnd, whitespace+":")]
			start += len(m.head)
		}
		end = valueEnd(text, start)
		m.text = text[start:end]
		c.members = append(c.members, m)
	}
}

// setLead sets the space before the first member, and a gap that goes with it.
func (c *container) setLead(lead string) {
	c.lead, c.gap = lead, ","+c.space
	if indent, ok := indentAfter(lead); ok {
		c.gap = "," + c.newline + indent
	}
}

// String puts the pieces together again.
func (c *container) String() string {
	opening, closing := c.text[:1], c.text[len(c.text)-1:]
	if len(c.members) == 0 {
		if len(c.text) == len(c.tail)+2 { // it was empty before
			return c.text
		}
		return opening + closing
	}
	var b strings.Builder
	b.Grow(len(c.text))
	b.WriteString(opening + c.lead)
	for i, m := range c.members {
		switch {
		case i == 0:
		case m.gap != "":
			b.WriteString(m.gap)
		case c.spend(len(c.gap)):
			b.WriteString(c.gap)
		default:
			b.WriteByte(',')
		}
		b.WriteString(m.head)
		b.WriteString(m.text)
	}
	b.WriteString(c.tail + closing)
	return b.String()
}

// inner is the layout of the container's members.
func (c *container) inner() layout {
	l := c.layout
	if indent, ok := indentAfter(c.gap); ok {
		l.indent, l.multiline = indent, true
	} else if indent, ok := indentAfter(c.lead); ok {
		l.indent, l.multiline = indent, true
	} else { // as in [{ with the keys on the next lines
		l.multiline = len(c.members) > 0 && opensLine(c.members[0].text)
	}
	return l
}

// child returns the value of member i.
func (c *container) child(i int) value { return value{c.members[i].text, c.inner()} }

// newMember lays out a member for this container. The caller inserts it.
func (c *container) newMember(key, text string) member {
	if c.gap == "" { // the first member decides on the layout
		c.tail = ""
		c.setLead("")
		if c.multiline && (isObject(c.text) || isContainer(text)) {
			c.tail = c.newline + c.indent
			c.setLead(c.tail + c.unit)
		}
	}
	l := c.inner()
	if isObject(c.text) {
		return member{head: quote(key) + ":" + c.space, key: key, text: l.format(text)}
	}
	if n := len(c.members); n > 0 && isContainer(c.members[n-1].text) && !opensLine(c.members[n-1].text) {
		l.multiline = false // the list has one element on each line
	}
	return member{text: l.format(text)}
}

// indexByKey maps the keys of an object to its members. Of a key that stands
// twice the last counts, as for every decoder.
func (c *container) indexByKey() map[string]int {
	index := make(map[string]int, len(c.members))
	for i, m := range c.members {
		index[m.key] = i
	}
	return index
}

// removeKeys removes the members of an object for whose keys gone reports true.
func (c *container) removeKeys(gone func(key string) bool) {
	c.members = slices.DeleteFunc(c.members, func(m member) bool { return gone(m.key) })
}

// skip returns the first offset from i on whose byte is not in set.
func skip(text string, i int, set string) int {
	return len(text) - len(strings.TrimLeft(text[i:], set))
}

// stringEnd returns the offset after the string that begins at i.
func stringEnd(text string, i int) int {
	for i++; text[i] != '"'; i++ {
		if text[i] == '\\' {
			i++
		}
	}
	return i + 1
}

// valueEnd returns the offset after the member of a container that begins at i.
func valueEnd(text string, i int) int {
	if text[i] == '"' {
		return stringEnd(text, i)
	}
	if !isContainer(text[i:]) {
		return i + strings.IndexAny(text[i:], whitespace+",]}")
	}
	for depth := 0; ; i++ {
		switch text[i] {
		case '"':
			i = stringEnd(text, i) - 1
		case '{', '[':
			depth++
		case '}', ']':
			if depth--; depth == 0 {
				return i + 1
			}
		}
	}
}

func unquote(text string) (s string) {
	if !strings.Contains(text, `\`) {
		return text[1 : len(text)-1]
	}
	_ = json.Unmarshal([]byte(text), &s) // the text is valid
	return s
}

func quote(s string) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(s) // a string always encodes
	return strings.TrimSuffix(b.String(), "\n")
}
