package events_test

import (
	"crypto/rand"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestManagersShareOneLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const each, keep = 100, 250
		var logs []*events.Log
		var wg sync.WaitGroup
		for _, r := range statetest.Replicas(t, 3, 30*time.Millisecond) {
			r.Fence() // followers append too
			l, err := events.Open(t.Context(), events.Options{Store: r.Store, Keep: keep})
			if err != nil {
				t.Fatal(err)
			}
			go l.Run(t.Context())
			logs = append(logs, l)
			wg.Go(func() {
				for range each {
					if _, err := l.Append(t.Context(), api.Event{Kind: events.NodeJoined, Message: rand.Text()}); err != nil {
						t.Error(err)
					}
					time.Sleep(10 * time.Millisecond)
				}
			})
		}
		wg.Wait()
		testkit.Step(time.Second)
		want, _ := logs[0].List(t.Context(), events.Filter{})
		if len(want) != keep || want[keep-1].ID != 3*each {
			t.Fatalf("%d events; want the newest %d of %d", len(want), keep, 3*each)
		}
		for i, l := range logs {
			got, _ := l.List(t.Context(), events.Filter{})
			if !slices.EqualFunc(got, want, func(a, b api.Event) bool { return a.ID == b.ID && a.Message == b.Message }) {
				t.Errorf("manager %d lists other events than the first", i)
			}
		}
	})
}
