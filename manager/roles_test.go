package manager

import (
	"cmp"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// fleetOfPayments is what the walk asks for: all of it is of the group payments.
type fleetOfPayments struct {
	node    binnacle.NodeID
	rollout string
	config  string // its hash
}

func newFleetOfPayments(t *testing.T, m *Manager) (f fleetOfPayments) {
	t.Helper()
	created, err := m.tokens.Create(t.Context(), api.NewToken{Kind: membership.KindJoin, Group: "payments"})
	if err != nil {
		t.Fatal(err)
	}
	token, err := membership.ParseJoinToken(created.Secret)
	if err != nil {
		t.Fatal(err)
	}
	key, err := pki.NewNodeKey()
	if err != nil {
		t.Fatal(err)
	}
	csr, err := pki.NewCSR(key)
	if err != nil {
		t.Fatal(err)
	}
	rec, _, err := m.registry.Enroll(t.Context(), api.EnrollRequest{
		TokenID: token.ID, Secret: token.Secret, CSR: string(csr), Name: "gw-1", Address: "127.0.0.1:8080", Version: "test",
	}, netip.MustParseAddr("127.0.0.1"))
	if err != nil {
		t.Fatal(err)
	}
	rev, err := m.rollout.CreateRevision(t.Context(), "payments", api.NewRevision{
		Config: []byte(`{"version": 3, "endpoints": [{"endpoint": "/a", "backend": [{"host": ["http://127.0.0.1:8080"], "url_pattern": "/"}]}]}`), Author: "test",
	})
	if err != nil {
		t.Fatal(err)
	}
	ro, err := m.rollout.StartRollout(t.Context(), "payments", api.NewRollout{Revision: rev.Number}, "test")
	if err != nil {
		t.Fatal(err)
	}
	return fleetOfPayments{rec.ID, ro.ID, rev.SHA256}
}

// request asks for a route. What only admins may do is aimed at what is not there.
func (f fleetOfPayments) request(rt feature.Route) *http.Request {
	method, path, _ := strings.Cut(rt.Pattern, " ")
	id := "none"
	if rt.Role == access.Operator {
		id = f.rollout
		if strings.HasPrefix(path, "/v1/nodes/") {
			id = string(f.node)
		}
	}
	path = strings.NewReplacer("{$}", "", "{id}", id, "{group}", "payments", "{n}", "1", "{sha256}", f.config, "{name}", "none").Replace(path)
	r := httptest.NewRequest(method, path, strings.NewReader("{}"))
	r.RemoteAddr = "192.0.2.1:1"
	return r
}

// oneGroup says of the operators' routes that name no group, node, rollout or
// configuration whether an operator of one group may use them.
var oneGroup = map[string]bool{
	"POST /v1/incidents/{id}/notes": true, // on the incidents of its group
	"POST /v1/incidents/{id}/usual": true, // on the incidents of its group

	"POST /v1/incidents/{id}/episodes/{n}/usual": true,

	"POST /v1/deploys/{id}/dismiss":   false, // unless the deploy is of its group
	"DELETE /v1/backend-deploys/{id}": false,
	"POST /v1/backend-deploys":        false,

	"GET /v1/groups":            true, // it gets its own
	"GET /v1/rollouts":          true, // likewise
	"POST /v1/login-codes":      true,
	"GET /v1/license/simulate":  false,
	"GET /v1/dependencies":      false,
	"GET /jaeger/api/":          true, // it gets the spans of its group
	"GET /api/traces":           true,
	"GET /v1/requests":          true,
	"GET /v1/requests/summary":  true,
	"GET /v1/requests/programs": true,
	"GET /v1/clients":           true, // it gets the clients of its group
	"GET /v1/consumers":         true, // likewise
	"GET /v1/consumers/export":  true,

	"PUT /v1/senders/declarations/{service}": false, "DELETE /v1/senders/declarations/{service}": false,
	"PUT /v1/setup/{id}/dismissal": false, "DELETE /v1/setup/{id}/dismissal": false,
	"PUT /v1/backend-names/{name}": false, "DELETE /v1/backend-names/{name}": false, // a name holds in all groups

	"PUT /v1/marks": true, "DELETE /v1/marks": true, "PUT /v1/thresholds": true, "DELETE /v1/thresholds/{id}": true,
	"PUT /v1/objectives": true, "DELETE /v1/objectives": true, // those of its group
	// TestAcknowledgeAndSilence checks that these stay within its group.
	"POST /v1/silences": true, "PUT /v1/silences/{id}": true, "DELETE /v1/silences/{id}": true,
	"POST /v1/incidents/{id}/acknowledgement": true, "DELETE /v1/incidents/{id}/acknowledgement": true,
}

// caller is somebody with a role, for the whole cluster or one group, who proved it
// in one of the ways that there are.
type caller struct {
	name  string
	role  access.Role
	group string // of which it is operator
	prove func(*http.Request)
}

func (c caller) may(t *testing.T, rt feature.Route) bool {
	if c.role >= rt.Role {
		return true
	}
	if c.group == "" || rt.Role != access.Operator {
		return false
	}
	for _, named := range []string{"{group}", "/v1/nodes/{id}", "/v1/rollouts/{id}", "{sha256}"} {
		if strings.Contains(rt.Pattern, named) {
			return c.group == "payments"
		}
	}
	may, decided := oneGroup[rt.Pattern]
	if !decided {
		t.Errorf("%s: say in oneGroup whether an operator of one group may use it", rt.Pattern)
	}
	return may
}

// callers returns each role with each kind of login.
func callers(t *testing.T, m *Manager) []caller {
	t.Helper()
	list := []caller{
		{"a stranger", access.Nobody, "", func(*http.Request) {}},
		{"somebody on this machine", access.Viewer, "", func(r *http.Request) { r.RemoteAddr, r.Host = "127.0.0.1:1", "localhost" }},
	}
	for _, n := range []api.NewToken{
		{Name: "viewer", Role: "viewer"}, {Name: "operator", Role: "operator"}, {Name: "admin", Role: "admin"},
		{Name: "operator of edge", Role: "operator", Group: "edge"}, {Name: "operator of payments", Role: "operator", Group: "payments"},
	} {
		token, err := m.access.Create(t.Context(), n)
		if err != nil {
			t.Fatal(err)
		}
		role, err := access.ParseRole(n.Role)
		if err != nil {
			t.Fatal(err)
		}
		if n.Group != "" {
			role = access.Viewer
		}
		bearer := func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token.Secret) }
		list = append(list,
			caller{n.Name + " by token", role, string(n.Group), bearer},
			caller{n.Name + " by session", role, string(n.Group), func(r *http.Request) {
				logIn(t, r, func(w http.ResponseWriter, r *http.Request) error {
					return m.access.LoginWithToken(w, r, token.Secret, false)
				})
			}},
			caller{n.Name + " by login code", role, string(n.Group), func(r *http.Request) {
				who := httptest.NewRequest("GET", "/", nil)
				bearer(who)
				p, err := m.access.Who(who)
				if err != nil {
					t.Fatal(err)
				}
				logIn(t, r, func(w http.ResponseWriter, r *http.Request) error {
					return m.access.LoginWithCode(w, r, m.access.NewCode(p).Code)
				})
			}},
		)
	}
	return list
}

