package manager

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/anishathalye/porcupine"

	"github.com/binnacle-project/binnacle/api"
)

const handWritten = `{
    "version":   3,
    "host": ["http://127.0.0.1:8080"],
    "@note": "s3cret",

    "endpoints": [
        { "endpoint": "/", "backend": [{"url_pattern": "/"}] },
        {
            "backend": [{ "url_pattern": "/u/{id}" }],
            "endpoint": "/users/{id}",
            "timeout": "1s"
        }
    ]
}
`

// startEditing starts a manager whose default group has handWritten as revision 1.
func startEditing(t *testing.T) (m *Manager, c *api.Client, secret string) {
	t.Helper()
	m = startTest(t, nil)
	token, err := m.access.Create(t.Context(), api.NewToken{Name: "ann", Role: "admin"})
	if err == nil {
		c, err = api.NewClient(m.HTTPAddr(), token.Secret, nil)
	}
	if err == nil {
		_, err = c.CreateRevision(t.Context(), "default", api.NewRevision{Config: []byte(handWritten)})
	}
	if err != nil {
		t.Fatal(err)
	}
	return m, c, token.Secret
}

func TestEditRoutes(t *testing.T) {
	parallel(t)
	m, c, secret := startEditing(t)
	h := m.handler
	f := func(call, header, body string, status int, want string) {
		t.Helper()
		method, path, _ := strings.Cut(call, " ")
		r, w := httptest.NewRequest(method, "/v1/groups/default"+path, strings.NewReader(body)), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+secret)
		if name, value, ok := strings.Cut(header, ": "); ok {
			r.Header.Set(name, value)
		}
		h.ServeHTTP(w, r)
		if w.Code != status || !strings.Contains(w.Body.String(), want) || w.Header().Get("Cache-Control") != "no-store" {
			t.Errorf("%s: got %d %s; want %d with %s, not to be cached", call, w.Code, w.Body, status, want)
		}
	}
	const user, backend = "/endpoints/GET/users/%7Bid%7D", `{"backend": [{"url_pattern": "/"}]}`
	f("GET /endpoints/get/", "", "", 200, `{ "endpoint": "/", `)
	f("PATCH "+user, `If-Match: W/"1"`, "\xef\xbb\xbf"+`{"timeout": "2s"}`, 201, `"author":"ann","message":"change GET /users/{id}"`)
	f("GET /config", "", "", 200, strings.Replace(handWritten, "1s", "2s", 1))
	f("PUT /endpoints/POST/a/?message=why", "", backend, 201, `"message":"why"`)
	f("PUT /endpoints/POST/a/", "", backend, 200, `"unchanged":true`)
	f("DELETE /endpoints/POST/a/", "", "", 201, `"number":4`)
	f("PATCH /config", `If-Match: "4"`, `[{"op":"replace","path":"/endpoints/1/timeout","value":"1s"}]`, 201, `"number":5`)
	f("DELETE "+user+"?dry_run=1&diff=true", "", "", 200, `"diff":{`)

	f("PATCH /config", `If-Match: "4"`, `{}`, 412, "revision 5 by ann")
	f("PUT /config", "", `{}`, 428, "If-Match")
	f("PATCH /config", "", "{\n  s3cret", 400, `"line":2,"column":3`)
	f("PATCH /config", "Content-Type: "+api.JSONPatchType, `{}`, 400, "array")
	f("PATCH /config", "", `[{"op":"test","path":"/s3cret","value":1}]`, 409, `"path":"/s3cret"`)
	f("PATCH "+user, "", `{"timeout": "s3cret"}`, 422, `"line":11`)
	f("PATCH "+user, "", `{"endpoint": "/"}`, 409, "another endpoint")
	f("PUT "+user, "If-None-Match: *", backend, 412, "already")
	f("PUT /endpoints/GET/none", "If-Match: *", backend, 412, "")
	f("DELETE /endpoints/GET/none", "", "", 404, "no endpoint GET /none")
	f("DELETE "+user+"?dryrun=true", "", "", 400, "dryrun")
	f("DELETE "+user+"?rollout=slowly", "", "", 422, "slowly")
	f("PUT /config", "If-Match: *", strings.Repeat("x", 20<<20), 413, "8 MiB")
	f("PUT /sources", "If-Match: *", `{"main":"a","files":{"a":"","partials/../../b":""}}`, 422, "must be in one of")
	f("GET /config", "", "", 200, handWritten)

	f("PUT /config", `If-Match: "5"`, "# why\nversion: 3\n", 201, `"source":"yaml"`)
	f("PATCH /config", "", `{"name": "a"}`, 409, "comments")

	for path, want := range map[string]string{"/v1/audit": `"after":{"endpoint":"POST /a/","revision":"4"}`, "/v1/events": "revision.refused"} {
		if log, _, err := c.Do(t.Context(), "GET", path, nil); err != nil || !strings.Contains(string(log), want) || strings.Contains(string(log), "s3cret") {
			t.Errorf("%s: got %s, %v; want %s, and no value of the configuration", path, log, err, want)
		}
	}
}

