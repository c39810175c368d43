//go:build drill

package e2e

import (
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

const (
	// drillHistory is the healthy traffic before the scenes begin.
	drillHistory = 15 * time.Second
	// The summary names half of the incidents within drillMedian, and nine in ten within drillMost.
	drillMedian, drillMost = 20 * time.Second, 40 * time.Second
	// drillLength is how long the scenes play before the manager restarts, and drillRestart how
	// long after that.
	drillLength  = 80 * time.Second
	drillRestart = 45 * time.Second
)

// TestDrillIncidents is `make drill-incidents`. SCENES chooses scenes by a regular expression.
// HOLD names scenes to play until the drill is interrupted.
func TestDrillIncidents(t *testing.T) {
	if !testkit.FullLoad() {
		t.Skip("run make drill-incidents")
	}
	if names := os.Getenv("HOLD"); names != "" {
		holdDrill(t, names)
		return
	}
	names := os.Getenv("SCENES")
	if names == "" {
		names = ".*"
	}
	d := startDrill(t, names)
	t.Logf("%d scenes; this takes about three minutes", len(d.stages))
	d.watch(drillHistory, func() {})
	// Nodes report every ten seconds, and an incident can begin at any point between two reports.
	pace := time.NewTicker(10 * time.Second / time.Duration(len(d.stages)))
	defer pace.Stop()
	for _, s := range slices.Backward(d.stages) {
		s.began = time.Now()
		s.begin()
		testkit.Receive(t, pace.C)
	}
	d.watch(drillLength, func() {})

	t.Logf("%-16s %6s %6s  %s", "SCENE", "NAMED", "ALERT", "SENTENCE")
	var took []time.Duration
	for _, s := range d.stages {
		d.report(s)
		if s.want != "" && len(s.lines) > 0 {
			// A rollout that has failed meanwhile has taken over the line of its incident.
			took, s.key = append(took, s.named.Sub(s.began)), s.lines[0].Key
		}
	}
	slices.Sort(took)
	if len(took) >= 10 && (took[len(took)/2] > drillMedian || took[len(took)*9/10] > drillMost) {
		t.Errorf("named after %v; want half within %v, and nine in ten within %v", took, drillMedian, drillMost)
	}

	// An incident that lasts stays one line and one record over a restart of the manager.
	d.manager.stop(t)
	d.runManager()
	lost := map[string]bool{}
	d.watch(drillRestart, func() {
		for _, s := range d.stages {
			if s.want != "" && !slices.ContainsFunc(s.lines, func(t api.Trouble) bool { return t.Key == s.key }) {
				lost[s.name] = true
			}
		}
	})
	history, err := d.client.Incidents(t.Context(), time.Time{}, time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range d.stages {
		records := slices.DeleteFunc(slices.Clone(history), func(in api.Incident) bool { return !slices.Contains(in.Groups, s.group) })
		switch {
		case s.want == "" && (s.sentence != "" || len(records) > 0):
			t.Errorf("%s is not quiet: %s %+v", s.name, s.sentence, records)
		case s.want != "" && (lost[s.name] || len(s.lines) != 1):
			t.Errorf("%s after the restart: line lost: %v; lines: %+v", s.name, lost[s.name], s.lines)
		case strings.HasPrefix(s.key, "incident/") && (len(records) != 1 || records[0].Requests == 0):
			t.Errorf("%s: want one record with its requests; got %+v", s.name, records)
		}
	}
	t.Logf("after a restart of the manager, the history has %d incidents", len(history))
}

// watch looks once a second for a time.
func (d *drill) watch(length time.Duration, each func()) {
	for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(time.Second) {
		d.look()
		each()
	}
}

// report prints a scene's row of the table, and fails if the scene went wrong.
func (d *drill) report(s *stage) {
	t := d.t
	t.Helper()
	var lines []string
	for _, line := range s.lines {
		lines = append(lines, lineOf(line))
	}
	switch {
	case s.want == "" && s.sentence == "":
		t.Logf("%-16s %6s", s.name, "quiet")
		return
	case s.want == "":
		t.Errorf("%-16s %6s %6s  %s", s.name, "NOISE", "", s.sentence)
		return
	case s.named.IsZero():
		t.Errorf("%-16s %6s %6s  want %q; got %q", s.name, "MISSED", "", s.want, lines)
		return
	}
	took, alerted := s.named.Sub(s.began), "-"
	if alert, ok := d.alertOf(s.key); ok {
		alerted = fmt.Sprintf("%.0f s", alert.at.Sub(s.began).Seconds())
	} else if strings.HasPrefix(s.key, "incident/") {
		t.Errorf("%s: the webhook got no alert", s.name)
	}
	t.Logf("%-16s %4.0f s %6s  %s", s.name, took.Seconds(), alerted, s.sentence)
	switch {
	case took < 0:
		t.Errorf("%s: named %v before it began", s.name, -took.Round(time.Second))
	case len(lines) != 1:
		t.Errorf("%s: want one line; got %q", s.name, lines)
	case !regexp.MustCompile(s.finally).MatchString(lines[0]):
		t.Errorf("%s: got %q at the end; want %q", s.name, lines[0], s.finally)
	case s.lines[0].Incident != nil && s.lines[0].Incident.Kind == api.IncidentFailing && s.group != "": // the stand-in sends no spans
		if err := d.checkExamples(s.lines[0].Incident); err != nil {
			t.Errorf("%s: %v", s.name, err)
		}
	}
}

// holdDrill plays scenes for a person to look at.
func holdDrill(t *testing.T, names string) {
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt)
	defer stop()
	d := startDrill(t, names)
	login, err := d.client.LoginCode(ctx)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("open %s/login?code=%s", d.base, login.Code)
	t.Logf("or run: binnacle --manager %s --token-file %s/tokens/admin.token status", d.base, d.dir)
	d.watch(drillHistory, func() {})
	d.play()
	t.Log("playing; Ctrl-C ends it, and so do 25 minutes")
	select {
	case <-ctx.Done():
	case <-time.After(25 * time.Minute):
	}
}
