// Package describe generates the OpenAPI description of the operator API, and from it the page's
// TypeScript types. Its sources are the manager's route table, the list in operations.go, and
// the types of package api with their doc comments. It reads Go source files, so only tests
// use it.
package describe

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// Route is a line of the manager's route table.
type Route struct {
	Pattern string // as for http.ServeMux, with a method
	Role    string // empty if the route is open to all
	Right   string // allows the call without the role
}

// Description is the description of the operator API.
type Description struct {
	routes  []Route
	schemas *schemas
	paths   map[string]map[string]any
}

// New describes routes. root is the folder of the module's source. The error lists everything
// that lacks a description.
func New(root string, routes []Route) (*Description, error) {
	source, err := readSource(root)
	if err != nil {
		return nil, err
	}
	d := &Description{routes: routes, schemas: &schemas{source: source, named: map[string]*schema{}}, paths: map[string]map[string]any{}}
	var errs []error
	unused, ids := maps.Clone(operations), map[string]bool{}
	for _, rt := range routes {
		op := operations[rt.Pattern]
		delete(unused, rt.Pattern)
		if op.id == "" || op.tag == "" || op.summary == "" || op.command == "" || op.responses == nil {
			errs = append(errs, fmt.Errorf("%s is not described: in internal/schema/openapi/describe/operations.go, give it an id, a tag, a summary, "+
				"a command, its parameters, body and responses; then run make reference", rt.Pattern))
			continue
		}
		if ids[op.id] {
			errs = append(errs, fmt.Errorf("%s: another operation also has the id %s", rt.Pattern, op.id))
		}
		ids[op.id] = true
		errs = append(errs, d.add(rt, op))
	}
	for pattern := range unused {
		errs = append(errs, fmt.Errorf("operations.go describes %s, which is not in the route table", pattern))
	}
	d.schemas.of(api.Problem{})
	return d, errors.Join(append(errs, d.schemas.errs...)...)
}

const overview = `The API of a Binnacle manager for people and tools.

Times are in RFC 3339, and durations in JSON are in seconds. Errors are problem documents (RFC 9457).
Later versions may add fields to responses and values to enumerations, so clients should accept unknown ones.

The roles are viewer, operator and admin, and each includes the one before. An operator of one group may use
the operator's calls on that group. Callers from loopback without a token are viewers, unless the manager's
--anonymous-role says otherwise.`

// JSON returns the description in OpenAPI 3.1.
func (d *Description) JSON() ([]byte, error) {
	responses := map[string]any{}
	for status, text := range problems {
		responses[problemName(status)] = map[string]any{"description": text, "content": d.content(content{api.ProblemType: api.Problem{}})}
	}
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	err := e.Encode(object[any]{
		{"openapi", "3.1.0"},
		{"info", object[any]{
			{"title", "Binnacle operator API"}, {"version", binnacle.Version}, {"description", overview},
			{"license", map[string]string{"name": "Apache License 2.0", "identifier": "Apache-2.0"}},
		}},
		{"servers", []any{map[string]string{"url": "/"}}},
		{"tags", tags},
		{"paths", d.paths},
		{"components", map[string]any{"schemas": d.schemas.named, "responses": responses, "securitySchemes": map[string]any{
			"token":   map[string]string{"type": "http", "scheme": "bearer", "description": "An API token, such as the one in admin.token."},
			"session": map[string]string{"type": "apiKey", "in": "cookie", "name": "binnacle_session", "description": "The session of a browser that has logged in."},
		}}},
	})
	return b.Bytes(), err
}

var wildcard = regexp.MustCompile(`(\w+/)?\{(\w+)\}`)

