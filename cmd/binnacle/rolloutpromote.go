package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
)

// recentPromotion is how long after a promotion another one may still be meant for the same step.
const recentPromotion = time.Minute

func newPromote(conn *connection) *cobra.Command {
	var step int
	cmd := &cobra.Command{
		Use: "promote ROLLOUT", Short: "Skip the gate of the current step", Args: exactArgs(1),
		Long: `Promote lets the step under way pass without its gate. With --step it fails unless that step is the one
under way, so that two people who promote it skip only one gate. Without --step, a terminal asks if the
step before was promoted within the last minute.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("step") && step < 1 {
				return usageError{errors.New("--step counts from 1")}
			}
			if step == 0 {
				var err error
				if step, err = stepToPromote(cmd, conn, args[0]); err != nil {
					return err
				}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				ro, err := c.PromoteStep(ctx, args[0], step)
				if err != nil {
					return err
				}
				return conn.done(cmd, ro, "rollout %s is %s: step %d passes without its gate\n", ro.ID, ro.State, ro.Step+1)
			})
		},
	}
	cmd.Flags().IntVar(&step, "step", 0, "promote only if the step with this `NUMBER` is under way (default: the one that the command finds)")
	return cmd
}

// stepToPromote returns the step under way, counted from 1. It asks if the operator may have meant the one before.
func stepToPromote(cmd *cobra.Command, conn *connection, id string) (step int, err error) {
	var ro api.Rollout
	err = conn.call(cmd, func(ctx context.Context, c *api.Client) (err error) {
		ro, err = c.Rollout(ctx, id)
		return err
	})
	step = ro.Step + 1
	canAsk := hasTerminal(cmd) && !runsInPipeline()
	if err != nil || !canAsk || ro.Step == 0 || ro.State.Ended() {
		return step, err
	}
	before := ro.Steps[ro.Step-1]
	if before.PromotedBy == "" || time.Since(before.Ended) > recentPromotion {
		return step, nil
	}
	return step, confirm(cmd, fmt.Sprintf("%s has just promoted step %d. Skip the gate of step %d too?", before.PromotedBy, step-1, step))
}
