package feature

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

func TestCheck(t *testing.T) {
	f := func(rt Route, missing string) {
		t.Helper()
		rt.Handler = Done(func(*http.Request) error { return nil })
		if err := rt.Check(); (err == nil) != (missing == "") || err != nil && !strings.Contains(err.Error(), missing) {
			t.Errorf("%+v: got %v; want a complaint about %q", rt, err, missing)
		}
	}
	f(Route{Pattern: "GET /a", Open: true}, "")
	f(Route{Pattern: "GET /a"}, "Role")
	f(Route{Pattern: "GET /a", Open: true, Role: access.Admin}, "Role")
	f(Route{Pattern: "GET /a", Open: true, Right: access.RightAuditRead}, "Role")
	f(Route{Pattern: "GET /a", Role: access.Operator}, "Scope")
	f(Route{Pattern: "GET /a", Role: access.Viewer, Scope: OfGroup}, "Scope")
	f(Route{Pattern: "POST /{id}", Role: access.Admin}, "Target")
	f(Route{Pattern: "POST /{id}", Role: access.Admin, ReadOnly: true}, "")
	f(Route{Pattern: "POST /{id}", Role: access.Admin, Target: Node}, "")
}

func TestHandlers(t *testing.T) {
	f := func(h Handler, body string, status int, want string) {
		t.Helper()
		w := httptest.NewRecorder()
		httpkit.Serve(slog.New(slog.DiscardHandler), h.Serve).ServeHTTP(w, httptest.NewRequest("POST", "/", strings.NewReader(body)))
		if w.Code != status || !strings.Contains(w.Body.String(), want) {
			t.Errorf("body %q: got %d %s; want %d %s", body, w.Code, w.Body, status, want)
		}
		if described := h.Responses[0].Status; status < 300 && described != status {
			t.Errorf("body %q: the description has the status %d; want %d", body, described, status)
		}
	}
	echo := CreatedWith(func(_ *http.Request, b Body[api.GitLink]) (api.GitLink, error) { return b.Read() })
	f(echo, `{"url": "a"}`, 201, `{"url":"a"}`)
	f(echo, `{"uri": "a"}`, 400, "uri")
	f(echo, "", 400, "")

	optional := DoneWith(func(_ *http.Request, b Body[api.GitLink]) error {
		_, err := b.ReadOptional()
		return err
	})
	f(optional, "", 204, "")
	f(optional, "{", 400, "")

	f(List(func(*http.Request) ([]int, error) { return nil, nil }), "", 200, `{"items":[]}`)
}
