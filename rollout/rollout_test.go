package rollout

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

func TestAnswerOf(t *testing.T) {
	at := time.Unix(1000, 0)
	entry := func(sha, err string) *api.LedgerEntry {
		return &api.LedgerEntry{RevisionRef: api.RevisionRef{Number: 1, SHA256: sha}, Time: at, Error: err}
	}
	f := func(attempted, applied *api.LedgerEntry, stale time.Time, want answer) {
		t.Helper()
		if got := answerOf("new", attempted, applied, stale); got != want {
			t.Errorf("answerOf(%+v, %+v): got %d; want %d", attempted, applied, got, want)
		}
	}
	never := time.Time{}
	f(nil, nil, never, answerPending)
	f(nil, entry("old", ""), never, answerPending)
	f(entry("new", ""), entry("old", ""), never, answerPending) // under way
	f(entry("new", ""), entry("new", ""), never, answerConfirmed)
	f(entry("new", "bad"), entry("old", ""), never, answerRefused)
	f(entry("new", "bad"), entry("old", ""), at, answerPending) // that was before
	f(entry("new", "bad"), entry("old", ""), at.Add(-time.Second), answerRefused)
	f(entry("other", "bad"), entry("old", ""), never, answerPending)
	f(entry("other", "bad"), entry("new", ""), never, answerConfirmed)

	ownFile := &api.LedgerEntry{RevisionRef: api.RevisionRef{SHA256: "new"}, Time: at}
	f(ownFile, ownFile, never, answerPending)
	f(entry("new", "bad"), ownFile, never, answerRefused)
}
