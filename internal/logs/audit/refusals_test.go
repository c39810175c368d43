package audit

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestAnonymousCallsStayWithinBudget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := openLog(t, Options{Dir: t.TempDir()})
		f := NewRefusals(l, slog.New(slog.DiscardHandler))
		f.budget.AllowN(time.Now(), anonymousBurst)
		const minutes, perMinute = 4 * 60, 30
		for range minutes {
			for i := range perMinute {
				f.Add(api.AuditRecord{From: fmt.Sprint(i % 25), Status: 400, Reason: strings.Repeat("<", 100)})
			}
			testkit.Step(refusalWindow)
			f.flush(false)
		}
		f.flush(true)
		if limit := int64(anonymousPerDay/6 + 2048); l.size > limit {
			t.Errorf("four hours took %d bytes; want at most %d", l.size, limit)
		}
		f.Add(api.AuditRecord{Token: "t-1", Status: 403, Reason: strings.Repeat("<", 1000)})
		records, err := l.List(Filter{Limit: 1000})
		if err != nil || records[0].Token != "t-1" {
			t.Fatalf("the refusal of a known token is missing: %v", err)
		}
		calls := 0
		for _, r := range records[1:] {
			calls += max(r.Repeated, 1)
		}
		if calls != minutes*perMinute {
			t.Errorf("the log counts %d calls; want %d", calls, minutes*perMinute)
		}
	})
}

func TestAnonymousCallsDoNotHideAToken(t *testing.T) {
	l := openLog(t, Options{Dir: t.TempDir()})
	f := NewRefusals(l, slog.New(slog.DiscardHandler))
	for i := range 3 * maxRefusals {
		f.Add(api.AuditRecord{From: fmt.Sprint(i), Status: 401})
	}
	f.Add(api.AuditRecord{Token: "t-1", Status: 403})
	if got, err := l.List(Filter{Text: "t-1"}); err != nil || len(got) != 1 {
		t.Errorf("got %d records of the token, %v; want 1", len(got), err)
	}
}
