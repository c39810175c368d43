package rollout

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

func TestAnswerOf(t *testing.T) {
	at := time.Unix(1000, 0)
	entry := func(sha, err string) *api.LedgerEntry {
		return &api.LedgerEntry{RevisionRef: api.RevisionRef{SHA256: sha}, Time: at, Error: err}
	}
	f := func(attempted, applied *api.LedgerEntry, stale time.Time, want answer) {
		t.Helper()
		if got := answerOf("new", attempted, applied, stale); got != want {
			t.Errorf("answerOf(%+v, %+v): got %d; want %d", attempted, applied, got, want)
		}
	}
	never := time.Time{}
	f(nil, nil, never, pending)
	f(nil, entry("old", ""), never, pending)
	f(entry("new", ""), entry("old", ""), never, pending) // under way
	f(entry("new", ""), entry("new", ""), never, confirmed)
	f(entry("new", "bad"), entry("old", ""), never, refused)
	f(entry("new", "bad"), entry("old", ""), at, pending) // that was before
	f(entry("new", "bad"), entry("old", ""), at.Add(-time.Second), refused)
	f(entry("other", "bad"), entry("old", ""), never, pending)
	f(entry("other", "bad"), entry("new", ""), never, confirmed)
}
