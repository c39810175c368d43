package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

func newRollout(conn *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "rollout", Short: "Start, watch and control rollouts"}
	var group string
	var preview bool
	var from binnacle.Revision
	flags := rolloutFlags{isStart: true}
	start := &cobra.Command{
		Use: "start REVISION", Short: "Roll out a revision to a group", Args: exactArgs(1),
		Long: `Start rolls a revision out in steps: a few nodes get it first, and a gate takes it back if they do worse
than the others. All nodes get it at once if it is a way back, a choice after a restore or the group's
first revision, or if the group has had no requests in the last hour. --strategy decides that yourself.

It exits with 4 if the rollout does not complete. A script exits with 7 if a gate lacks evidence, or if all
nodes are away. The rollout then goes on, and "binnacle rollout status" shows what it waits for.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			n, err := parseRevision(args[0])
			if err != nil {
				return err
			}
			client, err := conn.client()
			if err != nil {
				return err
			}
			if _, err := flags.request(n); err != nil {
				return err
			}
			flags.prepareReview(cmd, client, binnacle.Group(group))
			flags.review.liveCalls = preview
			if cmd.Flags().Changed("from") {
				flags.review.target = &from
			}
			flags.review.noteTarget(cmd.Context())
			if flags.review.isWanted() {
				// This question comes first, because a preview takes a minute.
				if err := flags.askBeforeUndoing(cmd.Context(), n); err != nil {
					return flags.review.setAside(n, err)
				}
				if err := flags.review.ofRevision(n); err != nil {
					return flags.review.setAside(n, err)
				}
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), flags.waitFor(cmd))
			defer cancel()
			ro, err := flags.start(ctx, conn.progress(cmd), client, binnacle.Group(group), n)
			if err != nil {
				return err
			}
			if !flags.follows() {
				printStarted(conn.progress(cmd), ro)
				return conn.done(cmd, ro, "")
			}
			return conn.follow(ctx, cmd, client, flags.follower(cmd), ro)
		},
	}
	start.Flags().StringVar(&group, "group", string(binnacle.DefaultGroup), "`GROUP` to roll out to")
	start.Flags().StringArrayVar(&flags.accept, "accept", nil, acceptUsage)
	start.Flags().StringVar(&flags.strategy, "strategy", "", "`STRATEGY`: steps or all (default steps, with the exceptions above)")
	start.Flags().StringVar(&flags.strategy, "rollout", "", "the same as --strategy")
	start.Flags().BoolVar(&preview, "preview", false, previewUsage)
	start.Flags().Uint64Var((*uint64)(&from), "from", 0, "start only if the rollout replaces this `REVISION` (default: the one that the command finds)")
	flags.register(start.Flags())
	start.MarkFlagsMutuallyExclusive("from", "queue")
	var evidence bool
	var selected selection
	status := &cobra.Command{
		Use: "status [ROLLOUT]", Aliases: []string{"list"}, Short: "List the rollouts, newest last, or show the steps of one", Args: maxArgs(1),
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				ro, err := c.Rollout(ctx, args[0])
				if err != nil {
					return err
				}
				if done, err := conn.encode(cmd.OutOrStdout(), ro); done {
					return err
				}
				out, names := cmd.OutOrStdout(), namesOfNodes(ctx, c)
				printRollout(out, ro, names)
				if len(ro.Steps) > 0 {
					if err := conn.table(out, func(w io.Writer) { printSteps(w, ro, names) }); err != nil {
						return err
					}
				}
				if evidence {
					printEvidence(out, ro)
				}
				return nil
			}
			ros, err := selected.of(c, cmd).Rollouts(ctx)
			if err != nil {
				return err
			}
			return conn.print(cmd.OutOrStdout(), ros, func(w io.Writer) {
				fmt.Fprintln(w, "ROLLOUT\tGROUP\tFROM\tTO\tSTRATEGY\tSTATE\tSTEP\tCONFIRMED\tREFUSED\tPENDING\tSTARTED\tREASON")
				for _, r := range ros {
					step := dash
					if len(r.Steps) > 0 {
						step = fmt.Sprintf("%d/%d", r.Step+1, len(r.Steps))
					}
					printf(w, "%s\t%s\t%d\t%d\t%s\t%s\t%s\t%d\t%d\t%d\t%s\t%s\n", r.ID, r.Group, r.From, r.To, r.Strategy, r.State, step, len(r.Confirmed), len(r.Refused), len(r.Pending), r.Started.Local().Format(time.DateTime), r.Reason)
				}
			})
		}),
	}
	selected.register(status.Flags())
	status.Flags().BoolVar(&evidence, "evidence", false, "with ROLLOUT, also what its gates measured, and the traffic before and after")
	var watching rolloutFlags
	watch := &cobra.Command{
		Use: "watch ROLLOUT", Short: "Follow a rollout until it finishes", Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			client, err := conn.client()
			if err != nil {
				return err
			}
			if err := checkInconclusive(watching.inconclusive); err != nil {
				return err
			}
			ro, err := client.Rollout(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			printLeftOutBy(conn.progress(cmd), ro, nil)
			return conn.follow(cmd.Context(), cmd, client, watching.follower(cmd), ro)
		},
	}
	inconclusiveFlag(watch.Flags(), &watching.inconclusive)
	cmd.AddCommand(start, status, watch,
		steer(conn, "pause", "Pause a rollout; its gates keep running", (*api.Client).PauseRollout),
		steer(conn, "resume", "Resume a paused rollout", (*api.Client).ResumeRollout),
		newPromote(conn),
		steer(conn, "abort", "Stop a rollout and roll back its nodes", (*api.Client).AbortRollout),
	)
	return cmd
}

// steer builds a command that applies one action, such as pause, to a rollout.
func steer(conn *connection, word, short string, call func(*api.Client, context.Context, string) (api.Rollout, error)) *cobra.Command {
	return &cobra.Command{
		Use: word + " ROLLOUT", Short: short, Args: exactArgs(1),
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			ro, err := call(c, ctx, args[0])
			if err != nil {
				return err
			}
			printLeftOutBy(conn.progress(cmd), ro, nil)
			return conn.done(cmd, ro, "rollout %s is %s\n", ro.ID, ro.State)
		}),
	}
}

func newRestart(conn *connection) *cobra.Command {
	var group string
	cmd := &cobra.Command{
		Use: "restart [NODE]", Short: "Drain and restart the nodes of a group one at a time, or restart one node",
		Long: `Restart drains and restarts the nodes of a group one at a time, and waits until all are done. With NODE
it requests a graceful restart of that node's worker and returns immediately.`,
		Args: maxArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			client, err := conn.client()
			if err != nil {
				return err
			}
			if len(args) == 1 {
				if cmd.Flags().Changed("group") {
					return usageError{errors.New("specify a node or --group, not both")}
				}
				id, err := nodeID(cmd.Context(), client, args[0])
				if err != nil {
					return err
				}
				if err := client.NodeAction(cmd.Context(), id, "restart"); err != nil {
					return err
				}
				return conn.done(cmd, result{"node": id, "action": "restart"}, "%s: restart requested; the event node.restarted reports when it is done\n", id)
			}
			ro, err := client.RestartGroup(cmd.Context(), binnacle.Group(group))
			if err != nil {
				return err
			}
			return conn.follow(cmd.Context(), cmd, client, follower{}, ro)
		},
	}
	cmd.Flags().StringVar(&group, "group", string(binnacle.DefaultGroup), "the `GROUP` to restart")
	return cmd
}

// errRollout is returned when a rollout ended otherwise than completed.
var errRollout = errors.New("the rollout did not complete")
