package clock

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/observe/intake"
)

const twoYears = 730 * 24 * time.Hour

func TestAJumpAgesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		var ahead time.Duration
		var d *Date
		restart := func() {
			var err error
			if d != nil {
				err = d.Save()
			}
			if err == nil {
				d, err = open(dir, slog.New(slog.DiscardHandler), func() time.Time { return time.Now().Add(ahead).Round(0) })
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		want := func(when string, aged time.Time, doubt time.Duration) {
			t.Helper()
			if !d.Aged().Equal(aged) || d.Doubt() != doubt {
				t.Errorf("%s: got %v and a doubt of %v; want %v and %v", when, d.Aged(), d.Doubt(), aged, doubt)
			}
		}
		restart()
		time.Sleep(time.Hour)
		want("while it runs", time.Now(), 0)

		jumped := time.Now()
		ahead = twoYears
		want("after a jump", time.Now(), twoYears)
		restart()
		time.Sleep(time.Hour)
		want("after a restart and an hour", time.Now(), twoYears)

		ahead = 0
		want("when the clock is right again", time.Now(), 0)
		if got := d.takeWrongTimes(); len(got) != 1 || !got[0][0].Equal(jumped) || !got[0][1].Equal(time.Now()) {
			t.Errorf("got the wrong times %v; want the last hour", got)
		}

		ahead = -twoYears
		want("after a jump back", time.Now().Add(ahead), ahead)
		ahead = twoYears
		if err := d.Confirm(); err != nil {
			t.Fatal(err)
		}
		restart()
		want("once it is confirmed", time.Now().Add(ahead), 0)
	})
}

func TestTheDateOfAnOlderVersionIsThatOfItsFiles(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "state")
	stopped := time.Now().Add(-twoYears).Truncate(time.Second)
	if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Chtimes(file, stopped, stopped)); err != nil {
		t.Fatal(err)
	}
	d, err := Open(dir, slog.New(slog.DiscardHandler))
	if err != nil || d.Aged().Sub(stopped) > time.Hour {
		t.Errorf("got %v, %v; want %v", d.Aged(), err, stopped)
	}
}

func TestWhoConfirms(t *testing.T) {
	right, wrong, stock := intake.Clock{Managed: true}, intake.Clock{Managed: true, Behind: twoYears}, intake.Clock{}
	for i, c := range []struct {
		clocks []intake.Clock
		want   bool
	}{{nil, false}, {[]intake.Clock{stock}, false}, {[]intake.Clock{right}, true}, {[]intake.Clock{right, wrong}, false}, {[]intake.Clock{right, right, wrong}, true}} {
		if got := nodesAgree(c.clocks); got != c.want {
			t.Errorf("nodes %d: got %v; want %v", i, got, c.want)
		}
	}

	self, peer := api.Manager{Self: true, Version: "1"}, api.Manager{Version: "1"}
	off, silent := api.Manager{Version: "1", Clock: 86_400}, api.Manager{Version: "1", SilentSince: time.Now()}
	for i, c := range []struct {
		managers []api.Manager
		want     bool
	}{{[]api.Manager{self}, false}, {[]api.Manager{self, silent}, false}, {[]api.Manager{self, peer, off}, true}, {[]api.Manager{self, off, off}, false}} {
		if got := managersAgree(c.managers); got != c.want {
			t.Errorf("managers %d: got %v; want %v", i, got, c.want)
		}
	}
}

func TestTroubles(t *testing.T) {
	slow := intake.Clock{Node: "n1", Managed: true, Behind: 2 * time.Minute}
	for _, c := range []struct {
		doubt  time.Duration
		clocks []intake.Clock
		want   string
	}{
		{time.Hour, []intake.Clock{{Node: "n1"}}, ""},
		{twoYears, nil, "The manager's clock has moved on by 730 days"},
		{0, []intake.Clock{slow, {Node: "n2"}}, "gw-1 has a clock that is 2 minutes behind the manager's"},
		{0, []intake.Clock{slow, slow, {Node: "n2"}}, "The manager's clock is 2 minutes ahead of that of 2 gateways"},
	} {
		var lines []string
		for _, trouble := range troubles(c.doubt, c.clocks, []api.Node{{ID: "n1", Name: "gw-1"}}) {
			lines = append(lines, trouble.Subject+" "+trouble.Text)
		}
		if got := strings.Join(lines, "\n"); !strings.HasPrefix(got, c.want) || len(lines) != min(len(c.want), 1) {
			t.Errorf("got %q; want %q", got, c.want)
		}
	}
}
