package rollout

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// maxNamedExamples bounds the examples that a message names.
const maxNamedExamples = 3

// exam is the run of a revision's examples on the canary. The canary runs them in a separate
// process before it gets the revision, so a failure harms no client. An exam is not stored: a
// new leader repeats it, unless a node has the revision already.
type exam struct {
	done chan struct{}
	// These are set before done is closed. summary is empty if the revision has no examples.
	failed  bool
	summary string
}

// examine starts the exam of a rollout that is about to choose its first canary, and returns
// it. It returns nil if the rollout needs none. The caller holds db.writeMu.
func (s *stepsStrategy) examine(ctx context.Context, r *rollout, alive []candidate, left map[binnacle.NodeID]bool, at time.Time) *exam {
	if r.exam != nil {
		return r.exam
	}
	s.db.mu.Lock()
	g, to := r.rec.Group, r.rec.To
	var m move
	if !r.rec.Rollback && !r.rec.Guarded && r.rec.State != api.RolloutRollingBack && len(s.db.groupLocked(g).steps.Nodes) == 0 {
		m = s.viewLocked(r, alive, left, at).next()
	}
	s.db.mu.Unlock()
	if m.Kind != moveAssign || len(m.Nodes) == 0 {
		return nil
	}
	e := &exam{done: make(chan struct{})}
	r.exam = e
	_, config, err := s.trier.revisions.read(ctx, g, to)
	if err != nil || !bytes.Contains(config, []byte(krakendfile.Examples)) { // no node can fetch it either
		close(e.done)
		return e
	}
	s.trier.exams.Go(func() {
		defer s.db.wakeRun()
		defer close(e.done)
		e.failed, e.summary = s.trier.runExamples(ctx, g, m.Nodes[0], config)
	})
	return e
}

// runExamples prefers the canary. A failure to run them stops no rollout, but the summary says so.
func (tr *trier) runExamples(ctx context.Context, g binnacle.Group, canary binnacle.NodeID, config []byte) (failed bool, summary string) {
	node, err := tr.choose(g, string(canary))
	if err != nil {
		node, err = tr.choose(g, "")
	}
	var report api.TryReport
	if err == nil {
		report, err = tr.ask(ctx, api.TryOrder{Node: node, Config: config})
	}
	if err == nil && report.Error != "" {
		err = errors.New(report.Error)
	}
	if err != nil {
		return false, fmt.Sprintf("the examples are untested: %.500s", err)
	}
	by := map[string][]string{}
	for _, r := range report.Examples {
		by[r.Outcome] = append(by[r.Outcome], fmt.Sprintf("%.200s, example %.100s: %.300s", r.Endpoint, r.Name, r.Detail))
	}
	named := func(list []string) string {
		return strings.Join(list[:min(len(list), maxNamedExamples)], "; ") + andMore(max(0, len(list)-maxNamedExamples))
	}
	if list := by[api.ExampleFailed]; len(list) > 0 {
		return true, fmt.Sprintf("%s failed on node %s, before any client got the revision: %s", words.Count(len(list), "example"), node, named(list))
	}
	summary = fmt.Sprintf("%d of %s passed on node %s", len(by[api.ExamplePassed]), words.Count(len(report.Examples), "example"), node)
	if list := by[api.ExampleUntested]; len(list) > 0 {
		summary += "; untested: " + named(list)
	}
	return false, summary
}

// examined returns the move of a rollout with an exam in place of m.
func (e *exam) examined(c *change, r *rollout, v stepsView, m move) move {
	if e == nil || m.Kind != moveAssign || len(v.Assigned) > 0 {
		return m
	}
	select {
	case <-e.done:
	default:
		return move{Reason: "the canary runs the revision's examples"}
	}
	switch {
	case e.failed:
		return move{Kind: moveRollBack, Reason: e.summary}
	case e.summary != "" && !slices.ContainsFunc(v.Steps, func(s api.RolloutStep) bool { return len(s.Added) > 0 }):
		c.record(events.RolloutStep, r.rec.Rollout, "manager", c.withNamesLocked(e.summary))
	}
	return m
}
