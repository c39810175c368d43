package try

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/examples"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/httpbackend"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/preview"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
	"github.com/binnacle-project/binnacle/internal/paths/urlpattern"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// maxFields bounds the fields that a saved example expects to be present, and those to be absent.
const maxFields = 20

// saver turns a request into that of an example, with references in the place of credentials.
type saver struct {
	secretNames []string
	masker      redact.Masker
	variables   []string
}

// exampleOf returns an example that expects the result r. It expects only what is likely to stay:
// the status, the names of fields, and the path and the forwarded headers of each call.
func (x *exchange) exampleOf(written api.TryRequest, r api.TryResult) (text string, variables []string) {
	hidden := x.Env.Hidden
	s := &saver{secretNames: slices.Concat(hidden.SecretHeaders, hidden.SecretParams), masker: redact.New(redact.Secrets{Keys: hidden.Secrets.Keys, IsKey: hidden.Secrets.IsKey})}
	e := examples.Example{Request: examples.Request{Path: s.path(written.Path), Message: s.message(written.Headers, written.Body)}}
	if !strings.EqualFold(x.method, x.endpoint.Method) {
		e.Request.Method = x.method
	}
	for _, remote := range x.endpoint.Backend {
		var b examples.Backend
		if i := slices.IndexFunc(x.calls, func(c *call) bool { return c.remote == remote }); i >= 0 {
			b = x.backendOf(s, x.calls[i], r.Calls[i])
		}
		e.Backend = append(e.Backend, b)
	}
	if len(x.calls) == 0 {
		e.Backend = nil
	}
	if r.Response != nil {
		e.Expect.Status = examples.Status(r.Response.Status)
		_, data := preview.Content(r.Response.Headers, []byte(r.Response.Body))
		present := fieldsOf(data)
		e.Expect.Present = present[:min(len(present), maxFields)]
		e.Expect.Absent = x.filteredFields()
	}
	return string(encode(e)), slices.Compact(slices.Sorted(slices.Values(s.variables)))
}

// fieldsOf returns the paths of the fields of an object, or of those that all items of a list have.
func fieldsOf(data any) (paths []string) {
	if list, _ := data.([]any); len(list) > 0 {
		for _, name := range fieldsOf(list[0]) {
			if _, inAll := find(list, "*."+name); inAll {
				paths = append(paths, "*."+name)
			}
		}
		return paths
	}
	object, _ := data.(map[string]any)
	paths = slices.Sorted(maps.Keys(object))
	if list, ok := object["collection"].([]any); ok {
		for _, path := range fieldsOf(list) {
			paths = append(paths, "collection."+path)
		}
	}
	return paths
}

// encode returns JSON in which characters such as & stay readable.
func encode(v any) []byte {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(v) // cannot fail
	return bytes.TrimSpace(out.Bytes())
}

// filteredFields returns the paths that the client would see of the fields that deny or allow have dropped.
func (x *exchange) filteredFields() (paths []string) {
	if x.response.size > maxBodyBytes {
		return nil
	}
	_, data := preview.Content(x.response.header, x.response.body)
	dropped, m := x.dropped(), x.masker()
	for _, setting := range []string{"deny", "allow"} {
		for _, remote := range x.endpoint.Backend {
			i := slices.IndexFunc(dropped, func(d api.TryDrop) bool { return d.Path == x.key(remote, setting, "").path })
			if i < 0 {
				continue
			}
			for _, name := range dropped[i].Names {
				first, _, _ := strings.Cut(name, ".")
				path := cmp.Or(remote.Mapping[first], first) + name[len(first):]
				if remote.Group != "" {
					path = remote.Group + "." + path
				}
				if values, _ := find(data, path); len(values) == 0 && m.Path(path) == path && !slices.Contains(paths, path) { // another backend may have it
					paths = append(paths, path)
				}
			}
		}
	}
	return paths[:min(len(paths), maxFields)]
}

