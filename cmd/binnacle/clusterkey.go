package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

func newClusterKey(conn *connection) *cobra.Command {
	var wait time.Duration
	cmd := &cobra.Command{
		Use: "cluster-key", Short: "Show the cluster key and the progress of its rotation", Args: noArgs,
		Long: `The cluster key authenticates managers to nodes and to each other. "rotate" adds a new key, to which
managers and nodes move automatically. Both keys are valid until "end-old". Gateways keep serving.

Exit codes: 0 done; 1 --wait ran out before all had moved; 3 the manager refused.`,
		Example: "  binnacle cluster-key rotate\n  binnacle cluster-key --wait 10m && binnacle cluster-key end-old",
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			k, err := c.ClusterKey(ctx)
			if err == nil {
				k, err = awaitMoves(cmd.Context(), c, k, wait, api.ClusterKey.AllMoved)
			}
			if err == nil {
				err = printClusterKey(conn, cmd, k)
			}
			if err == nil && wait > 0 && !k.AllMoved() {
				err = errors.New("not all managers and nodes have moved to the new key")
			}
			return err
		}),
	}
	cmd.Flags().DurationVar(&wait, "wait", 0, "wait up to this `DURATION` until all have moved, and fail otherwise")
	cmd.AddCommand(newRotateKey(conn), newEndOldKey(conn))
	return cmd
}

// pendingWait is how long rotate waits for the managers and nodes that are in contact.
const pendingWait = 20 * time.Second

func newRotateKey(conn *connection) *cobra.Command {
	var change api.KeyChange
	cmd := &cobra.Command{
		Use: "rotate", Short: "Add a new cluster key, and list the managers and nodes that have not moved to it", Args: noArgs,
		Long: `Rotate adds a new cluster key. It waits briefly for the managers and nodes that are in contact,
and names the others. These move when they return. The old key stays valid until "end-old".

It exits with 3 if a rotation is open, or a removed manager knows the join secret.`,
		Example: "  binnacle cluster-key rotate",
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			k, err := c.RotateClusterKey(ctx, change)
			if err != nil {
				return err
			}
			if k, err = awaitMoves(cmd.Context(), c, k, pendingWait, nonePending); err != nil {
				return fmt.Errorf("the rotation has started, but its progress is unknown: %w", err)
			}
			return printClusterKey(conn, cmd, k)
		}),
	}
	cmd.Flags().BoolVar(&change.Force, "force", false, "rotate although a removed manager knows the managers' join secret")
	return cmd
}

func newEndOldKey(conn *connection) *cobra.Command {
	var change api.KeyChange
	cmd := &cobra.Command{
		Use: "end-old", Short: "End the old cluster key, which completes a rotation", Args: noArgs,
		Long: `End-old invalidates the old cluster key. This cannot be undone. Join tokens and backups from before the
rotation stop working, and people who use single sign-on log in again.

It exits with 3 if no rotation is open, or if some managers or nodes have not moved.`,
		Example: "  binnacle cluster-key end-old",
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			k, err := c.EndOldClusterKey(ctx, change)
			if err != nil {
				return err
			}
			defer printf(cmd.ErrOrStderr(), "Take a new backup with the key now: nodes refuse a manager that is restored with the old one.\n")
			return printClusterKey(conn, cmd, k)
		}),
	}
	cmd.Flags().BoolVar(&change.Force, "force", false, "leave behind those that have not moved; such nodes keep serving, and must enroll again")
	return cmd
}

func nonePending(k api.ClusterKey) bool {
	return !slices.ContainsFunc(slices.Concat(k.Managers.NotMoved, k.Nodes.NotMoved), func(n api.NotMoved) bool { return n.Reason == api.NotMovedPending })
}

// awaitMoves asks again until done holds or the time is over, and returns the last answer.
func awaitMoves(ctx context.Context, c *api.Client, k api.ClusterKey, wait time.Duration, done func(api.ClusterKey) bool) (_ api.ClusterKey, err error) {
	for end := time.Now().Add(wait); err == nil && !done(k) && time.Now().Before(end); {
		if err := sleep.For(ctx, 500*time.Millisecond); err != nil {
			return k, err
		}
		call, cancel := context.WithTimeout(ctx, callTimeout)
		k, err = c.ClusterKey(call)
		cancel()
	}
	return k, err
}

func printClusterKey(conn *connection, cmd *cobra.Command, k api.ClusterKey) error {
	return conn.print(cmd.OutOrStdout(), k, func(w io.Writer) {
		printf(w, "key      %s\n", k.Fingerprint)
		if k.Old == "" && k.Ended.IsZero() {
			printf(w, "It has never been rotated.\n")
			return
		}
		if k.Old != "" {
			printf(w, "old key  %s\n", k.Old)
		}
		printf(w, "moved    %d of %d managers, %d of %d nodes\n", k.Managers.Moved, k.Managers.Moved+len(k.Managers.NotMoved), k.Nodes.Moved, k.Nodes.Moved+len(k.Nodes.NotMoved))
		if !k.AllMoved() {
			printf(w, "\nNOT MOVED\tGROUP\tWHY\n")
			for _, m := range k.Managers.NotMoved {
				printf(w, "manager %s\t-\t%s\n", m.Name, whyNotMoved(m))
			}
			for _, n := range k.Nodes.NotMoved {
				printf(w, "node %s\t%s\t%s\n", n.Name, n.Group, whyNotMoved(n))
			}
			printf(w, "\n")
		}
		if k.Old == "" {
			printf(w, "The old key was ended at %s.\n", k.Ended.Local().Format(time.DateTime))
			return
		}
		printf(w, "Both keys are valid until `binnacle cluster-key end-old`.\n")
		printf(w, "Before that, replace the join tokens that new nodes use: earlier ones name the old key.\n")
	})
}

func whyNotMoved(n api.NotMoved) string {
	switch {
	case n.Reason == api.NotMovedPending:
		return "it is about to move"
	case n.Reason == api.NotMovedAway:
		return "it is offline, and moves when it returns"
	case n.Reason == api.NotMovedLeftBehind && n.Node == "":
		return "it was left behind: remove it, and join it again with an empty data directory"
	case n.Reason == api.NotMovedLeftBehind:
		return "it was left behind: give it a new join token, or forget it"
	}
	return n.Reason
}
