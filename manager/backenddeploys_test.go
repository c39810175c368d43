package manager

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/fleet/marks"
	"github.com/binnacle-project/binnacle/manager/internal/fleet/nodes"
)

// TestAPipelineRecordsADeploy follows a record to the list, the audit log and the series for Grafana.
func TestAPipelineRecordsADeploy(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	payments := newFleetOfPayments(t, m)
	pipeline := newAPIToken(t, m, "nobody", access.RightDeploysRecord).Secret
	viewer := newAPIToken(t, m, "viewer").Secret
	send := func(token string, r *http.Request) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+token)
		m.handler.ServeHTTP(w, r)
		return w
	}
	const body = `{"backend": "billing", "version": "<b>\"1.4\"", "link": "https://ci.test/runs/7"}`
	for range 2 {
		r := httptest.NewRequest(http.MethodPost, "/v1/backend-deploys", strings.NewReader(body))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded") // as curl -d sends it
		if w := send(pipeline, r); w.Code != http.StatusCreated || !strings.Contains(w.Body.String(), "No request has reached billing") {
			t.Fatalf("got %d %s; want 201 with a warning", w.Code, w.Body)
		}
	}

	for query, want := range map[string]int{"": 0, "?backends=true": 1, "?backends=true&not_service=payments": 0} {
		var list api.List[api.Deploy]
		w := send(viewer, httptest.NewRequest(http.MethodGet, "/v1/deploys"+query, nil))
		if err := json.Unmarshal(w.Body.Bytes(), &list); err != nil || len(list.Items) != want {
			t.Errorf("GET /v1/deploys%s: got %s; want %d deploys", query, w.Body, want)
		}
	}
	records := slices.DeleteFunc(auditRecords(t, m), func(r api.AuditRecord) bool { return r.Action != "POST /v1/backend-deploys" })
	if len(records) != 1 || records[0].After["backend"] != "billing" {
		t.Errorf("got the audit records %+v; want one about billing", records)
	}
	var series strings.Builder
	marks.Write(&series, nodes.View{Registry: m.registry, Senders: m.senders, Activity: m.activity}, m.events)
	if want := `kind="backend.deployed",group="payments",text="backend billing of payments was deployed: version <b>\"1.4\""`; !strings.Contains(series.String(), want) {
		t.Errorf("got the series\n%s\nwant %s", &series, want)
	}

	for _, rt := range m.operatorAPI.Routes() {
		if rt.Open || rt.ID == "recordBackendDeploy" {
			continue
		}
		if w := send(pipeline, payments.request(rt)); w.Code != http.StatusForbidden {
			t.Errorf("%s with the pipeline's token: got %d; want 403", rt.Pattern, w.Code)
		}
	}
}
