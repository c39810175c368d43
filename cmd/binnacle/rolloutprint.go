package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// follower follows a rollout. Its fields are for those for which no person waits.
type follower struct {
	inconclusive string // the value of --inconclusive
	patience     patience
}

// next returns the rollout's next state, after deciding a gate that asks.
func (f follower) next(ctx context.Context, w io.Writer, c *api.Client, id string) (api.Rollout, error) {
	ro, err := c.Rollout(ctx, id)
	promote := func(ctx context.Context, id string) (api.Rollout, error) { return c.PromoteStep(ctx, id, ro.Step+1) }
	decide := map[string]func(context.Context, string) (api.Rollout, error){"promote": promote, "abort": c.AbortRollout}[f.inconclusive]
	if err != nil || decide == nil || ro.State != api.RolloutRunning || len(ro.Steps) == 0 || ro.Steps[ro.Step].State != api.StepAsking {
		return ro, err
	}
	printf(w, "the gate of step %d lacks evidence, and --inconclusive is %s\n", ro.Step+1, f.inconclusive)
	decided, err := decide(ctx, id)
	if p, ok := errors.AsType[*api.Problem](err); ok && p.Status == http.StatusConflict { // the rollout has moved on
		return ro, nil
	}
	return decided, err
}

// follow prints a line per change of a rollout until it ends. It returns the last state that it saw.
// The caller has named the drafts that ro has left out so far.
func (f follower) follow(ctx context.Context, w io.Writer, c *api.Client, ro api.Rollout) (api.Rollout, error) {
	began := time.Now()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	var last string
	named := ro.LeftOut
	for {
		if line := progress(ro); line != last {
			printf(w, "%6.1f s  rollout %s: %s\n", time.Since(began).Seconds(), ro.ID, line)
			last = line
		}
		if ro.State.Ended() {
			break
		}
		select {
		case <-ctx.Done():
			return ro, fmt.Errorf("stopped waiting, but the rollout continues (`binnacle rollout watch %s`): %w", ro.ID, context.Cause(ctx))
		case <-tick.C:
		}
		var next api.Rollout
		if err := f.patience.do(ctx, w, func() (err error) { next, err = f.next(ctx, w, c, ro.ID); return err }); err != nil {
			return ro, err
		}
		ro = next
	}
	printFindings(w, ro)
	printLeftOutBy(w, ro, named)
	if len(ro.Refused) > 0 {
		names := namesOfNodes(ctx, c)
		for _, id := range slices.Sorted(maps.Keys(ro.Refused)) {
			printf(w, "  %s: %s\n", names.of(id), ro.Refused[id])
		}
	}
	if ro.State != api.RolloutCompleted {
		if len(ro.Steps) > 0 && ro.Steps[ro.Step].Verdict != nil {
			printf(w, "  `binnacle rollout status %s --evidence` shows what the gate measured\n", ro.ID)
		}
		return ro, fmt.Errorf("%w: %s: %s", errRollout, ro.State, binnacle.Line(ro.Reason))
	}
	printMissed(ctx, w, c, ro)
	return ro, nil
}

// printMissed names the serving nodes that a completed rollout has not reached, or that could not save it.
func printMissed(ctx context.Context, w io.Writer, c *api.Client, ro api.Rollout) {
	nodes, err := c.Nodes(ctx)
	if err != nil {
		printf(w, "warning: could not check for nodes that missed the rollout: %v\n", err)
	}
	for _, n := range nodes {
		for _, cond := range n.Conditions {
			switch {
			case n.Group != ro.Group:
			case cond.Kind == api.CondStateUnsaved:
				printf(w, "warning: %s cannot write to its state folder: %s\n", n.Name, cond.Cause)
			case slices.Contains(ro.Confirmed, n.ID):
			case cond.Kind == api.CondNotPolling:
				printf(w, "warning: %s serves, but missed the rollout because it does not poll\n", n.Name)
			case cond.Kind == api.CondLeaseEnded:
				printf(w, "warning: %s missed the rollout because its lease has ended\n", n.Name)
			}
		}
	}
}

// progress is one line on where a rollout stands. It changes only with news.
func progress(ro api.Rollout) string {
	line := fmt.Sprintf("%d to %d: %s", ro.From, ro.To, ro.State)
	if ro.Strategy == "restart" {
		line = "restart: " + string(ro.State)
	}
	all := len(ro.Confirmed) + len(ro.Pending) + len(ro.Refused)
	if len(ro.Steps) > 0 && !ro.State.Ended() {
		s := ro.Steps[ro.Step]
		line += fmt.Sprintf(", step %d of %d (%s) %s", ro.Step+1, len(ro.Steps), stepSize(s.NewStep), s.State)
		if v := s.Verdict; v != nil && s.State != api.StepRolling {
			line += ", gate " + string(v.Result)
			if v.Result == api.VerdictFail && ro.State != api.RolloutRollingBack { // then the rollout's reason has it
				line += ": " + v.Reason
			}
		}
	}
	switch {
	case all == 0 && ro.State == api.RolloutCompleted && len(ro.Absent) > 0:
		line += ", but the group's nodes are away, and get the revision when they return"
	case all == 0 && ro.State == api.RolloutCompleted && ro.From != 0:
		line += ", no node of the group is running"
	case all == 0 && ro.State == api.RolloutCompleted:
		line += ", no node is in the group yet"
	case ro.State == api.RolloutQueued, ro.Strategy == "steps" && all == 0:
	case ro.Strategy == "steps":
		line += fmt.Sprintf(", %d of %d notified nodes confirmed", len(ro.Confirmed), all)
	default:
		line += fmt.Sprintf(", %d of %d nodes confirmed", len(ro.Confirmed), all)
	}
	if len(ro.Refused) > 0 {
		line += fmt.Sprintf(", %d refused", len(ro.Refused))
	}
	if len(ro.Returned) > 0 {
		line += fmt.Sprintf(", %d back", len(ro.Returned))
	}
	if ro.Reason != "" && (ro.State == api.RolloutPaused || ro.State == api.RolloutRollingBack || ro.State == api.RolloutQueued || ro.State == api.RolloutRunning && !gated(ro)) {
		line += ": " + ro.Reason
	}
	return line
}

