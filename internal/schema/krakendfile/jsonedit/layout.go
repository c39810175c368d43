package jsonedit

import (
	"slices"
	"strings"
)

// style is how the author of a document writes.
type style struct {
	newline string // "\n" or "\r\n"
	unit    string // one level of indentation
	space   string // after colons and commas; empty in a compact document
	// spent counts the bytes of indentation that one change has added.
	spent int
	// work is how much of maxWork one change has used.
	work int64
}

// spend reports whether there is room for n more bytes of indentation. Without
// a bound, many small values in a deeply indented place would fill the memory.
func (s *style) spend(n int) bool {
	s.spent += n
	return s.spent <= maxBytes
}

// layout says how a new value is written at one place of a document.
type layout struct {
	*style
	indent    string // of the line on which the value begins
	multiline bool
}

// layoutOf takes the style of a document from its first lines.
func layoutOf(text string) layout {
	s := &style{newline: "\n", unit: "  ", space: " "}
	first, rest, multiline := strings.Cut(text, "\n")
	if strings.HasSuffix(first, "\r") {
		s.newline = "\r\n"
	}
	if indent, ok := indentAfter("\n" + rest[:skip(rest, 0, whitespace)]); ok && indent != "" {
		s.unit = indent
	}
	if _, after, ok := strings.Cut(text, `":`); ok && !strings.HasPrefix(after, " ") {
		s.space = ""
	}
	return layout{style: s, multiline: multiline}
}

// maxIndent bounds the indentation that new lines take from their neighbors.
const maxIndent = 256

// indentAfter returns the indentation of the last line that begins in gap.
func indentAfter(gap string) (indent string, ok bool) {
	gap = gap[max(0, len(gap)-maxIndent):]
	i := strings.LastIndexByte(gap, '\n')
	if i < 0 {
		return "", false
	}
	return gap[i+1 : skip(gap, i+1, " \t")], true
}

// opensLine reports whether text is a container whose first member is on a new line.
func opensLine(text string) bool {
	text = text[:min(len(text), maxIndent)]
	return isContainer(text) && strings.Contains(text[:skip(text, 1, whitespace)], "\n")
}

// format lays out a new value. A list of plain values stays on one line.
func (l layout) format(text string) string {
	if !isContainer(text) {
		return text
	}
	members := value{text, l}.open().members
	inner, lead, gap, tail := l, "", ","+l.space, ""
	plain := !isObject(text) && !slices.ContainsFunc(members, func(m member) bool { return isContainer(m.text) })
	if l.multiline && !plain && len(members) > 0 && l.spend((len(members)+1)*(len(l.indent)+len(l.unit))) {
		inner.indent += l.unit
		lead, tail = l.newline+inner.indent, l.newline+l.indent
		gap = "," + lead
	}
	parts := make([]string, len(members))
	for i, m := range members {
		parts[i] = inner.format(m.text)
		if m.head != "" {
			parts[i] = m.head[:stringEnd(m.head, 0)] + ":" + l.space + parts[i]
		}
	}
	return text[:1] + lead + strings.Join(parts, gap) + tail + text[len(text)-1:]
}