// endpointCall is one call in a history. The state of an endpoint is the
// url_pattern of its backend, which each write sets to a new value, or "".
type endpointCall struct{ kind, path, expect, value string }

var endpointModel = porcupine.Model{
	Partition: func(history []porcupine.Operation) (parts [][]porcupine.Operation) {
		byPath := map[string][]porcupine.Operation{}
		for _, op := range history {
			path := op.Input.(endpointCall).path
			byPath[path] = append(byPath[path], op)
		}
		for _, part := range byPath {
			parts = append(parts, part)
		}
		return parts
	},
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		switch in := input.(endpointCall); {
		case in.kind == "read":
			return output == state, state
		case in.kind == "swap" && state != in.expect, in.kind == "remove" && state == "":
			return output == false, state
		default:
			return output == true, in.value
		}
	},
}

// Ten programs change six endpoints at once. What they saw must be linearizable,
// and each acknowledged change must be exactly one revision.
func TestTenProgramsEditAtOnce(t *testing.T) {
	parallel(t)
	m, c, _ := startEditing(t)
	var (
		clock   atomic.Int64
		mu      sync.Mutex // guards what follows
		history []porcupine.Operation
		made    []api.Edited
	)
	done := func(err error) bool {
		if p, ok := errors.AsType[*api.Problem](err); err != nil && (!ok || p.Status != http.StatusNotFound && p.Status != http.StatusPreconditionFailed) {
			t.Error(err)
		}
		return err == nil
	}
	note := func(began int64, in endpointCall, output any, e api.Edited) {
		mu.Lock()
		defer mu.Unlock()
		history = append(history, porcupine.Operation{Call: began, Input: in, Output: output, Return: clock.Add(1)})
		if output == true {
			made = append(made, e)
		}
	}
	read := func(path string) (value, etag string) {
		began := clock.Add(1)
		text, etag, err := c.Endpoint(t.Context(), "default", "GET", path)
		var e struct{ Backend []api.EndpointBackend }
		if done(err) && done(json.Unmarshal(text, &e)) {
			value = e.Backend[0].URLPattern
		}
		note(began, endpointCall{kind: "read", path: path}, value, api.Edited{})
		return value, etag
	}
	var wg sync.WaitGroup
	for program := range uint64(10) {
		wg.Go(func() {
			r := rand.New(rand.NewPCG(program, 0))
			for i := range 20 {
				in := endpointCall{kind: []string{"put", "swap", "swap", "remove"}[r.IntN(4)], path: fmt.Sprint("/e", r.IntN(6))}
				o := api.EditOptions{Message: fmt.Sprintf("/%d/%d", program, i), Rollout: "all"}
				value, etag := read(in.path)
				if in.kind == "swap" {
					in.expect, o.IfMatch, o.CreateOnly = value, etag, value == ""
				}
				began, e, err := clock.Add(1), api.Edited{}, error(nil)
				if in.kind == "remove" {
					e, err = c.RemoveEndpoint(t.Context(), "default", "GET", in.path, o)
				} else {
					in.value = o.Message
					e, err = c.PutEndpoint(t.Context(), "default", "GET", in.path, fmt.Appendf(nil, `{"backend": [{"url_pattern": %q}]}`, in.value), o)
				}
				note(began, in, done(err), e)
			}
		})
	}
	wg.Wait()
	for i := range 6 {
		read(fmt.Sprint("/e", i))
	}
	if !porcupine.CheckOperations(endpointModel, history) {
		t.Error("the history is not linearizable")
	}
	revisions, err := c.Revisions(t.Context(), "default")
	if err != nil || len(revisions) != 1+len(made) {
		t.Fatalf("%d changes made %d revisions, %v", len(made), len(revisions)-1, err)
	}
	rollouts := map[string]bool{}
	for _, e := range made {
		rollouts[e.Rollout.ID] = true
		d, err := m.rollout.Diff(t.Context(), "default", e.Number-1, e.Number)
		if err != nil || len(d.Endpoints) != 1 || revisions[e.Number-1].Message != e.Message {
			t.Errorf("revision %d changes %+v, %v; want the one change %s", e.Number, d.Endpoints, err, e.Message)
		}
	}
	t.Logf("%d calls, %d changes, %d rollouts", len(history), len(made), len(rollouts))
}
