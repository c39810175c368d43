package jsonedit

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
)

var (
	pointerSyntax  = regexp.MustCompile(`^(/([^~/]|~[01])*)*$`)
	pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")
	errPointer     = errors.New("a path must be a JSON pointer such as /endpoints/0/timeout, with ~1 for a / and ~0 for a ~ in a key")
)

// tokens splits a JSON pointer into keys and indexes.
//
// Source: RFC 6901.
func tokens(pointer string) ([]string, error) {
	if strings.Count(pointer, "/") > maxDepth {
		return nil, ErrMissing
	}
	if !pointerSyntax.MatchString(pointer) {
		return nil, errPointer
	}
	path := strings.Split(pointer, "/")[1:]
	for i := range path {
		path[i] = pointerEscapes.Replace(path[i])
	}
	return path, nil
}

// find returns the index of the member that a token names. If there is none but
// one can be added, as for a new key or "-", it is len(c.members). Else it is -1.
func (c *container) find(token string) int {
	if isObject(c.text) {
		for i := len(c.members) - 1; i >= 0; i-- {
			if c.members[i].key == token {
				return i
			}
		}
		return len(c.members)
	}
	if token == "-" {
		return len(c.members)
	}
	if i, err := strconv.Atoi(token); err == nil && i >= 0 && i <= len(c.members) && strconv.Itoa(i) == token {
		return i
	}
	return -1
}

// member opens v and finds a member that must exist.
func (v value) member(token string) (*container, int, error) {
	if isContainer(v.text) {
		c := v.open()
		if i := c.find(token); i >= 0 && i < len(c.members) {
			return c, i, nil
		}
	}
	return nil, 0, ErrMissing
}

// at returns the value at a pointer.
func (v value) at(pointer string) (value, error) {
	path, err := tokens(pointer)
	if err != nil {
		return v, err
	}
	for _, token := range path {
		c, i, err := v.member(token)
		if err != nil {
			return v, err
		}
		v = c.child(i)
	}
	return v, nil
}

// update returns the text of v with the value at path changed.
func (v value) update(path []string, change func(value) (string, error)) (string, error) {
	if len(path) == 0 {
		return change(v)
	}
	c, i, err := v.member(path[0])
	if err == nil {
		c.members[i].text, err = c.child(i).update(path[1:], change)
	}
	if err != nil {
		return "", err
	}
	return c.String(), nil
}
