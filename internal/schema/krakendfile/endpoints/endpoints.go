// Package endpoints finds, describes and changes single endpoints in the JSON
// text of a configuration. A change touches the lines of its endpoint only.
// Whether the result can run is for validation to say.
package endpoints

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle/internal/schema/krakendfile/jsonedit"
)

// The errors that callers branch on.
var (
	ErrNotFound  = errors.New("there is no such endpoint")
	ErrExists    = errors.New("another endpoint has this method and path")
	ErrNotObject = errors.New("an endpoint must be a JSON object")
)

// Name identifies an endpoint within a configuration.
type Name struct{ Method, Path string }

// NewName reads a method and a path as the gateway does: the method is GET unless
// given, and the path's first slash may be left out.
func NewName(method, path string) Name {
	return Name{strings.ToUpper(cmp.Or(method, "GET")), "/" + strings.TrimPrefix(path, "/")}
}

// String returns the form "GET /users/{id}".
func (n Name) String() string { return n.Method + " " + n.Path }

// naming are the keys that give an endpoint its name.
type naming struct {
	Path   string `json:"endpoint,omitempty"`
	Method string `json:"method,omitempty"`
}

// Document is a configuration whose endpoints were found. It never changes.
type Document struct {
	text  []byte
	list  string // the JSON pointer of the endpoints
	names []Name
}

// Parse finds the endpoints of a configuration.
func Parse(text []byte) (*Document, error) {
	var top map[string]json.RawMessage
	if err := json.Unmarshal(text, &top); err != nil {
		return nil, errors.New("the configuration is not a JSON object")
	}
	key := keyIn(top, "endpoints")
	d := &Document{text: text, list: "/" + key}
	var list []naming
	if raw := top[key]; raw != nil && json.Unmarshal(raw, &list) != nil {
		return nil, errors.New(`"endpoints" is not a list of objects with a path and a method`)
	}
	for _, e := range list {
		d.names = append(d.names, NewName(e.Method, e.Path))
	}
	return d, nil
}

// keyIn returns the spelling that a key has in an object. The gateway takes keys
// in any case.
func keyIn[V any](object map[string]V, key string) string {
	if _, ok := object[key]; !ok {
		for k := range object {
			if strings.EqualFold(k, key) {
				return k
			}
		}
	}
	return key
}

func (d *Document) pointer(n Name) (string, error) {
	i := slices.Index(d.names, n)
	if i < 0 {
		return "", ErrNotFound
	}
	return d.list + "/" + strconv.Itoa(i), nil
}

// Get returns an endpoint as it is written.
func (d *Document) Get(n Name) ([]byte, error) {
	at, err := d.pointer(n)
	if err != nil {
		return nil, err
	}
	return jsonedit.Get(d.text, at)
}

// Remove returns the configuration without an endpoint.
func (d *Document) Remove(n Name) ([]byte, error) {
	at, err := d.pointer(n)
	if err != nil {
		return nil, err
	}
	return jsonedit.Apply(d.text, jsonedit.Operation{Op: "remove", Path: at})
}

// Put returns the configuration with endpoint in the place of n, or at the end if
// there is no n. A path or a method that the endpoint leaves out is that of n.
// One that differs renames the endpoint, which must exist then.
func (d *Document) Put(n Name, endpoint []byte) ([]byte, error) {
	endpoint, renamed, err := complete(n, endpoint)
	if err != nil {
		return nil, err
	}
	at, err := d.pointer(n)
	op := jsonedit.Operation{Op: "replace", Path: at, Value: endpoint}
	switch {
	case renamed != n && slices.Contains(d.names, renamed):
		return nil, ErrExists
	case err == nil:
	case renamed != n:
		return nil, err
	case len(d.names) == 0:
		op = jsonedit.Operation{Op: "add", Path: d.list, Value: slices.Concat([]byte("["), endpoint, []byte("]"))}
	default:
		op.Op, op.Path = "add", d.list+"/-"
	}
	return jsonedit.Apply(d.text, op)
}

// complete puts the path and the method of n before the keys of an endpoint that
// lacks them, and returns the name that the endpoint has then.
func complete(n Name, endpoint []byte) ([]byte, Name, error) {
	var has *naming
	var mistyped *json.UnmarshalTypeError // of a key: validation tells its place
	if err := json.Unmarshal(endpoint, &has); has == nil || err != nil && (!errors.As(err, &mistyped) || mistyped.Field == "") {
		return nil, n, ErrNotObject
	}
	var lacks naming
	if has.Path == "" {
		lacks.Path = n.Path
	}
	if has.Method == "" && n.Method != "GET" {
		lacks.Method = n.Method
	}
	n = NewName(cmp.Or(has.Method, n.Method), cmp.Or(has.Path, n.Path))
	first, _ := json.Marshal(lacks) // strings always encode
	endpoint, err := jsonedit.Merge(endpoint, first)
	if err == nil { // a replacement keeps the order of the keys that were there
		endpoint, err = jsonedit.Apply(first, jsonedit.Operation{Op: "replace", Value: endpoint})
	}
	return endpoint, n, err
}

// Rebase makes the change from before to after in a configuration, as [jsonedit.Rebase] does. It knows
// an endpoint by its name, wherever it stands.
func Rebase(config, before, after []byte) ([]byte, error) {
	return jsonedit.Rebase(config, before, after, func(path []string, element []byte) string {
		var e naming
		isEndpoint := len(path) == 1 && strings.EqualFold(path[0], "endpoints")
		if !isEndpoint || json.Unmarshal(element, &e) != nil {
			return ""
		}
		return NewName(e.Method, e.Path).String()
	})
}
