package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/licensing"
)

func newNodes(conn *connection) *cobra.Command {
	var filter nodeFilter
	var selected selection
	cmd := &cobra.Command{
		Use:     "nodes",
		Short:   "List the gateways, stock ones too; show or forget one, or revoke a node",
		Example: "  binnacle nodes --group edge --state unreachable,down\n  binnacle nodes --name 'gw-*' --label zone=eu-1\n  binnacle nodes --short-lived=false",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := filter.check(); err != nil {
				return usageError{err}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				nodes, err := selected.of(c, cmd).Nodes(ctx)
				if err != nil {
					return err
				}
				if len(nodes) == 0 && selected.filters() == "" {
					printf(cmd.ErrOrStderr(), "No gateway is reporting to this manager. `binnacle senders` lists who sends telemetry, and who is refused.\n")
				}
				nodes = slices.DeleteFunc(nodes, func(n api.Node) bool { return !filter.matches(n) })
				return conn.print(cmd.OutOrStdout(), nodes, func(w io.Writer) { printNodes(w, nodes) })
			})
		},
	}
	filter.register(cmd.Flags())
	selected.register(cmd.Flags())
	cmd.AddCommand(newNodesShow(conn), newNodesForget(conn), newNodesRevoke(conn))
	return conn.watchable(cmd)
}

