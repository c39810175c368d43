package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// forgottenNode is a node that `nodes forget` removes.
type forgottenNode struct {
	ID    binnacle.NodeID `json:"id"`
	Name  string          `json:"name"`
	shown string          // as the user named it
}

func newNodesForget(conn *connection) *cobra.Command {
	var down, revoked bool
	var group string
	cmd := &cobra.Command{
		Use: "forget NODE...", Short: "Forget nodes; a valid join token enrolls them again", Args: cobra.ArbitraryArgs,
		Long: `Forget removes the named nodes, or with --down all that are down, and frees their seats.
Their metrics, traces and events stay. If a name is unknown, no node is forgotten and the exit
code is 2. If the manager fails, the command stops, lists the nodes forgotten so far and fails.`,
		Example: "  binnacle nodes forget gw-1 gw-2\n  binnacle nodes forget --down --group edge",
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case down == (len(args) > 0):
				return usageError{errors.New("name the nodes to forget, or use --down without names")}
			case group != "" && !down:
				return usageError{errors.New("--group needs --down")}
			}
			if revoked { // No list has them.
				var chosen []forgottenNode
				for _, id := range args {
					chosen = append(chosen, forgottenNode{binnacle.NodeID(id), id, id})
				}
				return forgetNodes(cmd, conn, chosen)
			}
			var nodes []api.Node
			if err := conn.call(cmd, func(ctx context.Context, c *api.Client) (err error) {
				nodes, err = c.Nodes(ctx)
				return err
			}); err != nil {
				return err
			}
			chosen, err := chooseToForget(nodes, args, binnacle.Group(group))
			if err != nil {
				return err
			}
			return forgetNodes(cmd, conn, chosen)
		},
	}
	cmd.Flags().BoolVar(&down, "down", false, "forget all nodes that are down")
	cmd.Flags().BoolVar(&revoked, "revoked", false, "the arguments are the ids of revoked nodes whose addresses other programs have taken; their keys stay banned")
	cmd.MarkFlagsMutuallyExclusive("down", "revoked")
	cmd.Flags().StringVar(&group, "group", "", "with --down, only the nodes of this `GROUP`")
	return cmd
}

// chooseToForget returns the named nodes. Without names, it returns the nodes that are
// down, in one group unless that is empty.
func chooseToForget(nodes []api.Node, names []string, group binnacle.Group) ([]forgottenNode, error) {
	named := make(map[binnacle.NodeID]string)
	for _, name := range names {
		id, err := findNode(nodes, name)
		if err != nil {
			return nil, err
		}
		named[id] = name
	}
	chosen := []forgottenNode{}
	for _, n := range nodes {
		if shown, ok := named[n.ID]; ok {
			chosen = append(chosen, forgottenNode{n.ID, n.Name, shown})
		} else if len(names) == 0 && n.Managed && n.State == api.Down && (group == "" || n.Group == group) {
			chosen = append(chosen, forgottenNode{n.ID, n.Name, n.Name})
		}
	}
	return chosen, nil
}

// forgetNodes makes one call for each node, so that the timeout does not limit their number.
func forgetNodes(cmd *cobra.Command, conn *connection, nodes []forgottenNode) error {
	client, failed := conn.client()
	if failed != nil {
		return failed
	}
	for i, n := range nodes {
		ctx, cancel := context.WithTimeout(cmd.Context(), callTimeout)
		err := client.Forget(ctx, n.ID)
		cancel()
		if err != nil {
			nodes, failed = nodes[:i], fmt.Errorf("forget %s: %w", n.shown, err)
			break
		}
	}
	err := conn.print(cmd.OutOrStdout(), nodes, func(w io.Writer) {
		for _, n := range nodes {
			printf(w, "%s is forgotten\n", n.shown)
		}
		if len(nodes) == 0 && failed == nil {
			fmt.Fprintln(w, "no node is down")
		}
	})
	return cmp.Or(failed, err)
}
