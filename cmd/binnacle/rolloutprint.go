package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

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
		line += ", but the group's nodes are away"
	case all == 0 && ro.State == api.RolloutCompleted && ro.From != 0:
		line += ", no node of the group is running; the first ones that start are watched"
	case all == 0 && ro.State == api.RolloutCompleted:
		line += ", no node is in the group yet"
	case ro.State == api.RolloutQueued, all == 0 && (ro.Strategy == "steps" || ro.Unreached):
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
	return len(ro.Steps) > 0 && ro.Steps[ro.Step].Bake > 0 && !ro.Unreached && !strings.HasPrefix(ro.Reason, "waiting until ")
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
	return n.listUpTo(ids, most)
}

func (n nodeNames) listUpTo(ids []binnacle.NodeID, most int) string {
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