// logIn gives r a session of its own, since /logout ends it. The login comes from
// another address than the walk, which has failed logins.
func logIn(t *testing.T, r *http.Request, do func(http.ResponseWriter, *http.Request) error) {
	t.Helper()
	w, login := httptest.NewRecorder(), httptest.NewRequest("POST", "/login", nil)
	login.RemoteAddr = "198.51.100.1:1"
	if err := do(w, login); err != nil {
		t.Fatal(err)
	}
	r.AddCookie(w.Result().Cookies()[0])
}

// TestRoutesByRole walks the table of routes with every role, for the whole cluster
// and for one group, and every kind of login.
func TestRoutesByRole(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	payments, all := newFleetOfPayments(t, m), callers(t, m)
	h := m.handler
	seen := map[string]bool{}
	for _, rt := range m.operatorAPI.Routes() {
		if seen[rt.Pattern] {
			t.Errorf("%s stands twice in the table", rt.Pattern)
		}
		seen[rt.Pattern] = true
		for _, c := range all {
			r := payments.request(rt)
			c.prove(r)
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			refused := w.Code == http.StatusUnauthorized || w.Code == http.StatusForbidden
			if may := c.may(t, rt); may == refused {
				t.Errorf("%s as %s: status %d; may: %v", rt.Pattern, c.name, w.Code, may)
			}
			if c.role == access.Nobody && refused && w.Code != http.StatusUnauthorized {
				t.Errorf("%s as %s: status %d; want 401", rt.Pattern, c.name, w.Code)
			}
			if w.Header().Get("Content-Security-Policy") == "" || w.Header().Get("X-Content-Type-Options") != "nosniff" {
				t.Errorf("%s as %s: the security headers are missing", rt.Pattern, c.name)
			}
		}
	}
	// What is not in the table is refused to strangers and unknown to others.
	for _, c := range all {
		for _, path := range []string{"/v1/nothing", "/debug/vars", "/v1/nodes/x/y/z", "/prometheus/api/v2/query"} {
			r := httptest.NewRequest("GET", path, nil)
			r.RemoteAddr = "192.0.2.1:1"
			c.prove(r)
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			if want := cmp.Or(map[access.Role]int{access.Nobody: 401}[c.role], 404); w.Code != want {
				t.Errorf("GET %s as %s: status %d; want %d", path, c.name, w.Code, want)
			}
		}
	}
}

