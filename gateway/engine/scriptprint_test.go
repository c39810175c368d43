package engine

import (
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// The access log is queued, whereas a write to standard output can block the request.
func TestScriptsPrintToTheAccessLog(t *testing.T) {
	var log testkit.Buffer
	e := New(Options{AccessLog: &log})
	defer e.Close(t.Context())
	swapTo(t, e, conf(`{"endpoint": "/a", "extra_config": {"modifier/lua-proxy": {"pre": "print('ships', 3, nil)"}},
		"backend": [{"host": ["`+serverFor(t, serveKeySet)+`"], "url_pattern": "/"}]}`))
	callEngine(e, "GET", "/a", "")
	if want := "ships\t3\tnil\n"; !strings.HasPrefix(log.String(), want) {
		t.Errorf("got %q; want %q first", log.String(), want)
	}
}