// gated reports whether the rollout's reason is that of a gate, which changes with each look.
func gated(ro api.Rollout) bool {
	return len(ro.Steps) > 0 && ro.Steps[ro.Step].Bake > 0 && !strings.HasPrefix(ro.Reason, "waiting until ")
}

// printFindings lists the consumers that the rollout locks out, and the changed endpoints that it
// could not judge.
func printFindings(w io.Writer, ro api.Rollout) {
	for _, s := range ro.Steps {
		if v := s.Verdict; v != nil && v.Lockout != nil && len(v.Lockout.Names) > 0 {
			printf(w, "locked out (%s): %s\n", words.Count(v.Lockout.Consumers, "consumer"), strings.Join(v.Lockout.Names, ", "))
		}
	}
	if len(ro.Untested) > 0 {
		printf(w, "untested, because they received no requests: %s\n", strings.Join(ro.Untested, ", "))
	}
}

func stepSize(s api.NewStep) string {
	if s.Nodes > 0 {
		return words.Count(s.Nodes, "node")
	}
	return fmt.Sprintf("%g %%", s.Percent)
}

// printRollout shows where a rollout stands: a line for each step, and what failed.
func printRollout(w io.Writer, ro api.Rollout, names nodeNames) {
	printf(w, "rollout %s of group %s: %s\n", ro.ID, ro.Group, progress(ro))
	if ro.Reason != "" && !strings.HasSuffix(progress(ro), ro.Reason) {
		printf(w, "%s\n", ro.Reason)
	}
	if ro.Started.IsZero() {
		return
	}
	when := "started " + ro.Started.Local().Format(time.DateTime)
	if ro.Author != "" {
		when += " by " + ro.Author
	}
	if !ro.Ended.IsZero() {
		when += ", took " + exact(ro.Ended.Sub(ro.Started))
	}
	printf(w, "%s\n", when)
	printWaiver(w, ro)
	if len(ro.Expect) > 0 {
		printf(w, "expected: %s\n", strings.Join(ro.Expect, ", "))
	}
	printFindings(w, ro)
	printLeftOutBy(w, ro, nil)
	for _, id := range slices.Sorted(maps.Keys(ro.Refused)) {
		printf(w, "%s: %s\n", names.of(id), ro.Refused[id])
	}
}

// printSteps is the table of a rollout's steps.
func printSteps(w io.Writer, ro api.Rollout, names nodeNames) {
	fmt.Fprintln(w, "STEP\tREACHES\tWATCHED\tSTATE\tNODES ADDED")
	for i, s := range ro.Steps {
		phase := cmp.Or(s.Phase, api.StepPhase(s.State))
		state := string(phase)
		switch v := s.Verdict; {
		case s.PromotedBy != "":
			state += " by " + s.PromotedBy
		case v != nil && (phase == api.StepPhaseBaking || phase == api.StepPhaseAsking):
			state += ", gate " + string(v.Result)
		}
		printf(w, "%d\t%s\t%s\t%s\t%s\n", i+1, stepSize(s.NewStep), exact(time.Duration(s.Bake*float64(time.Second))), state, names.list(s.Added))
	}
}

// nodeNames are the names of nodes by id.
type nodeNames map[binnacle.NodeID]string

// namesOfNodes fetches the names of the nodes. Without them ids are shown.
func namesOfNodes(ctx context.Context, c *api.Client) nodeNames {
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return nil
	}
	names := make(nodeNames, len(nodes))
	for _, n := range nodes {
		names[n.ID] = n.Name
	}
	return names
}

func (n nodeNames) of(id binnacle.NodeID) string { return cmp.Or(n[id], string(id)) }

// list names some of the nodes and counts the rest.
func (n nodeNames) list(ids []binnacle.NodeID) string {
	const most = 5
	if len(ids) == 0 {
		return dash
	}
	var parts []string
	for _, id := range ids[:min(most, len(ids))] {
		parts = append(parts, n.of(id))
	}
	if more := len(ids) - most; more > 0 {
		parts = append(parts, fmt.Sprintf("%d more", more))
	}
	return strings.Join(parts, ", ")
}

// exact prints a duration in its two largest units, such as 2 min 30 s.
func exact(d time.Duration) string {
	d = d.Round(time.Second)
	var parts []string
	for _, u := range []struct {
		of   time.Duration
		name string
	}{{24 * time.Hour, "d"}, {time.Hour, "h"}, {time.Minute, "min"}, {time.Second, "s"}} {
		if n := d / u.of; n > 0 && len(parts) < 2 {
			parts = append(parts, fmt.Sprintf("%d %s", n, u.name))
		}
		d %= u.of
	}
	if len(parts) == 0 {
		return "0 s"
	}
	return strings.Join(parts, " ")
}
