package audit

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func TestAnonymousCallsDisplaceNothing(t *testing.T) {
	t.Parallel()
	o := Options{Dir: t.TempDir(), KeepBytes: 3 * fileBytes}
	l := openLog(t, o)
	// fill writes about one file, and restarts.
	fill := func(r api.AuditRecord) {
		r.Action = strings.Repeat("x", fileBytes/5-1000)
		for range 5 {
			if _, err := l.Append(r); err != nil {
				t.Fatal(err)
			}
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		l = openLog(t, o)
	}
	change := api.AuditRecord{Token: "t-1", Status: 201}
	fill(change)
	for range 2 {
		fill(api.AuditRecord{Role: "viewer", Status: 401, Reason: `","token":"t-1`})
		fill(api.AuditRecord{Role: "nobody", Status: 303})
	}
	if l.files[0] != 1 {
		t.Fatalf("the log begins at record %d; want 1", l.files[0])
	}

	before := l.Head()
	NewRefusals(l, slog.New(slog.DiscardHandler)).Add(api.AuditRecord{Status: 401})
	if l.Head() != before {
		t.Error("a restart let an anonymous call grow an overfull log")
	}

	for range 4 {
		fill(change)
	}
	if len(l.files) != 3 {
		t.Errorf("after further changes: got %d files; want 3", len(l.files))
	}
}
