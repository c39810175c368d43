package manager

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/keys/restore"
)

func TestAnObjectiveNeedsItsOperatorAndIsAuditedAndBackedUp(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	newFleetOfPayments(t, m)
	secrets := map[binnacle.Group]string{}
	for _, g := range []binnacle.Group{"payments", "edge"} {
		token, err := m.access.Create(t.Context(), api.NewToken{Name: "ann of " + string(g), Role: "operator", Group: g})
		if err != nil {
			t.Fatal(err)
		}
		secrets[g] = token.Secret
	}
	f := func(operatorOf binnacle.Group, method, query, body, want string) {
		t.Helper()
		if got := bodyOf(m.handler, method, "/v1/objectives"+query, secrets[operatorOf], body); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s %s%s as an operator of %s: got %s; want %s", method, query, body, operatorOf, got, want)
		}
	}
	f("edge", http.MethodPut, "", `{"service": "payments", "target": 99}`, `"status":403`)
	f("payments", http.MethodPut, "", `{"service": "payments", "target": 99}`, `"in_manager":true`)
	f("payments", http.MethodPut, "", `{"service": "payments", "target": 99.9, "window_seconds": 604800}`, `"target":99.9`)
	f("payments", http.MethodPut, "", `{"group": "payments", "name": "post /pay", "target": 95}`, `"name":"POST /pay"`)
	f("payments", http.MethodPut, "", `{"group": "payments", "name": "/refund", "target": 95}`, `"name":"GET /refund"`)
	f("edge", http.MethodDelete, "?name=/refund", "", `"status":403`)
	f("payments", http.MethodDelete, "?name=/refund", "", "")
	f("payments", http.MethodDelete, "?name=/refund", "", `"status":404`)

	const subject = "objective service of group payments"
	if !slices.ContainsFunc(auditRecords(t, m), func(r api.AuditRecord) bool {
		return r.Actor == "ann of payments" && r.Target == subject && r.Before["objective"] == "99 % over 30d" && r.After["objective"] == "99.9 % over 7d"
	}) {
		t.Errorf("got the audit log %+v; want the change of the target", auditRecords(t, m))
	}

	b, err := m.backups.Now(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	snapshot, err := os.Open(filepath.Join(b.Path, "state.snapshot"))
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Close()
	dataDir := t.TempDir()
	if _, err := restore.Backup(t.Context(), snapshot, restore.Options{DataDir: dataDir, KeysDir: b.Path}); err != nil {
		t.Fatal(err)
	}
	list, err := startTest(t, func(o *Options) { o.DataDir = dataDir }).objectives.List(t.Context())
	if err != nil || len(list) != 2 || list[0].Name != "POST /pay" || list[1].Target != 99.9 {
		t.Errorf("after a restore: got %+v, %v; want both objectives", list, err)
	}
}
