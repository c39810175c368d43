package deploys

import (
	"fmt"
	"math"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
)

func TestAThinVerdictSaysWhatItSaw(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		var second, sent int
		w.clients = func() []request {
			second++
			switch {
			case second == 100:
				return []request{{checkout, http.StatusOK, 0.03}}
			case second%5 == 0:
				return []request{{"GET /products/{id}", http.StatusOK, 0.03}}
			}
			return nil
		}
		w.startManager()
		defer w.stopManager()
		w.add(1, v1)
		w.play(180)
		w.recreate(build{"v2", func(r *request) {
			r.seconds += 0.03
			sent++
		}})
		w.awaitVerdict()

		d := w.deploys()[0]
		s := d.Seen
		if d.Result != api.VerdictInconclusive || s.UsualEndpoints != 2 || s.CalledEndpoints != 1 {
			t.Fatalf("got %s with %+v; want an inconclusive verdict that saw 1 of 2 endpoints", d.Result, s)
		}
		// The verdict follows its last look by up to two exports.
		if math.Abs(s.After.Requests-float64(sent)) > 4 {
			t.Errorf("got %v requests; want about the %d that were sent", s.After.Requests, sent)
		}
		before, after := s.Before.Latency.P50, s.After.Latency.P50
		if before < 0.02 || before > 0.05 || after < 0.05 || after > 0.075 {
			t.Errorf("got the medians %v and %v; want the buckets of 30 and 60 ms", before, after)
		}
		want := fmt.Sprintf(`had %.0f requests and reached 1 of 2 usual endpoints: 0 failed.*median 50 to 75 ms.*old ones.*median 20 to 50 ms`, s.After.Requests)
		if !regexp.MustCompile(want).MatchString(s.Text) {
			t.Errorf("got %q; want it to match %q", s.Text, want)
		}
	})
}

func TestARateOfADeployDividesByTheTimeThatWasSeen(t *testing.T) {
	for i := range 20 {
		secondOfStep := i / 2
		synctest.Test(t, func(t *testing.T) {
			const perSecond = 5
			w := newWorld(t, 1)
			w.sharesAddress = i%2 == 1
			w.clients = func() []request { return slices.Repeat([]request{{checkout, http.StatusOK, 0.03}}, perSecond) }
			w.startManager()
			defer w.stopManager()
			w.add(1, v1)
			w.play(180 + secondOfStep)
			w.recreate(build{version: "v2"})
			w.awaitVerdict()

			s := w.deploys()[0].Seen
			before, after := s.Before.Requests/s.BeforeSeconds, s.After.Requests/s.AfterSeconds
			if isRight := math.Abs(before-perSecond) < 0.1 && math.Abs(after-perSecond) < 0.1; !isRight {
				t.Errorf("a deploy in second %d, at the same address %t: got %.2f and %.2f requests a second; want %d", secondOfStep, w.sharesAddress, before, after, perSecond)
			}
		})
	}
}

func TestBeforeHoldsOnlyTheReplacedVersion(t *testing.T) {
	broken := build{"v2", breaks}
	rollBack := func(w *world) {
		w.recreate(broken)
		w.awaitVerdict()
		w.recreate(v1)
		w.awaitVerdict()
	}
	next := build{version: "v3"}
	for name, play := range map[string]func(*world){
		"rollback": func(w *world) {
			rollBack(w)
			w.recreate(next)
		},
		"rollback and a restart of the manager": func(w *world) {
			rollBack(w)
			w.stopManager()
			w.startManager()
			w.play(30)
			w.recreate(next)
		},
		"rollback and a restart of all": func(w *world) {
			rollBack(w)
			w.stopManager()
			w.recreate(next)
			w.startManager()
		},
		"hasty rollback": func(w *world) {
			w.recreate(broken)
			w.awaitVerdict()
			w.roll(v1, 25)
			w.recreate(next)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1)
				w.sharesAddress = true
				w.startManager()
				defer func() { w.stopManager() }()
				w.add(1, v1)
				w.play(90)
				play(w)
				w.awaitVerdict()
				all := w.deploys()
				d := all[len(all)-1]
				if d.Version != "v3" || d.PreviousVersion != "v1" || d.Seen.Before.Requests == 0 || d.Seen.Before.Failed > 0 {
					t.Errorf("got %s from %s: %s; want v3 from v1, which never failed", d.Version, d.PreviousVersion, d.Seen.Text)
				}
			})
		})
	}
}

func TestAVerdictWithLongNamesFitsItsEvent(t *testing.T) {
	name := strings.Repeat("<", maxText) // JSON needs six bytes for each.
	d := api.Deploy{Seen: new(api.DeploySeen)}
	for range maxFindings {
		d.Harm = append(d.Harm, api.DeployFinding{Endpoint: name})
		d.Seen.Endpoints = append(d.Seen.Endpoints, api.DeployEndpoint{Endpoint: name}, api.DeployEndpoint{Endpoint: name})
	}
	d.Shared, d.Notices = d.Harm, d.Harm
	data := must(encode(d))
	got, _ := deployOf(api.Event{Data: data})
	if len(data) > events.MaxEventBytes || len(got.Harm) == 0 || len(got.Seen.Endpoints)+got.Seen.MoreEndpoints != len(d.Seen.Endpoints) {
		t.Errorf("got %d bytes with %d findings and %d more endpoints", len(data), len(got.Harm), got.Seen.MoreEndpoints)
	}
}
