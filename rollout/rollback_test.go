package rollout

import (
	"testing"

	"github.com/binnacle-project/binnacle"
)

func TestRollbackTarget(t *testing.T) {
	done := func(from, to binnacle.Revision) pastRollout { return pastRollout{From: from, To: to, Completed: true} }
	back := func(from, to binnacle.Revision) pastRollout {
		return pastRollout{From: from, To: to, Completed: true, Rollback: true}
	}
	failed := func(from, to binnacle.Revision) pastRollout { return pastRollout{From: from, To: to} }
	f := func(desired, want binnacle.Revision, history ...pastRollout) {
		t.Helper()
		if got := rollbackTarget(history, desired); got != want {
			t.Errorf("rollbackTarget(%v, %d): got %d; want %d", history, desired, got, want)
		}
	}
	f(0, 0)
	f(1, 0, done(0, 1))
	f(2, 1, done(0, 1), done(1, 2))
	f(2, 1, done(0, 1), failed(1, 2))
	f(3, 1, done(0, 1), failed(1, 2), done(2, 3))
	f(1, 0, done(0, 1), done(1, 2), back(2, 1))             // 2 was rolled back: not forward again
	f(2, 1, done(0, 1), done(1, 2), done(2, 3), back(3, 2)) // further back
	f(1, 0, done(0, 1), done(1, 2), done(2, 3), back(3, 2), back(2, 1))
	f(3, 2, done(0, 1), done(1, 2), back(2, 1), done(1, 2), done(2, 3)) // 2 was tried again and held

	lost := func(to binnacle.Revision) pastRollout { return pastRollout{To: to, Completed: true, ServedAs: to} }
	f(5, 4, done(0, 1), done(1, 2), lost(3), lost(4), done(4, 5))
	f(2, 1, done(0, 1), done(1, 2), done(2, 3), lost(2))          // a lost rollback
	f(3, 2, done(0, 2), lost(4), lost(3))                         // one that a node has missed
	f(2, 3, done(0, 1), done(1, 3), lost(2))                      // 2 had waited, and was no rollback
	f(2, 1, done(0, 1), done(1, 2), lost(3), lost(4), back(4, 2)) // 3 was returned late
}