func newNodesRevoke(conn *connection) *cobra.Command {
	var keepToken, sure bool
	cmd := &cobra.Command{
		Use: "revoke NODE", Short: "Ban a node's key and id permanently, and revoke its join token", Args: exactArgs(1),
		Long: `Revoke bans a lost or stolen node. Its key and id are rejected permanently, and the gossip key is
rotated. The join token that it enrolled with is revoked too, because it may be stored on the machine.
Other nodes that enrolled with that token are not affected. With --keep-token the token stays valid, for
new nodes and for anyone who has the machine.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if in, ok := cmd.InOrStdin().(*os.File); ok && !sure && term.IsTerminal(int(in.Fd())) {
				if err := confirm(cmd, "Revoke "+args[0]+" for good?"); err != nil {
					return err
				}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				id, err := nodeID(ctx, c, args[0])
				if err != nil {
					return err
				}
				done, err := c.RevokeNode(ctx, id, keepToken)
				if err != nil {
					return err
				}
				return conn.print(cmd.OutOrStdout(), done, func(w io.Writer) {
					printf(w, "%s is revoked\n", args[0])
					if done.Detail != "" {
						printf(w, "%s\n", done.Detail)
					}
				})
			})
		},
	}
	cmd.Flags().BoolVar(&keepToken, "keep-token", false, "do not revoke the node's join token, for example if other machines share it")
	cmd.Flags().BoolVar(&sure, "yes", false, "skip the confirmation prompt, which appears only in a terminal")
	return cmd
}

func newNodesShow(conn *connection) *cobra.Command {
	var within rangeFlags
	cmd := &cobra.Command{
		Use: "show NODE", Short: "Show a node's revisions, lease, conditions, backend calls, and why requests fail", Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				id, err := nodeID(ctx, c, args[0])
				if err != nil {
					return err
				}
				n, err := c.Node(ctx, id)
				if err != nil {
					return err
				}
				traffic, err := readReasons(ctx, cmd, c, api.TrafficQuery{By: api.ByNode, Node: id}, within)
				if err != nil {
					return err
				}
				if done, err := conn.encode(cmd.OutOrStdout(), struct {
					api.Node
					Traffic *api.TrafficList `json:"traffic,omitempty"`
				}{n, traffic}); done {
					return err
				}
				var calls api.ActivityList
				var past api.TrafficList
				if within.given() {
					past, err = readTraffic(ctx, cmd, c, api.TrafficQuery{By: api.ByBackend, Node: id}, within)
				} else {
					calls, err = c.Activity(ctx, api.ByNodeBackend, time.Minute)
				}
				if err != nil {
					return err
				}
				return conn.table(cmd.OutOrStdout(), func(w io.Writer) {
					printNode(w, n)
					fmt.Fprintln(w)
					if within.given() {
						printTraffic(w, past, nil)
					} else {
						printCalls(w, n.ID, calls)
					}
					printReasons(w, traffic, nodeNames{n.ID: n.Name})
				})
			})
		},
	}
	within.register(cmd.Flags(), trafficDefault)
	return conn.watchable(cmd)
}

func printNode(w io.Writer, n api.Node) {
	cause := ""
	if n.PhaseCause != "" {
		cause = ": " + n.PhaseCause
	}
	state := phaseOf(n)
	if !n.PhaseSince.IsZero() {
		state += " for " + since(n.PhaseSince)
	}
	printf(w, "node\t%s\nid\t%s\ngroup\t%s\nstate\t%s%s\naddress\t%s\nversion\t%s\nlast poll\t%s ago\n",
		n.Name, n.ID, n.Group, state, cause, n.Address, n.Version, since(n.LastPoll))
	if n.ShortLived {
		fmt.Fprintln(w, "short-lived\tyes")
	}
	if n.Commit != "" {
		printf(w, "commit\t%s\n", n.Commit)
	}
	for _, c := range n.Certificates {
		printf(w, "certificate\t%s (%s): %s, serial %s, issued by %s, expires %s\n", c.File, c.Use, cmp.Or(strings.Join(c.Names, " "), "no name"), c.Serial, c.Issuer, when(c.Expires))
		if c.Problem != "" {
			printf(w, "\tthe files are ignored: %s\n", c.Problem)
		}
	}
	for _, k := range slices.Sorted(maps.Keys(n.Labels)) {
		printf(w, "label\t%s=%s\n", k, n.Labels[k])
	}
	for _, c := range n.Conditions {
		if !c.Implied {
			printf(w, "condition\t%s for %s: %s\n", c.Kind, since(c.Since), c.Cause)
		}
	}
	if n.Lease != nil {
		printf(w, "lease\t%s, until %s\n", leaseText(n.Lease), when(n.Lease.Expires))
	}
	printf(w, "activity\t%s, %s errors, p50 %s, p99 %s, %s in total\n", rate(n.Activity), ratio(n.Activity), quantile(n.Activity, 50), p99(n.Activity), total(n.Activity))
	if l := n.Ledger; l != nil {
		fmt.Fprintln(w, "\nLEDGER\tREVISION\tSHA256\tTIME\tERROR")
		for _, e := range []struct {
			name string
			e    *api.LedgerEntry
		}{{"desired", l.Desired}, {"attempted", l.Attempted}, {"applied", l.Applied}, {"last good", l.LastGood}} {
			if e.e == nil {
				printf(w, "%s\t%s\n", e.name, dash)
				continue
			}
			printf(w, "%s\t%s\t%.12s\t%s\t%s\n", e.name, entry(e.e), e.e.SHA256, e.e.Time.Local().Format(time.DateTime), e.e.Error)
		}
	}
}

// printCalls prints one node's row of the matrix of nodes and backends.
func printCalls(w io.Writer, id binnacle.NodeID, calls api.ActivityList) {
	fmt.Fprintln(w, "BACKEND\tCALLS\tERRORS\tP50\tP99")
	for _, r := range calls.Rows {
		if r.Node == id {
			printf(w, "%s\t%s\t%s\t%s\t%s\n", r.Backend, rate(r.Activity), ratio(r.Activity), quantile(r.Activity, 50), p99(r.Activity))
		}
	}
}

func serviceOfNode(n api.Node) (binnacle.Group, string) { return n.Group, n.Service }

func printNodes(w io.Writer, nodes []api.Node) {
	column := serviceColumnOf(nodes, serviceOfNode)
	fmt.Fprintln(w, "NAME\tID\tGROUP\tSTATE\tLEASE\tADDRESS\tDESIRED\tAPPLIED\tLAST GOOD\tREQUESTS\tERRORS\tP99\tTOTAL\tVERSION\tCERTIFICATE\tCONDITIONS"+column.heading())
	for _, n := range nodes {
		var desired, applied, good *api.LedgerEntry
		if n.Ledger != nil {
			desired, applied, good = n.Ledger.Desired, n.Ledger.Applied, n.Ledger.LastGood
		}
		if n.Runs == api.RunsNothing || n.Runs == api.RunsUnknown {
			applied = nil
		}
		state := stateText(n)
		printf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s", n.Name, n.ID, n.Group, state, leaseText(n.Lease), n.Address,
			entry(desired), entry(applied), entry(good), rate(n.Activity), ratio(n.Activity), p99(n.Activity), total(n.Activity),
			cmp.Or(n.Version, dash), certificatesText(n.Certificates), conditions(n.Conditions))
		column.endRow(w, cmp.Or(n.Service, string(n.Group)))
	}
}

// certificatesText says how long the certificate that expires first is still valid.
func certificatesText(all []api.Certificate) string {
	if len(all) == 0 {
		return dash
	}
	text := "expired"
	if left := time.Until(all[0].Expires); left > 0 {
		text = coarse(left) + " left"
	}
	if slices.ContainsFunc(all, func(c api.Certificate) bool { return c.Problem != "" }) {
		text += ", renewal ignored"
	}
	return text
}

// stateText formats a node's state for display.
func stateText(n api.Node) string {
	switch {
	case !n.Managed:
		return string(n.State) + " (unmanaged)"
	case phaseOf(n) == string(api.Left) && slices.ContainsFunc(n.Conditions, func(c api.Condition) bool { return c.Kind == api.CondLeaseEnded }):
		return "left (lease ended)"
	}
	return phaseOf(n)
}

func phaseOf(n api.Node) string { return cmp.Or(string(n.Phase), string(n.State)) }

// leaseText formats the state and the remaining time of a node's lease.
func leaseText(l *api.LeaseInfo) string {
	if l == nil {
		return dash
	}
	if left := time.Until(l.Expires); left > 0 && l.State != licensing.LeaseFallen {
		return l.State + ", " + coarse(left)
	}
	return l.State
}

// nodeID finds a node by id or by name.
func nodeID(ctx context.Context, c *api.Client, s string) (binnacle.NodeID, error) {
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return "", err
	}
	return findNode(nodes, s)
}

// pastNodeID is nodeID for queries of history. It also finds a forgotten node, by its id
// or by the newest of the last 1,000 node.forgotten events with that name.
func pastNodeID(ctx context.Context, c *api.Client, s string) (binnacle.NodeID, error) {
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return "", err
	}
	if !slices.ContainsFunc(nodes, func(n api.Node) bool { return n.Name == s || string(n.ID) == s }) {
		if nodeIDPattern.MatchString(s) {
			return binnacle.NodeID(s), nil
		}
		forgotten, err := c.FindEvents(ctx, api.EventFilter{Kind: "node.forgotten", Limit: 1000})
		if err != nil {
			return "", err
		}
		for _, e := range slices.Backward(forgotten) {
			if e.NodeName == s {
				return e.Node, nil
			}
		}
	}
	return findNode(nodes, s)
}

var nodeIDPattern = regexp.MustCompile(`^n-[0-9a-f]{12}$`)

// findNode picks a node from a list by id or by name.
func findNode(nodes []api.Node, s string) (binnacle.NodeID, error) {
	var found []binnacle.NodeID
	for _, n := range nodes {
		if string(n.ID) == s {
			return n.ID, nil
		}
		if n.Name == s {
			found = append(found, n.ID)
		}
	}
	switch len(found) {
	case 0:
		return "", usageError{fmt.Errorf("no node has the id or name %q; the nodes are %s", s, namesIn(nodes))}
	case 1:
		return found[0], nil
	}
	return "", usageError{fmt.Errorf("%d nodes are named %q: specify one of the ids %v", len(found), s, found)}
}

func newDrain(conn *connection, action, short string) *cobra.Command {
	return &cobra.Command{
		Use: action + " NODE", Short: short, Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				id, err := nodeID(ctx, c, args[0])
				if err != nil {
					return err
				}
				if err := c.NodeAction(ctx, id, action); err != nil {
					return err
				}
				return conn.done(cmd, result{"node": id, "action": action}, "%s: %s requested\n", args[0], action)
			})
		},
	}
}

// namesIn lists nodes by name, and counts those of a long list.
func namesIn(nodes []api.Node) string {
	names, ids := make(nodeNames, len(nodes)), make([]binnacle.NodeID, len(nodes))
	for i, n := range nodes {
		names[n.ID], ids[i] = n.Name, n.ID
	}
	if len(ids) == 0 {
		return "none"
	}
	return names.list(ids)
}