// Lists hold what their reader operates, and nothing of other groups.
func TestListsByGroup(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	newFleetOfPayments(t, m)
	for group, want := range map[binnacle.Group]bool{"payments": true, "edge": false} {
		token, err := m.access.Create(t.Context(), api.NewToken{Name: "ann", Role: "operator", Group: group})
		if err != nil {
			t.Fatal(err)
		}
		client, err := api.NewClient(m.HTTPAddr(), token.Secret, nil)
		if err != nil {
			t.Fatal(err)
		}
		groups, err := client.Groups(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		rollouts, err := client.Rollouts(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got := len(groups) == 1 && groups[0].Name == "payments" && len(rollouts) == 1; got != want {
			t.Errorf("an operator of %s sees the groups %+v and the rollouts %+v", group, groups, rollouts)
		}
	}
}

// Only the last admin token needs a confirmation.
func TestRevokeAsks(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	first := m.access.List()[0]
	if first.Role != "admin" {
		t.Fatalf("got %+v; want the first token to be that of the admin", first)
	}
	other, err := m.access.Create(t.Context(), api.NewToken{Name: "second", Role: "admin"})
	if err != nil {
		t.Fatal(err)
	}
	client, err := api.NewClient(m.HTTPAddr(), other.Secret, nil)
	if err != nil {
		t.Fatal(err)
	}
	refused := func(id, why string) {
		t.Helper()
		if err := client.RevokeToken(t.Context(), id); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("revoke %s: %v; want a refusal that says %q", id, err, why)
		}
	}
	job, err := m.access.Create(t.Context(), api.NewToken{Name: "job", Role: "admin"})
	if err != nil {
		t.Fatal(err)
	}
	jobClient, err := api.NewClient(m.HTTPAddr(), job.Secret, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := jobClient.RevokeToken(t.Context(), job.ID); err != nil {
		t.Errorf("a job's own token: %v", err)
	}
	if err := client.RevokeToken(t.Context(), first.ID); err != nil {
		t.Errorf("another admin's token: %v", err)
	}
	refused(other.ID, "last admin token")
	if err := client.RevokeTokenConfirmed(t.Context(), other.ID); err != nil {
		t.Errorf("confirmed: %v", err)
	}
}
