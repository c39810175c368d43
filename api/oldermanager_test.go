package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestStatusForOlderManager(t *testing.T) {
	// f reports to a manager that knows only the fields of known.
	f := func(known any, want int) {
		t.Helper()
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			d := json.NewDecoder(r.Body)
			d.DisallowUnknownFields()
			if err := d.Decode(known); err != nil {
				w.Header().Set("Content-Type", ProblemType)
				w.WriteHeader(http.StatusBadRequest)
				fmt.Fprintf(w, `{"detail": %q}`, err)
			}
		}))
		defer server.Close()
		err := NewNodeClient(server.URL, nil).PutStatus(t.Context(), "n-1", Status{Serving: true, Process: "p", Applied: &LedgerEntry{}})
		if RefusedWith(err) != want || want == 0 && err != nil {
			t.Errorf("PutStatus to %T: got %v; want refusal %d", known, err, want)
		}
	}
	f(new(struct{ Serving bool }), 0)
	f(new(struct{ Applied struct{} }), http.StatusBadRequest) // a nested field ends the attempts
}
