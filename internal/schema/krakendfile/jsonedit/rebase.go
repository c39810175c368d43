package jsonedit

import (
	"fmt"
	"slices"
	"strings"
)

// ConflictError reports a value that two changes set differently.
type ConflictError struct {
	// Path has the keys that lead to the value, and the names of the elements among them.
	Path []string
}

func (e *ConflictError) Error() string {
	if len(e.Path) == 0 {
		return "both have changed the whole document"
	}
	return fmt.Sprintf("both have changed %.200q", strings.Join(e.Path, " > "))
}

// A Namer identifies an element of the array at path across documents. It returns "" if the element has no name.
type Namer func(path []string, element []byte) string

// Rebase makes the change from before to after in doc, and keeps all else in which doc differs from before.
// If doc has the change already, it is returned as it is.
//
// Objects are merged by key, and arrays by the names of their elements. An array without names counts as one
// value, unless it holds a single object. A value that both sides have changed gives a *ConflictError.
func Rebase(doc, before, after []byte, name Namer) ([]byte, error) {
	var roots [3]value
	for i, text := range [][]byte{doc, before, after} {
		var err error
		if roots[i], err = root(text); err != nil {
			return nil, err
		}
	}
	text, err := name.rebase(roots[0], roots[1].text, roots[2].text, nil)
	if err != nil {
		return nil, err
	}
	if err := roots[0].checkResult(text); err != nil {
		return nil, err
	}
	return withRoot(doc, text), nil
}

// absent stands for the text of a member that a container lacks.
const absent = ""

func isSame(a, b string) bool {
	if a == absent || b == absent || a == b {
		return a == b
	}
	return canonical(a) == canonical(b)
}

// rebase returns the new text of v, which is not absent. The result is absent if the change removes v.
func (name Namer) rebase(v value, before, after string, path []string) (string, error) {
	switch {
	case isSame(before, after), isSame(v.text, after):
		return v.text, nil
	case isSame(v.text, before) && after == absent:
		return absent, nil
	case isSame(v.text, before):
		return v.replace(after), nil
	case before == absent && isObject(after): // Both have added it.
		before = "{}"
	}
	isLikeV := func(text string) bool { return text != absent && text[0] == v.text[0] }
	if !isContainer(v.text) || !isLikeV(before) || !isLikeV(after) {
		return "", &ConflictError{path}
	}
	return name.rebaseMembers(v.open(), value{before, v.layout}.open(), value{after, v.layout}.open(), path)
}

func (name Namer) rebaseMembers(c, before, after *container, path []string) (string, error) {
	names, have := name.members(c, path)
	_, was := name.members(before, path)
	wantedNames, wanted := name.members(after, path)
	if have == nil || was == nil || wanted == nil {
		return "", &ConflictError{path}
	}
	removed := map[int]bool{}
	for i, n := range names {
		text, err := name.rebase(c.child(i), was[n], wanted[n], append(slices.Clip(path), n))
		if err != nil {
			return "", err
		}
		if text == absent {
			removed[i] = true
		} else {
			c.members[i].text = text
		}
	}
	for i, n := range wantedNames {
		switch {
		case have[n] != absent, isSame(was[n], wanted[n]):
		case was[n] != absent: // One has changed what the other has removed.
			return "", &ConflictError{append(slices.Clip(path), n)}
		default:
			c.members = append(c.members, c.newMember(after.members[i].key, wanted[n]))
		}
	}
	var kept []member
	for i, m := range c.members {
		if !removed[i] {
			kept = append(kept, m)
		}
	}
	c.members = kept
	return c.String(), nil
}

// members returns the names of the members of c in order, and their texts. Both are nil unless each member has a name of its own.
func (name Namer) members(c *container, path []string) (names []string, texts map[string]string) {
	texts = make(map[string]string, len(c.members))
	for _, m := range c.members {
		n := m.key
		if !isObject(c.text) {
			n = name(path, []byte(m.text))
			if n == "" && len(c.members) == 1 && isObject(m.text) {
				n = "0"
			}
			if n == "" {
				return nil, nil
			}
		}
		if texts[n] != absent {
			return nil, nil
		}
		names = append(names, n)
		texts[n] = m.text
	}
	return names, texts
}