func (d *Description) add(rt Route, op operation) error {
	method, path, _ := strings.Cut(rt.Pattern, " ")
	if path = strings.Replace(path, "...}", "}", 1); strings.HasSuffix(path, "/") {
		path += "{path}"
	}
	var params []param
	for _, m := range wildcard.FindAllStringSubmatch(path, -1) {
		p, ok := pathParams[m[0]]
		if !ok {
			return fmt.Errorf("%s: describe %s in pathParams of internal/schema/openapi/describe/parameters.go", rt.Pattern, m[0])
		}
		p.Name, p.In, p.Required = m[2], "path", true
		params = append(params, p)
	}
	out := object[any]{{"operationId", op.id}, {"tags", []string{op.tag}}, {"summary", op.summary}}
	details, security := "Open to all.", []map[string][]string{}
	if rt.Role != "" {
		details, security = "Needs the role "+rt.Role+".", []map[string][]string{{"token": {rt.Role}}, {"session": {rt.Role}}}
		if rt.Right != "" {
			details = fmt.Sprintf("Needs the role %s or the right `%s`.", rt.Role, rt.Right)
			security = append(security, map[string][]string{"token": {rt.Right}})
		}
	}
	out = append(out, member[any]{"description", strings.TrimSpace(op.details + "\n\n" + details)}, member[any]{"security", security})
	if all := append(params, op.params...); all != nil {
		out = append(out, member[any]{"parameters", all})
	}
	if op.body != nil {
		out = append(out, member[any]{"requestBody", map[string]any{"required": true, "content": d.content(op.body)}})
	}
	responses := map[string]any{"default": problemRef(0)}
	for _, status := range errorsOf(rt, op, params != nil) {
		responses[strconv.Itoa(status)] = problemRef(status)
	}
	for _, r := range op.responses {
		responses[strconv.Itoa(r.status)] = d.response(r)
	}
	if d.paths[path] == nil {
		d.paths[path] = map[string]any{}
	}
	d.paths[path][strings.ToLower(method)] = append(out, member[any]{"responses", responses})
	return nil
}

// errorsOf returns the statuses of an operation's errors: those that it lists, and those that
// follow from its route.
func errorsOf(rt Route, op operation, hasPathParams bool) []int {
	statuses, reads := slices.Clone(op.errors), strings.HasPrefix(rt.Pattern, "GET ")
	for status, applies := range map[int]bool{
		http.StatusBadRequest:            hasPathParams || op.params != nil || op.body != nil,
		http.StatusUnauthorized:          rt.Role != "",
		http.StatusForbidden:             rt.Role != "" || !reads,
		http.StatusNotFound:              hasPathParams,
		http.StatusConflict:              rt.Role != "" && !reads,
		http.StatusUnprocessableEntity:   rt.Role != "" && !reads,
		http.StatusRequestEntityTooLarge: op.body != nil,
	} {
		if applies {
			statuses = append(statuses, status)
		}
	}
	return statuses
}

// problems describes the errors by status. 0 stands for all others.
var problems = map[int]string{
	0:   "Another error. After 429 or 503, retry when the header Retry-After says so.",
	400: "A parameter or the body is malformed.",
	401: "The token is missing, unknown, revoked or expired.",
	403: "The caller lacks the role or the right, or the request came from a page of another site.",
	404: "The resource does not exist.",
	409: "The request conflicts with the current state.",
	412: "The resource does not match If-Match or If-None-Match. Read it again and repeat the change.",
	413: "The body is too large.",
	422: "The content is invalid. For a configuration, `faults` lists every reason.",
	428: "The header If-Match is missing.",
	502: "The node that was asked has failed.",
	504: "The node that was asked has not responded in time.",
}

func problemName(status int) string {
	if status == 0 {
		return "Error"
	}
	return strings.ReplaceAll(http.StatusText(status), " ", "")
}

func problemRef(status int) any {
	return map[string]string{"$ref": "#/components/responses/" + problemName(status)}
}

func (d *Description) response(r response) any {
	out := map[string]any{"description": r.text}
	if r.content != nil {
		out["content"] = d.content(r.content)
	}
	if r.etag {
		out["headers"] = map[string]any{"ETag": map[string]any{"description": "Send it as If-Match with an edit.", "schema": text}}
	}
	return out
}

func (d *Description) content(c content) any {
	out := map[string]any{}
	for mediaType, v := range c {
		out[mediaType] = map[string]any{"schema": d.schemas.of(v)}
	}
	return out
}

// object is a JSON object that keeps the order of its members.
type object[T any] []member[T]

type member[T any] struct {
	key   string
	value T
}

// MarshalJSON implements json.Marshaler.
func (o object[T]) MarshalJSON() ([]byte, error) {
	b := bytes.NewBufferString("{")
	e := json.NewEncoder(b)
	e.SetEscapeHTML(false)
	for i, m := range o {
		if i > 0 {
			b.WriteByte(',')
		}
		fmt.Fprintf(b, "%q:", m.key)
		if err := e.Encode(m.value); err != nil {
			return nil, err
		}
	}
	return append(b.Bytes(), '}'), nil
}
