package manager

import (
	"bytes"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/audit"
)

// auditRecords returns the audit log as its admin reads it, oldest first.
func auditRecords(t *testing.T, m *Manager) []api.AuditRecord {
	t.Helper()
	list, err := m.audit.List(audit.Filter{Limit: 1000})
	if err != nil {
		t.Fatal(err)
	}
	for i, j := 0, len(list)-1; i < j; i, j = i+1, j-1 {
		list[i], list[j] = list[j], list[i]
	}
	return list
}

func TestAuditLogHasChangesAndRefusals(t *testing.T) {
	parallel(t)
	m := startTest(t, func(o *Options) { o.AnonymousRole = "nobody" })
	b, err := os.ReadFile(filepath.Join(m.opts.DataDir, "tokens", "admin.token"))
	if err != nil {
		t.Fatal(err)
	}
	admin := strings.TrimSpace(string(b))
	do := func(method, path, token, body string) {
		req, err := http.NewRequestWithContext(t.Context(), method, "http://"+m.HTTPAddr()+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		if token != "" {
			req.Header.Set("Authorization", "Bearer "+token)
		}
		if method == http.MethodPost && path == "/login" {
			req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		}
		resp, err := http.DefaultTransport.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
	}
	do("GET", "/v1/nodes", admin, "") // reads are not in the log
	do("POST", "/prometheus/api/v1/query", admin, "query=1")
	do("POST", "/v1/tokens", admin, `{"kind":"api","name":"ci","role":"operator"}`)
	do("DELETE", "/v1/tokens/t-none", admin, "")
	do("GET", "/v1/backup", admin, "")
	for range 3 {
		do("GET", "/v1/nodes", "t-x.wrong", "")
	}
	do("POST", "/login", "", url.Values{"token": {admin}}.Encode())
	do("POST", "/login", "", url.Values{"token": {"t-x.wrong"}}.Encode())
	do("POST", "/v1/login-codes", "", "")
	do("GET", "/login?code="+m.LoginCode(), "", "")
	do("GET", "/login", "", "") // the page alone is no login

	want := []struct {
		actor, action string
		status        int
	}{
		{"admin", "POST /v1/tokens", 201},
		{"admin", "DELETE /v1/tokens/{id}", 404},
		{"admin", "GET /v1/backup", 200},
		{"anonymous", "GET /v1/nodes", 401}, // three times, told once
		{"admin", "POST /login", 303},
		{"anonymous", "POST /login", 303},
		{"anonymous", "POST /v1/login-codes", 401},
		{"admin", "GET /login", 303},
	}
	got := auditRecords(t, m)
	for i, w := range want {
		if i >= len(got) || got[i].Actor != w.actor || got[i].Action != w.action || got[i].Status != w.status {
			t.Errorf("record %d: want %+v", i, w)
		}
	}
	if t.Failed() || len(got) != len(want) {
		t.Fatalf("got %d records; want %d:\n%+v", len(got), len(want), got)
	}
	if c := got[0]; c.After["name"] != "ci" || c.After["role"] != "operator" || c.Token == "" || c.From != "127.0.0.1" {
		t.Errorf("a token was made: %+v; want its name and role, by which token and from where", c)
	}
	if got[5].Reason == "" {
		t.Errorf("a failed login: %+v; want the reason", got[5])
	}
	var export bytes.Buffer
	if err := m.audit.Export(&export); err != nil {
		t.Fatal(err)
	}
	if _, secret, _ := strings.Cut(admin, "."); strings.Contains(export.String(), secret) {
		t.Error("the log holds a token's secret")
	}
	for name, c := range map[string]struct{ log, fault string }{
		"as written":   {export.String(), ""},
		"line changed": {strings.Replace(export.String(), `"actor":"admin","role":"admin"`, `"actor":"other","role":"admin"`, 1), "the first record was changed"},
		"line removed": {strings.Join(append(strings.SplitAfter(export.String(), "\n")[:2:2], strings.SplitAfter(export.String(), "\n")[3:]...), ""), "record 2 is followed by record 4"},
	} {
		v, err := audit.Verify(strings.NewReader(c.log))
		if err != nil || v.OK != (c.fault == "") || !strings.Contains(v.Fault, c.fault) {
			t.Errorf("%s: %+v, %v; want the fault %q", name, v, err, c.fault)
		}
	}
}
