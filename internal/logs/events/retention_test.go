package events_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
)

func TestTurnoverDisplacesOnlyTurnover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := statetest.Memory(t)
		l, _ := open(t, s, 2)
		follower, _ := open(t, s, 2)
		go follower.Run(t.Context())
		for _, kind := range []string{
			events.RevisionCreated, events.RolloutCompleted,
			events.NodeEnrolled, events.NodeJoined, events.NodeLeft, events.NodeForgotten,
		} {
			add(t, l, api.Event{Kind: kind})
		}
		check := func(want string) {
			t.Helper()
			time.Sleep(time.Second)
			reopened, _ := open(t, s, 2)
			for name, l := range map[string]*events.Log{"writer": l, "follower": follower, "reopened": reopened} {
				if got, _ := l.List(t.Context(), events.Filter{}); strings.TrimSpace(ids(got)) != want {
					t.Errorf("%s: got the events %s; want %s", name, ids(got), want)
				}
			}
		}
		check("1 2 5 6")
		add(t, l, api.Event{Kind: events.RevisionCreated})
		check("2 5 6 7")
	})
}
