package auditlog

import (
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/audit"
	"github.com/binnacle-project/binnacle/internal/testing/released"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

func TestDescribe(t *testing.T) {
	d := newDescriber([]feature.Route{{Pattern: "GET /v1/nodes", Summary: "List the nodes, all of them"}})
	f := func(r api.AuditRecord, want string) {
		t.Helper()
		if got := d.describe(r); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	const drain = "POST /v1/nodes/{id}/drain"
	f(api.AuditRecord{Actor: "ann", Action: drain, Target: "node [gw-1]", Status: 200}, "ann drained node [gw-1].")
	f(api.AuditRecord{Actor: "ann", Action: drain, Status: 403}, "ann tried to drain a node, and was refused.")
	f(api.AuditRecord{Actor: "ann", Action: drain, Target: "node gw-1", Status: 503}, "ann tried to drain node gw-1, which failed.")
	f(api.AuditRecord{Actor: "anonymous", Action: "POST /login", Status: 303, Reason: "wrong token"}, "Somebody without a login tried to log in, and was refused.")
	f(api.AuditRecord{Actor: "ci", Action: "GET /v1/nodes", Status: 401}, "ci tried to list the nodes, and was refused.")
	f(api.AuditRecord{Actor: "ci", Action: "DELETE /v1/groups/{group}/endpoints/{method}/{path...}", Target: "group eu", Status: 200}, "ci removed an endpoint of group eu.")
	f(api.AuditRecord{Actor: "restore", Action: "create admin token", Target: "token t-1", Status: 200}, "restore created a new admin token (token t-1).")
	f(api.AuditRecord{Actor: "ci", Action: "POST /v2/later", Status: 200}, "ci called POST /v2/later.")
	f(api.AuditRecord{Actor: "several", Action: audit.ActionFurtherRefusals, Status: 403, Repeated: 7}, "7 further calls were refused.")
	f(audit.Rollback("eu", "r4", 2, 1, "errors"), "The manager rolled back group eu from revision 2 to revision 1, because rollout r4 failed.")
	f(audit.Rollback("eu", "r1", 1, 0, "errors"), "The manager rolled back group eu from revision 1 to the nodes' own files, because rollout r1 failed.")
}

func TestEachReleasedChangeHasWords(t *testing.T) {
	for _, line := range released.List(t, "routes") {
		parts := strings.Fields(line)
		_, hasWords := deeds[parts[0]+" "+strings.ReplaceAll(parts[1], "...}", "}")]
		if onlyAsks := parts[0] == "GET" || strings.HasSuffix(parts[1], "/diff") || !strings.HasPrefix(parts[1], "/v1/"); !onlyAsks && !hasWords {
			t.Errorf("%s has no row in deeds", line)
		}
	}
}
