package lastcall

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func start(t *testing.T, store *state.Store) (l *Log, stop func()) {
	l, err := Open(t.Context(), store, testkit.Log(t))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { l.Run(ctx) })
	stop = func() { cancel(); wg.Wait() }
	t.Cleanup(stop)
	return l, stop
}

func TestAnOutcomeBelongsToItsAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, old, changed := statetest.Memory(t), AddressOf("a", "b"), AddressOf("ab")
		leader, stop := start(t, store)
		follower, _ := start(t, store)
		accepted := time.Now().UTC()
		leader.Note(old, nil)
		synctest.Wait()
		leader.Note(old, errors.New("archived")) // It comes before the next write is due.
		stop()

		restarted, _ := start(t, store)
		synctest.Wait()
		for _, l := range []*Log{leader, follower, restarted} {
			if got := l.Last(old); !got.Accepted.Equal(accepted) || got.Error != "archived" {
				t.Errorf("got %+v; want the refusal, and the time of the call before it", got)
			}
			if got := l.Last(changed); got != (Outcome{}) {
				t.Errorf("another address: got %+v; want no call", got)
			}
		}
		follower.Note(old, nil)
		synctest.Wait()
		if got := restarted.Last(old); got.Error != "" {
			t.Errorf("after another manager's success: got %+v; want no error", got)
		}
	})
}

func TestTheOldestOutcomesAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := start(t, statetest.Memory(t))
		for i := range maxOutcomes + 2 {
			l.Note(AddressOf(strconv.Itoa(i)), nil)
			testkit.Step(writeEvery)
		}
		if first, third := l.Last(AddressOf("0")), l.Last(AddressOf("2")); first.Calls != 0 || third.Calls != 1 {
			t.Errorf("got %+v and %+v; want only the first forgotten", first, third)
		}
	})
}
