//go:build drill

package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// drillTarget is the share of mistakes that must be stopped, and of harmless changes that must pass.
const drillTarget = 0.95

// A drillFleet is a kind of group in which changes are tried. Each of its groups tries one change
// after the other, so every rollout comes soon after another.
type drillFleet struct {
	name                           string
	groups, nodes, endpoints, rate int
	// refused is the share of requests that backends refuse by chance.
	refused float64
	steps   string
	// Of CHANGES, the fleet tries the share changes. Of those, the share mistakes are mistakes.
	changes, mistakes float64
}

var drillFleets = []drillFleet{
	{"small", 6, 2, 20, 40, 0.02, "1/20s,100%/10s", 1, 0.5},
	{"wide", 1, 3, 1500, 150, 0.1, "1/30s,100%/10s", 0.1, 0},
}

// A trial is the way of one change through a preview and, if that lets it pass, through gates.
type trial struct {
	shopChange
	verdict api.PreviewVerdict
	// stoppedBy is empty if the rollout completed. said is the first finding, or the gate's reason.
	stoppedBy, said string
	harmed          int64
}

// TestDrillRollouts is `make drill-rollouts`. SEED draws the files and the changes, CHANGES says how
// many, and FLEETS chooses by a regular expression.
func TestDrillRollouts(t *testing.T) {
	if !testkit.FullLoad() {
		t.Skip("run make drill-rollouts")
	}
	seed := must(strconv.ParseUint(cmp.Or(os.Getenv("SEED"), fmt.Sprint(rand.Uint32())), 10, 64))
	changes := must(strconv.Atoi(cmp.Or(os.Getenv("CHANGES"), "120")))
	t.Logf("SEED=%d CHANGES=%d", seed, changes)
	for _, f := range drillFleets {
		if must(regexp.MatchString(os.Getenv("FLEETS"), f.name)) {
			t.Run(f.name, func(t *testing.T) { sumUp(t, f.play(t, seed, max(1, int(f.changes*float64(changes))/f.groups))) })
		}
	}
}

// play tries so many changes in each group.
func (f drillFleet) play(t *testing.T, seed uint64, changes int) []trial {
	c, trials := startManager(t), make([]trial, f.groups*changes)
	var wg sync.WaitGroup
	defer wg.Wait()
	t.Logf("%-8s %-52s %-12s %-8s %6s  %s", "", "CHANGE", "PREVIEW", "STOPPED", "HARMED", "WHY")
	for g := range f.groups {
		random := rand.New(rand.NewPCG(seed, uint64(g)))
		st, s := newStage(c, scene{name: fmt.Sprint(f.name, g)}), newShop(t, f, random)
		for range f.nodes {
			st.node(drillConfig())
		}
		st.balance(st.nodes...)
		s.open(t, st.nodes)
		wg.Go(func() {
			for i := range changes {
				tr := s.try(t, st, s.drawChange(random, random.Float64() < f.mistakes))
				t.Logf("%-8s %-52s %-12s %-8s %6d  %.200s", map[bool]string{true: "mistake", false: "harmless"}[tr.mistake], tr.name, tr.verdict, tr.stoppedBy, tr.harmed, tr.said)
				trials[g*changes+i] = tr
			}
			if n := s.repeated.Load(); n > 0 {
				t.Errorf("%s: %d writes were repeated, among %d requests", st.name, n, s.sent.Load())
			}
		})
	}
	return trials
}

// try does what a pipeline does, with the default settings of a preview. It accepts a change that is
// meant to let clients in.
func (s *shop) try(t *testing.T, st *stage, c shopChange) trial {
	run := func(config object, args ...string) (stdout, last string, code int) {
		file := st.write("krakend.json", must(json.Marshal(config)))
		stdout, stderr, code := st.c.cli(slices.Concat([]string{"config"}, args, []string{"--group", st.name, file})...)
		lines := strings.Split(strings.TrimSpace(stderr), "\n")
		if code != 0 {
			last = lines[len(lines)-1]
		}
		return stdout, last, code
	}
	tr := trial{shopChange: c}
	s.broken.Store(int64(c.broken))
	if _, why, code := run(c.before, "push", "--yes", "--rollout=all", "--expect=anything"); code != 0 {
		t.Errorf("%s: the revision before it: %s", c.name, why)
	}
	harmed := s.harmed.Load()
	stdout, why, code := run(c.after, "preview", "-o", "json")
	var p api.Preview
	if err := json.Unmarshal([]byte(stdout), &p); err != nil {
		t.Errorf("%s: no preview: %s", c.name, why)
	}
	if n := s.harmed.Load() - harmed; n > 0 {
		t.Errorf("%s: %d requests were harmed during the preview", c.name, n)
	}
	tr.verdict, tr.said = p.Verdict, firstFinding(p)
	if code != 0 && !c.opens {
		tr.stoppedBy = "preview"
	} else if _, why, code = run(c.after, "push", "--yes", "--rollout=steps", "--steps", s.steps, "--inconclusive=abort"); code != 0 {
		tr.stoppedBy, tr.said = "gate", lastVerdict(t, st, why)
	}
	tr.harmed = s.harmed.Load() - harmed
	return tr
}

// lastVerdict returns the reason of the last gate in the group's newest rollout, or else why.
func lastVerdict(t *testing.T, st *stage, why string) string {
	var newest api.Rollout
	for _, r := range must(st.c.client.Rollouts(t.Context())) {
		if r.Group == st.group && r.Strategy == "steps" && r.Started.After(newest.Started) {
			newest = r
		}
	}
	for i, step := range newest.Steps {
		if step.Verdict != nil {
			why = fmt.Sprintf("step %d: %s", i+1, step.Verdict.Reason)
		}
	}
	return why
}

func firstFinding(p api.Preview) string {
	for _, e := range p.Endpoints {
		if len(e.Differences) > 0 {
			return e.Differences[0].Text
		} else if len(e.Notes) > 0 {
			return e.Notes[0]
		}
	}
	return ""
}

func sumUp(t *testing.T, trials []trial) {
	score := func(what string, target float64, among, good func(trial) bool) {
		all := slices.DeleteFunc(slices.Clone(trials), func(tr trial) bool { return !among(tr) })
		n, of := len(slices.DeleteFunc(slices.Clone(all), func(tr trial) bool { return !good(tr) })), len(all)
		t.Logf("%s: %d of %d", what, n, of)
		if float64(n) < target*float64(of) {
			t.Errorf("the target is %.0f %%", 100*target)
		}
	}
	stopped := func(tr trial) bool { return tr.stoppedBy != "" }
	reached, unreached := func(tr trial) bool { return tr.mistake && tr.reached }, func(tr trial) bool { return tr.mistake && !tr.reached }
	score("mistakes that traffic or an example reaches, stopped", drillTarget, reached, stopped)
	score("  by the preview", 0, reached, func(tr trial) bool { return tr.stoppedBy == "preview" })
	score("other mistakes, stopped or named as untested", 1, unreached, func(tr trial) bool { return stopped(tr) || tr.verdict == api.PreviewPartial })
	score("  stopped", 0, unreached, stopped)
	score("harmless changes, completed without a person", drillTarget, func(tr trial) bool { return !tr.mistake && !tr.opens }, func(tr trial) bool { return !stopped(tr) })
	score("repairs that let rejected clients in, shown as breaking and then completed", drillTarget,
		func(tr trial) bool { return tr.opens }, func(tr trial) bool { return tr.verdict == api.PreviewBreaking && !stopped(tr) })
}
