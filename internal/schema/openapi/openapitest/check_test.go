package openapitest

import (
	"net/http/httptest"
	"strings"
	"testing"
)

func TestCheck(t *testing.T) {
	const me, problem = `{"name": "ann", "role": "admin", "rights": null`, `{"title": "x", "status": 1}`
	f := func(target string, status int, contentType, body, want string) {
		t.Helper()
		err := check(httptest.NewRequest("GET", target, nil), status, contentType, []byte(body))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("GET %s, %d %s: got %v; want %q", target, status, body, err, want)
		}
	}
	f("/v1/me", 200, "application/json", me+"}", "")
	f("/v1/me", 401, "application/problem+json", problem, "")
	f("/v1/me", 503, "application/problem+json", problem, "")
	f("/v1/me", 200, "application/json", me+`, "age": 1}`, "age")
	f("/v1/me", 200, "application/json", me+`, "expires": "soon"}`, "date-time")
	f("/v1/me", 200, "application/json", `{"name": "ann", "rights": []}`, "role")
	f("/v1/me", 200, "text/plain", me+"}", "media type")
	f("/v1/me", 404, "application/problem+json", problem, "want one of")
	f("/v1/me?verbose=1", 200, "application/json", me+"}", "verbose")
	f("/v1/nodes", 200, "application/json", `{"items": null}`, "want array")
	f("/v1/groups/a/endpoints/GET/b/c", 201, "application/json", "{}", "want one of")
}
