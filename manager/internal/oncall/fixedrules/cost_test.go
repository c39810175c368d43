package fixedrules

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/testing/tallytest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
)

// readTime is what each read of a largeFleet takes.
const readTime = 20 * time.Millisecond

// A largeFleet is a store of traffic that takes its time, with the rules that fire on it.
type largeFleet struct {
	tallytest.Store

	mu        sync.Mutex // guards what follows
	busy      time.Duration
	firing    map[episodes.Rule]Inquiry
	incidents map[episodes.Rule]episodes.Steady
}

func (f *largeFleet) Traffic() tally.Store { return f }

func (f *largeFleet) Sum(ctx context.Context, s tally.Selection) ([]tally.Sum, error) {
	time.Sleep(readTime)
	f.mu.Lock()
	f.busy += readTime
	f.mu.Unlock()
	return f.Store.Sum(ctx, s)
}

// busyWithin lets some time pass, and returns the part of it that reads have taken.
func (f *largeFleet) busyWithin(d time.Duration) float64 {
	f.mu.Lock()
	f.busy = 0
	f.mu.Unlock()
	testkit.Step(d)
	f.mu.Lock()
	defer f.mu.Unlock()
	return float64(f.busy) / float64(d)
}

// fail stores half an hour before and after now, in which a backend fails from a time on. It fires that backend's rule.
func (f *largeFleet) fail(backend binnacle.BackendID, since time.Time) episodes.Rule {
	const reach = 30 * time.Minute

	now := time.Now().Truncate(tally.Step)
	for at := now.Add(-reach); at.Before(now.Add(reach)); at = at.Add(tally.Step) {
		x := &tally.Export{Group: "shop", Node: "gw-1", Since: at, Until: at.Add(tally.Step)}
		k := tally.Key{Method: "GET", Route: "/" + string(backend), Status: 200}
		if !at.Before(since) {
			k.Status = 500
			k.Outcome = binnacle.Error
			explained := k
			explained.Reason = reason.ConnectionRefused
			explained.Backend = backend
			x.Irregular = []tally.Count{{Key: explained, N: 20}}
		}
		x.Responses = []tally.Timed{{Count: tally.Count{Key: k, N: 20}, Latency: []tally.Bucket{{N: 20}}}}
		f.Add(x)
	}
	labels := map[string]string{"alertname": alerting.GroupBackendErrorsRule, binnacle.LabelGroup: "shop", "server_address": string(backend)}
	a := api.Alert{Labels: labels, Since: now, Redundant: true}
	f.mu.Lock()
	defer f.mu.Unlock()
	rule, _ := RuleOf(a)
	f.firing[rule] = Inquiry{Alert: a, Fires: true, IsRaised: true}
	return rule
}

// follow takes the rounds of a Watcher.
func (f *largeFleet) follow(t *testing.T) {
	var found Findings
	var state episodes.State
	for sleep.For(t.Context(), tally.Step) == nil {
		f.mu.Lock()
		round := Round{Now: time.Now(), Traffic: f, Inquiries: maps.Clone(f.firing), Incidents: state.Steady}
		f.mu.Unlock()
		found, _ = Find(t.Context(), found, round) // The store does not fail.
		facts := episodes.Facts{Now: round.Now, SteadyFindings: map[episodes.Rule]episodes.SteadyFinding{}}
		for rule, one := range found.ByRule {
			facts.SteadyFindings[rule] = one.SteadyFinding
		}
		state = episodes.Make(state, facts)
		f.mu.Lock()
		f.incidents = state.Steady
		f.mu.Unlock()
	}
}

func (f *largeFleet) isTold(rule episodes.Rule) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.incidents[rule].Severity == api.Critical
}

func TestAnOutageOfManyBackendsCostsLittleAndDelaysNoIncident(t *testing.T) {
	const (
		backends = 30
		maxBusy  = 0.02
		round    = tally.Step + 5*time.Second
	)
	for name, c := range map[string]struct {
		age time.Duration
		// waitsFor is how much longer the failures are left to the detector.
		waitsFor time.Duration
	}{
		"steady": {age: time.Hour},
		"new":    {age: 2 * time.Minute, waitsFor: detectedWithin - 2*time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &largeFleet{firing: map[episodes.Rule]Inquiry{}}
				var running sync.WaitGroup
				running.Go(func() { f.follow(t) })
				t.Cleanup(running.Wait)
				begin := time.Now()
				var last episodes.Rule
				for i := range backends {
					last = f.fail(binnacle.BackendID(fmt.Sprint("backend-", i)), begin.Add(-c.age))
				}
				testkit.Step(round)
				if got := f.isTold(last); got != (c.waitsFor == 0) {
					t.Errorf("after one round: got an incident %v", got)
				}
				if busy := f.busyWithin(5 * time.Minute); busy > maxBusy {
					t.Errorf("reads took %.1f %% of the time; want at most %v %%", 100*busy, 100*maxBusy)
				}

				// One of these alerts comes early in a rest.
				for i := range 3 {
					further := f.fail(binnacle.BackendID(fmt.Sprint("further-", i)), begin.Add(-time.Hour))
					testkit.Step(round)
					if !f.isTold(further) {
						t.Errorf("further alert %d has no incident after one round", i)
					}
				}
				testkit.Step(max(0, time.Until(begin.Add(c.waitsFor+round))))
				if !f.isTold(last) {
					t.Error("there is no incident one round after the detector's time")
				}
			})
		})
	}
}