func (x *exchange) backendOf(s *saver, c *call, shown api.TryCall) (b examples.Backend) {
	b.Expect.Method, b.Expect.Headers = c.method, map[string]string{}
	if path := c.url.EscapedPath(); x.masker().Path(path) == path && !x.Env.Pattern(c.remote).Uses(urlpattern.Response) { // else it depends on a response
		var query []string
		for _, name := range slices.Sorted(maps.Keys(spelling.Query(c.url.RawQuery))) {
			if spelling.Query(x.url.RawQuery).Has(name) {
				query = append(query, url.QueryEscape(name)+"=*")
			}
		}
		b.Expect.Path = strings.TrimSuffix(path+"?"+strings.Join(query, "&"), "?")
	}
	for name, values := range x.header {
		if slices.Equal(values, c.request.header[name]) {
			b.Expect.Headers[name] = "*"
		}
	}
	for _, name := range x.filled() {
		if c.request.header.Get(name) != "" { // its value is that of one user
			b.Expect.Headers[http.CanonicalHeaderKey(name)] = "*"
		}
	}
	// An example never sends a write, so it needs the response.
	isWrite := x.writes(&http.Request{Method: c.method, URL: c.url, Header: c.request.header}) || httpbackend.HasSideEffects(c.remote)
	if r := shown.Response; isWrite && r != nil && !r.Partial {
		b.Response = &examples.Response{Status: examples.Status(r.Status), Message: examples.Message{Body: bodyOf(r.Body, func(name, value string) string {
			if s.isSecret(name) {
				return redact.Redacted
			}
			return value
		})}}
	}
	return b
}

func (s *saver) isSecret(name string) bool { return isSecret(name) || hasName(s.secretNames, name) }

var notInVariable = regexp.MustCompile(`[^A-Z0-9]+`)

// value returns a reference if the name or the value suggests a credential.
func (s *saver) value(name, value string) string {
	if value == "" || krakendfile.HasReference(value) || !s.isSecret(name) && s.masker.Path(value) == value {
		return value
	}
	variable := "EXAMPLE_" + notInVariable.ReplaceAllString(strings.ToUpper(name), "_")
	s.variables = append(s.variables, variable)
	return strings.TrimSuffix(value, secretIn(value)) + "${env:" + variable + "}"
}

func (s *saver) path(path string) string {
	path, query, has := strings.Cut(path, "?")
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		segments[i] = s.value("path", segment)
	}
	path = strings.Join(segments, "/")
	if !has {
		return path
	}
	return path + "?" + s.form(query)
}

func (s *saver) form(text string) string {
	pairs := strings.Split(text, "&")
	for i, pair := range pairs {
		if name, value, has := strings.Cut(pair, "="); has {
			pairs[i] = name + "=" + s.value(name, value)
		}
	}
	return strings.Join(pairs, "&")
}

func (s *saver) message(headers map[string][]string, body string) examples.Message {
	m := examples.Message{Headers: map[string]string{}}
	for name, values := range headerOf(headers, "") {
		m.Headers[name] = s.value(name, strings.Join(values, ", "))
	}
	if strings.HasPrefix(headerOf(headers, body).Get("Content-Type"), "application/x-www-form-urlencoded") {
		body = s.form(body)
	}
	m.Body = bodyOf(body, s.value)
	return m
}

// bodyOf returns text as the body of an example. If it is an object or a list, change gets each string in it.
func bodyOf(text string, change func(name, value string) string) json.RawMessage {
	var walk func(name string, v any) any
	walk = func(name string, v any) any {
		switch v := v.(type) {
		case string:
			return change(name, v)
		case map[string]any:
			for key := range v {
				v[key] = walk(key, v[key])
			}
		case []any:
			for i := range v {
				v[i] = walk(name, v[i])
			}
		}
		return v
	}
	var body any = text
	if trimmed := strings.TrimSpace(text); trimmed == "" {
		return nil
	} else if strings.ContainsAny(trimmed[:1], "{[") && json.Valid([]byte(text)) {
		body = walk("", decoded([]byte(text)))
	}
	return encode(body)
}
