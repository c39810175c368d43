package manager

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/manager/backup"
)

// TestBackendNames follows two names through the API, the audit log and a restore.
func TestBackendNames(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	operator, ofOneGroup := newAPIToken(t, m, "operator").Secret, newAPIToken(t, m, "viewer", "operator@shop").Secret
	for _, step := range []struct {
		token, call string
		status      int
		has         string
	}{
		{operator, `PUT /cart {"hosts": ["cart-1:8080", "http://cart-2:8080/v1", "pay"]}`, http.StatusOK, "No gateway has called cart-2:8080."},
		{operator, `PUT /payments {"hosts": ["pay"]}`, http.StatusOK, "name cart no longer cover pay."},
		{operator, `PUT /gone {"hosts": ["old"]}`, http.StatusOK, `"source":"team"`},
		{operator, `DELETE /gone`, http.StatusNoContent, ""},
		{operator, `DELETE /gone`, http.StatusNotFound, "no backend has the name"},
		{operator, `PUT /cart {"hosts": []}`, http.StatusBadRequest, "hosts: want"},
		{operator, `PUT /cart {"hosts": ["http://ann:s3cret@cart"]}`, http.StatusBadRequest, "number 1"},
		{operator, `PUT /%3C!here%3E {"hosts": ["cart-1"]}`, http.StatusBadRequest, "letters"},
		{ofOneGroup, `PUT /cart {"hosts": ["other"]}`, http.StatusForbidden, ""},
	} {
		method, rest, _ := strings.Cut(step.call, " ")
		path, body, _ := strings.Cut(rest, " ")
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, "/v1/backend-names"+path, strings.NewReader(body))
		r.Header.Set("Authorization", "Bearer "+step.token)
		m.handler.ServeHTTP(w, r)
		if w.Code != step.status || !strings.Contains(w.Body.String(), step.has) {
			t.Errorf("%s: got %d %s; want %d with %q", step.call, w.Code, w.Body, step.status, step.has)
		}
	}

	var changes []string
	for _, r := range auditRecords(t, m) {
		delete(r.Before, "version")
		delete(r.After, "version")
		if strings.HasPrefix(r.Target, "backend name") && len(r.Before)+len(r.After) > 0 {
			changes = append(changes, fmt.Sprint(r.Target, " ", r.Before, r.After))
		}
	}
	const moved = "backend name payments map[hosts of cart:cart-1:8080, cart-2:8080 and pay] " +
		"map[hosts of cart:cart-1:8080 and cart-2:8080 hosts of payments:pay]"
	if len(changes) != 4 || changes[1] != moved {
		t.Errorf("the audit log has %q; want four changes, the second %q", changes, moved)
	}

	backups := t.TempDir()
	must(backup.Write(t.Context(), backup.Source{Store: m.store, Cluster: m.authority.Cluster(), DataDir: m.opts.DataDir, Dir: backups}, time.Now()))
	restored := must(openRestoring(t, t.TempDir(), backups))
	defer func() {
		if err := restored.Stop(t.Context()); err != nil {
			t.Error(err)
		}
	}()
	names := restored.pipeline.BackendNames.Directory()
	if got := fmt.Sprint(names.Names(), names.HostsOf("cart")); got != "[cart payments] [cart-1:8080 cart-2:8080]" {
		t.Errorf("got %s after a restore", got)
	}
}

func TestARenameCarriesSilencesAndMarksAlong(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	newFleetOfPayments(t, m)
	operator := newAPIToken(t, m, "operator").Secret
	call := func(method, path, body string) string {
		t.Helper()
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, strings.NewReader(body))
		r.Header.Set("Authorization", "Bearer "+operator)
		m.handler.ServeHTTP(w, r)
		if w.Code >= http.StatusBadRequest {
			t.Fatalf("%s %s: got %d %s", method, path, w.Code, w.Body)
		}
		return w.Body.String()
	}
	for _, name := range []string{"cart", "stock"} {
		call("PUT", "/v1/backend-names/"+name, fmt.Sprintf(`{"hosts": ["%s-1:80", "%[1]s-2:80"]}`, name))
		call("POST", "/v1/silences", fmt.Sprintf(`{"matchers": [{"name": "backend", "value": %q}], "duration": "1h", "reason": "work"}`, name))
		call("PUT", "/v1/marks", fmt.Sprintf(`{"service": "payments", "route": "/home", "backend": %q, "level": "optional"}`, name))
	}
	call("PUT", "/v1/backend-names/spare", `{"hosts": ["stock-2:80"]}`)
	if answer := call("PUT", "/v1/backend-names/basket", `{"hosts": ["cart-1:80", "cart-2:80"]}`); !strings.Contains(answer, `"moved":["silence `) {
		t.Errorf("got %s; want it to say what has moved", answer)
	}
	for _, path := range []string{"/v1/silences", "/v1/marks"} {
		if got := call("GET", path, ""); strings.Contains(got, `"cart"`) || !strings.Contains(got, `"basket"`) || !strings.Contains(got, `"stock"`) {
			t.Errorf("%s: got %s; want basket in the place of cart, and stock as it was", path, got)
		}
	}
}
