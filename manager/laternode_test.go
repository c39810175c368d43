package manager

import (
	"fmt"
	"net/http"
	"testing"
)

// A node may be upgraded before its manager.
func TestReportOfALaterVersion(t *testing.T) {
	parallel(t)
	n := newTestNode(t, startTest(t, nil), "gw-1")
	report := func(body string, want int) {
		t.Helper()
		if _, err := fmt.Fprintf(n.conn, "PUT /v1/nodes/%s/status HTTP/1.1\r\nHost: m\r\nContent-Length: %d\r\n\r\n%s", n.id, len(body), body); err != nil {
			t.Fatal(err)
		}
		n.answer(want)
	}
	report(`{"version": "99.0.0", "address": "127.0.0.1:8080", "added_later": {"a": 1}}`, http.StatusNoContent)
	report(`{"serving": "yes"}`, http.StatusBadRequest)
}
