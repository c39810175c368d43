// Package describe generates the OpenAPI description of the operator API, and from it the page's
// TypeScript types. Its sources are the routes that the manager's features declare, and
// the types of package api with their doc comments. It reads Go source files, so only tests
// use it.
package describe

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
)

// tag is a section of the reference.
type tag struct {
	Name        string `json:"name"`
	Description string `json:"description"`
}

var tags = []tag{
	{"cluster", "The cluster"}, {"nodes", "Nodes"}, {"traffic", "Traffic"}, {"revisions", "Revisions and previews"}, {"edits", "Edits"},
	{"rollouts", "Rollouts"}, {"credentials", "Revoked JWTs and API keys"}, {"events", "Events, alerts and the audit log"},
	{"access", "Tokens and logins"}, {"managers", "Managers"}, {"license", "The license"}, {"integrations", "Integrations"},
}

// Description is the description of the operator API.
type Description struct {
	routes  []spec.Operation
	schemas *schemas
	paths   map[string]map[string]any
}

// New describes routes. root is the folder of the module's source. The error lists everything
// that lacks a description.
func New(root string, routes []spec.Operation) (*Description, error) {
	source, err := readSource(root)
	if err != nil {
		return nil, err
	}
	d := &Description{routes: routes, schemas: &schemas{source: source, named: map[string]*schema{}}, paths: map[string]map[string]any{}}
	var errs []error
	ids := map[string]bool{}
	for _, op := range routes {
		if op.ID == "" || op.Summary == "" || op.Command == "" || op.Responses == nil {
			errs = append(errs, fmt.Errorf("%s is not described: give it an ID, a summary, a command and responses; then run make reference", op.Pattern))
			continue
		}
		if !slices.ContainsFunc(tags, func(t tag) bool { return t.Name == op.Tag }) {
			errs = append(errs, fmt.Errorf("%s has the tag %q: want one of %v", op.Pattern, op.Tag, tags))
		}
		for _, status := range op.Errors {
			if problems[status] == "" {
				errs = append(errs, fmt.Errorf("%s has the error %d, which is not described: leave it to the default response", op.Pattern, status))
			}
		}
		if ids[op.ID] {
			errs = append(errs, fmt.Errorf("%s: another operation also has the id %s", op.Pattern, op.ID))
		}
		ids[op.ID] = true
		errs = append(errs, d.add(op))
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
		responses[problemName(status)] = map[string]any{"description": text, "content": d.content(spec.Content{api.ProblemType: api.Problem{}})}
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

var wildcard = regexp.MustCompile(`\{\w+\}`)

func (d *Description) add(op spec.Operation) error {
	method, path, _ := strings.Cut(op.Pattern, " ")
	if path = strings.Replace(path, "...}", "}", 1); strings.HasSuffix(path, "/") {
		path += "{path}"
	}
	var params, others []spec.Param // the wildcards come first
	var described []string
	for _, p := range op.Params {
		if p.In == "path" {
			params, described = append(params, p), append(described, "{"+p.Name+"}")
		} else {
			others = append(others, p)
		}
	}
	if want := wildcard.FindAllString(path, -1); !slices.Equal(described, want) {
		return fmt.Errorf("%s: its Target and Params describe the wildcards %v; want %v", op.Pattern, described, want)
	}
	out := object[any]{{"operationId", op.ID}, {"tags", []string{op.Tag}}, {"summary", op.Summary}}
	details, security := "Open to all.", []map[string][]string{}
	if op.Role != "" {
		details, security = "Needs the role "+op.Role+".", []map[string][]string{{"token": {op.Role}}, {"session": {op.Role}}}
		if op.Right != "" {
			details = fmt.Sprintf("Needs the role %s or the right `%s`.", op.Role, op.Right)
			security = append(security, map[string][]string{"token": {op.Right}})
		}
	}
	out = append(out, member[any]{"description", strings.TrimSpace(op.Details + "\n\n" + details)}, member[any]{"security", security})
	if all := append(params, others...); all != nil {
		out = append(out, member[any]{"parameters", all})
	}
	if op.Body != nil {
		out = append(out, member[any]{"requestBody", map[string]any{"required": true, "content": d.content(op.Body)}})
	}
	responses := map[string]any{"default": problemRef(0)}
	for _, status := range errorsOf(op, params != nil) {
		responses[strconv.Itoa(status)] = problemRef(status)
	}
	for _, r := range op.Responses {
		responses[strconv.Itoa(r.Status)] = d.response(r)
	}
	if d.paths[path] == nil {
		d.paths[path] = map[string]any{}
	}
	d.paths[path][strings.ToLower(method)] = append(out, member[any]{"responses", responses})
	return nil
}

// errorsOf returns the statuses of an operation's errors: those that it lists, and those that
// follow from its route.
func errorsOf(op spec.Operation, hasPathParams bool) []int {
	statuses, reads := slices.Clone(op.Errors), strings.HasPrefix(op.Pattern, "GET ")
	for status, applies := range map[int]bool{
		http.StatusBadRequest:            op.Params != nil || op.Body != nil,
		http.StatusUnauthorized:          op.Role != "",
		http.StatusForbidden:             op.Role != "" || !reads,
		http.StatusNotFound:              hasPathParams,
		http.StatusConflict:              op.Role != "" && !reads,
		http.StatusUnprocessableEntity:   op.Role != "" && !reads,
		http.StatusRequestEntityTooLarge: op.Body != nil,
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

func (d *Description) response(r spec.Response) any {
	out := map[string]any{"description": r.Text}
	if r.Content != nil {
		out["content"] = d.content(r.Content)
	}
	if r.ETag {
		out["headers"] = map[string]any{"ETag": map[string]any{"description": "Send it as If-Match with an edit.", "schema": spec.Text}}
	}
	return out
}

func (d *Description) content(c spec.Content) any {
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
