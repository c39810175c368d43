package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// effectsPatience is how long the output waits for the effects of a rollback. The nodes are going back meanwhile.
const effectsPatience = time.Second

func newRollback(conn *connection) *cobra.Command {
	var group binnacle.Group
	var from binnacle.Revision
	var dryRun bool
	cmd := &cobra.Command{
		Use: "rollback", Short: "Roll back a group to the last revision that completed a rollout", Args: noArgs,
		Long: `Rollback returns a group to the newest revision that completed a rollout, and neither failed nor was
rolled back. During a rollout in steps, it aborts that rollout. It starts at once and asks nothing, and
prints what changes, whose changes it undoes and which drafts it leaves out while the nodes go back.
--dry-run only prints that, and names the nodes that have refused the revision.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			client, err := conn.client()
			if err != nil {
				return err
			}
			if dryRun {
				return tryRollback(cmd, conn, client, group, from)
			}
			return rollBack(cmd, conn, client, group, from)
		},
	}
	f := cmd.Flags()
	f.StringVar((*string)(&group), "group", string(binnacle.DefaultGroup), "`GROUP` to roll back")
	f.Uint64Var((*uint64)(&from), "from", 0, "roll back only if the group is still on this `REVISION`")
	f.BoolVar(&dryRun, "dry-run", false, "say which revision the group would get and what that changes, but change nothing")
	return cmd
}

// rollBack starts the rollback before it asks for its effects, so that no diff can delay it.
func rollBack(cmd *cobra.Command, conn *connection, c *api.Client, g binnacle.Group, from binnacle.Revision) error {
	ctx, cancel := context.WithCancel(cmd.Context())
	defer cancel()
	ro, err := c.RollbackFrom(ctx, g, from)
	if err != nil {
		return err
	}
	plan := api.RollbackPlan{Group: g, From: ro.From, To: ro.To}
	if ro.State == api.RolloutAborted { // A rollout in steps was under way.
		plan.From, plan.To, plan.Aborts = ro.To, ro.From, ro.ID
	}
	out := conn.progress(cmd)
	printLeftOutBy(out, ro, nil)
	compared := make(chan rollbackEffects, 1)
	go func() { compared <- effectsOf(ctx, c, plan) }()
	select {
	case effects := <-compared:
		effects.print(out)
	case <-time.After(effectsPatience):
		defer func() {
			cancel()
			(<-compared).print(out)
		}()
	}
	if plan.Aborts != "" {
		return conn.done(cmd, ro, "rollout %s is aborted: %s\n", ro.ID, ro.Reason)
	}
	return conn.follow(ctx, cmd, c, follower{}, ro)
}

// tryRollback says what a rollback would do. It makes only reading calls.
func tryRollback(cmd *cobra.Command, conn *connection, c *api.Client, g binnacle.Group, from binnacle.Revision) error {
	ctx, cancel := context.WithTimeout(cmd.Context(), callTimeout)
	defer cancel()
	plan, err := c.RollbackPlan(ctx, g, from)
	if err != nil {
		return err
	}
	out := conn.progress(cmd)
	switch {
	case plan.Follows != "":
		printf(out, "the rollback %s is taking group %s to %s already\n", plan.Follows, g, revisionName(plan.To))
	case plan.Aborts != "":
		printf(out, "a rollback would abort rollout %s, and return its nodes from %s to %s\n", plan.Aborts, revisionName(plan.From), revisionName(plan.To))
	default:
		printf(out, "a rollback would take group %s from %s to %s\n", g, revisionName(plan.From), revisionName(plan.To))
	}
	printRefusals(out, plan)
	if plan.Undoes != nil {
		printLeftOut(out, "it would undo", *plan.Undoes)
	}
	if plan.LeftOut != nil {
		printLeftOut(out, "it would leave out", *plan.LeftOut)
	}
	effects := effectsOf(ctx, c, plan)
	effects.print(out)
	return conn.done(cmd, effects, "nothing was changed\n")
}

// printRefusals warns of the nodes that could not run the target of a rollback, with one line for each cause.
func printRefusals(w io.Writer, plan api.RollbackPlan) {
	const maxNamed = 3

	if plan.Refusals == nil {
		return
	}
	type cause struct {
		text    string
		isTried bool
	}
	names := map[cause][]string{}
	for _, r := range *plan.Refusals {
		c := cause{": " + r.Error, !r.Time.IsZero()}
		if r.Missing != "" {
			c.text = " for lack of " + r.Missing
		}
		names[c] = append(names[c], cmp.Or(r.Name, string(r.Node)))
	}
	var lines []string
	for c, nodes := range names {
		slices.Sort(nodes)
		verb := "would refuse"
		if c.isTried {
			verb = words.Agree(len(nodes), "has", "have") + " refused"
		}
		if more := len(nodes) - maxNamed; more > 0 {
			nodes = append(nodes[:maxNamed], words.Plural(more, "more node"))
		}
		lines = append(lines, fmt.Sprintf("%s %s %s%s", words.And(nodes), verb, revisionName(plan.To), c.text))
	}
	slices.Sort(lines)
	for _, line := range lines {
		printf(w, "warning: %s\n", line)
	}
	if len(names) > 0 {
		printf(w, "a rollback does not help such a node until that is repaired; a push of a file that it can run does\n")
	}
}

// rollbackEffects is a rollback with what it changes. It is also the result of a dry run.
type rollbackEffects struct {
	api.RollbackPlan
	// Diff is nil if it could not be read, or if one side is the nodes' own files.
	Diff *api.Diff `json:"diff,omitempty"`

	err error
}

func effectsOf(ctx context.Context, c *api.Client, plan api.RollbackPlan) rollbackEffects {
	if plan.From == 0 || plan.To == 0 {
		return rollbackEffects{RollbackPlan: plan}
	}
	d, err := c.Diff(ctx, plan.Group, plan.From, plan.To)
	if err != nil {
		return rollbackEffects{RollbackPlan: plan, err: err}
	}
	return rollbackEffects{RollbackPlan: plan, Diff: &d}
}

func (e rollbackEffects) print(w io.Writer) {
	command := fmt.Sprintf("`binnacle config diff %d %d --group %s`", e.From, e.To, e.Group)
	switch {
	case e.Diff != nil:
		printDiff(w, *e.Diff)
	case errors.Is(e.err, context.Canceled):
		printf(w, "note: the effects of the rollback took too long to read; %s shows them\n", command)
	case e.err != nil:
		printf(w, "note: could not read the effects of the rollback (%v); %s shows them\n", e.err, command)
	}
}

func revisionName(n binnacle.Revision) string {
	if n == 0 {
		return "each node's own file"
	}
	return "revision " + n.String()
}
