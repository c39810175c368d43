package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// errUndecided ends a command whose rollout goes on, but lacks the evidence or the nodes for a verdict.
var errUndecided = errors.New("the rollout has no verdict yet")

// nodesPatience is how long a command follows a rollout whose nodes are all away. Nodes reconnect within about 30 seconds.
const nodesPatience = 40 * time.Second

func inconclusiveFlag(f *pflag.FlagSet, action *string) {
	const usage = "what to do while following if a gate lacks evidence (`ACTION`): ask waits for a person; promote or abort " +
		"(default ask in a terminal; a script exits with 7, and the rollout keeps asking)"
	f.StringVar(action, "inconclusive", "", usage)
}

func checkInconclusive(action string) error {
	if !slices.Contains([]string{"", "ask", "promote", "abort"}, action) {
		return usageError{fmt.Errorf("--inconclusive %q: want ask, promote or abort", action)}
	}
	return nil
}

// follower follows a rollout. Its fields are for those for which no person waits.
type follower struct {
	// inconclusive is the value of --inconclusive. If it is empty, a gate that asks ends the command.
	inconclusive string
	patience     patience
	// waitsForNodes makes it follow a rollout whose nodes are away, until its context ends.
	waitsForNodes bool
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
	named, reachable := slices.Concat(ro.Undoes, ro.LeftOut), began
	for {
		if line := progress(ro); line != last {
			printf(w, "%6.1f s  rollout %s: %s\n", time.Since(began).Seconds(), ro.ID, line)
			last = line
		}
		if ro.State.Ended() {
			break
		}
		if !ro.Unreached {
			reachable = time.Now()
		}
		if err := f.undecided(ctx, c, ro, reachable); err != nil {
			return ro, err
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

// undecided returns the error with which a command gives up a running rollout, or nil. Its nodes were last there at reachable.
func (f follower) undecided(ctx context.Context, c *api.Client, ro api.Rollout, reachable time.Time) error {
	const maxNamed = 20

	switch {
	case ro.Phase == api.RolloutPhaseAsking && f.inconclusive == "":
		names := namesOfNodes(ctx, c)
		nodes := fmt.Sprintf("%s %s", names.listUpTo(ro.Confirmed, maxNamed), words.Agree(len(ro.Confirmed), "runs", "run"))
		why := "too few requests"
		if v := ro.Steps[ro.Step].Verdict; v != nil {
			why = binnacle.Line(v.Reason)
		}
		return fmt.Errorf("%w: the gate of step %d lacks evidence (%s). %s revision %d, and the gate keeps watching. "+
			"Decide with `binnacle rollout promote %s --step %[2]d` or `binnacle rollout abort %[6]s`, or set --inconclusive",
			errUndecided, ro.Step+1, why, nodes, ro.To, ro.ID)
	case ro.Unreached && !f.waitsForNodes && time.Since(reachable) > nodesPatience+time.Duration(f.patience):
		return fmt.Errorf("%w: no node runs revision %d (%s). `binnacle nodes` says why they are away, and `binnacle rollout abort %s` takes the revision back",
			errUndecided, ro.To, binnacle.Line(ro.Reason), ro.ID)
	}
	return nil
}
