package jsonedit

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Operation is one step of a JSON Patch.
//
// Source: RFC 6902, section 4.
type Operation struct {
	// Op is add, remove, replace, move, copy or test.
	Op string
	// Path and From are JSON pointers. From is for move and copy.
	Path, From string
	// Value is JSON text, for add, replace and test.
	Value []byte
}

// OperationError says which operation of a patch failed.
type OperationError struct {
	// Index counts from 0.
	Index int
	Path  string
	Err   error
}

func (e *OperationError) Error() string { return fmt.Sprintf("operation %d: %v", e.Index+1, e.Err) }
func (e *OperationError) Unwrap() error { return e.Err }

// needs lists the members that each operation must have besides "op".
var needs = map[string][]string{
	"add": {"path", "value"}, "replace": {"path", "value"}, "test": {"path", "value"},
	"remove": {"path"}, "move": {"path", "from"}, "copy": {"path", "from"},
}

var errOp = errors.New(`"op" must be add, remove, replace, move, copy or test`)

// ParsePatch reads a JSON Patch.
func ParsePatch(patch []byte) ([]Operation, error) {
	v, err := root(patch)
	if err != nil {
		return nil, err
	}
	if v.text[0] != '[' {
		return nil, errors.New("a JSON Patch must be an array of operations")
	}
	c := v.open()
	if len(c.members) > maxOperations {
		return nil, fmt.Errorf("a patch may have at most %d operations", maxOperations)
	}
	ops := make([]Operation, len(c.members))
	for i := range ops {
		if ops[i], err = parseOperation(c.child(i)); err != nil {
			return nil, &OperationError{Index: i, Err: err}
		}
	}
	return ops, nil
}

func parseOperation(v value) (op Operation, err error) {
	if name, err := v.at("/op"); err == nil && name.text[0] == '"' {
		op.Op = unquote(name.text)
	}
	if needs[op.Op] == nil {
		return op, errOp
	}
	for _, key := range needs[op.Op] {
		switch m, err := v.at("/" + key); {
		case err != nil:
			return op, fmt.Errorf("%q is missing", key)
		case key == "value":
			op.Value = []byte(m.text)
		case m.text[0] != '"':
			return op, errPointer
		case key == "path":
			op.Path = unquote(m.text)
		default:
			op.From = unquote(m.text)
		}
	}
	return op, nil
}

// Apply applies all operations to doc, or returns an error. The failure of an
// operation is an *OperationError.
func Apply(doc []byte, ops ...Operation) ([]byte, error) {
	v, err := root(doc)
	if err != nil {
		return nil, err
	}
	for i, op := range ops {
		if v.text, err = v.apply(op); err == nil {
			err = v.checkResult(v.text)
		}
		if err != nil {
			return nil, &OperationError{Index: i, Path: op.Path, Err: err}
		}
	}
	return withRoot(doc, v.text), nil
}

func (v value) apply(op Operation) (string, error) {
	path, err := tokens(op.Path)
	if err != nil {
		return "", err
	}
	var operand value
	switch op.Op {
	case "remove":
		return v.remove(path)
	case "add", "replace", "test":
		operand, err = root(op.Value)
	case "move", "copy":
		operand, err = v.at(op.From)
	default:
		err = errOp
	}
	if err != nil {
		return "", err
	}
	switch op.Op {
	case "replace":
		return v.update(path, func(old value) (string, error) { return old.replace(operand.text), nil })
	case "test":
		found, err := v.at(op.Path)
		if err == nil && v.compared(found.text) != v.compared(operand.text) {
			err = ErrTestFailed
		}
		return v.text, err
	case "move":
		if op.From == op.Path {
			return v.text, nil
		}
		if strings.HasPrefix(op.Path, op.From+"/") {
			return "", errors.New("a value cannot be moved into itself")
		}
		if v.text, err = v.apply(Operation{Op: "remove", Path: op.From}); err != nil {
			return "", err
		}
	}
	return v.add(path, operand.text)
}

func (v value) add(path []string, text string) (string, error) {
	if len(path) == 0 {
		return v.replace(text), nil
	}
	token := path[len(path)-1]
	return v.update(path[:len(path)-1], func(parent value) (string, error) {
		if !isContainer(parent.text) {
			return "", ErrMissing
		}
		c := parent.open()
		switch i := c.find(token); {
		case i < 0:
			return "", ErrMissing
		case isObject(c.text) && i < len(c.members):
			c.members[i].text = c.child(i).replace(text)
		default:
			c.members = slices.Insert(c.members, i, c.newMember(token, text))
		}
		return c.String(), nil
	})
}

func (v value) remove(path []string) (string, error) {
	if len(path) == 0 {
		return "", errors.New("the whole document cannot be removed")
	}
	token := path[len(path)-1]
	return v.update(path[:len(path)-1], func(parent value) (string, error) {
		c, i, err := parent.member(token)
		if err != nil {
			return "", err
		}
		if isObject(c.text) {
			c.removeKeys(func(key string) bool { return key == token })
		} else {
			c.members = slices.Delete(c.members, i, i+1)
		}
		return c.String(), nil
	})
}
