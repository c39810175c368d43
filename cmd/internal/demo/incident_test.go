package demo

import (
	"context"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestPlay(t *testing.T) {
	dir := t.TempDir()
	refused := func(dir, name, want string) {
		t.Helper()
		if err := Play(dir, name, io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Play(%s): got %v; want %q", name, err, want)
		}
	}
	refused(dir, keys, "no demo runs in")
	refused(filepath.Join(dir, "missing"), keys, "no demo runs in")
	unlock, err := lockDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer unlock()
	refused(dir, "fire", "want one of outage, hang")

	synctest.Test(t, func(t *testing.T) {
		var s *scene
		follow := func(first string) (stop func()) {
			ctx, cancel := context.WithCancel(t.Context())
			s = new(scene)
			go s.follow(ctx, dir, first, t.Logf)
			return func() { cancel(); synctest.Wait() }
		}
		after := func(d time.Duration, want string) {
			t.Helper()
			testkit.Step(d)
			if !s.is(want) {
				t.Errorf("got incident %v; want %v", s.incident.Load(), want)
			}
		}
		play := func(name string) {
			t.Helper()
			if err := Play(dir, name, io.Discard); err != nil {
				t.Fatal(err)
			}
			after(incidentPoll, name)
		}

		stop := follow(outage)
		after(incidentDelay-time.Second, noIncident)
		after(2*time.Second, outage)
		play(noIncident)
		stop()

		defer follow(outage)()
		play(keys)
		after(2*incidentDelay, keys) // the user's choice replaces the planned incident
	})
}
