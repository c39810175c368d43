package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

func newDeploys(conn *connection) *cobra.Command {
	var within rangeFlags
	var selected selection
	var withBackends bool
	cmd := &cobra.Command{
		Use: "deploys", Short: "List deploys of unmanaged gateways; check a file first, or wait for a verdict", Args: noArgs,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			since, until, err := within.times()
			if err != nil {
				return err
			}
			read := selected.of(c, cmd).Deploys
			if withBackends {
				read = selected.of(c, cmd).DeploysWithBackends
			}
			list, err := read(ctx, since, until)
			if err != nil {
				return err
			}
			return conn.print(cmd.OutOrStdout(), list, func(w io.Writer) { printDeploys(w, list) })
		}),
	}
	within.register(cmd.Flags(), "")
	selected.register(cmd.Flags())
	cmd.Flags().BoolVar(&withBackends, "backends", false, "also list the deploys of backends, with their failures and latency before and after")
	cmd.AddCommand(newDeploysCheck(conn), newDeploysWait(conn), newDeploysDismiss(conn), newDeploysRecord(conn), newDeploysUnrecord(conn))
	return conn.watchable(cmd)
}

func newDeploysDismiss(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use: "dismiss NUMBER", Short: "End the warning about a failed deploy; its verdict stays", Args: exactArgs(1),
		Long: `A failed deploy marks its service as "bad deploy" until its failed endpoints serve requests again, or another
deploy follows. Dismiss ends that at once. NUMBER is the ID that "binnacle deploys" lists.`,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			id, err := strconv.ParseUint(args[0], 10, 64)
			if err != nil {
				return usageError{fmt.Errorf("%q is not the ID of a deploy; `binnacle deploys` lists them", args[0])}
			}
			d, err := c.DismissDeploy(ctx, id)
			if err != nil {
				return err
			}
			aftermath := cmp.Or(d.Aftermath, new(api.DeployAftermath))
			return conn.done(cmd, d, "Deploy %d of %s keeps its verdict. %s\n", d.ID, d.DisplayName, aftermath.Text)
		}),
	}
}

func printDeploys(w io.Writer, list []api.Deploy) {
	if len(list) == 0 {
		fmt.Fprintln(w, "No deploy of an unmanaged gateway has been seen.")
		return
	}
	fmt.Fprintln(w, "STARTED\tSERVICE\tGROUP\tCHANGE\tVERDICT\tREASON\tNAME\tID\tAFTERMATH")
	for _, d := range list {
		aftermath := dash
		if d.Aftermath != nil {
			aftermath = string(d.Aftermath.State)
		}
		verdict := cmp.Or(string(d.Result), "pending")
		if d.OfBackend != nil {
			verdict = dash
		}
		printf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%d\t%s\n", clock(d.Started), d.Service, cmp.Or(string(d.Group), dash), changeOfDeploy(d),
			verdict, cmp.Or(reasonOfDeploy(d), dash), cmp.Or(d.DisplayName, d.Service), d.ID, aftermath)
	}
}

// reasonOfDeploy adds to the reason what would make a reader look closer.
func reasonOfDeploy(d api.Deploy) string {
	if b := d.OfBackend; b != nil {
		doubt := map[api.TracedState]string{api.TracesAwaited: "Not seen in traces yet. ", api.TracesMissing: "Not seen in traces: another version has gone on serving. "}
		return strings.TrimSpace(doubt[b.Traces] + cmp.Or(b.Traffic, new(api.BackendDeployTraffic)).Text + " " + b.Link)
	}
	reason := d.Reason
	if d.FollowUp != nil {
		reason += "; at the other endpoints: " + d.FollowUp.Reason
	}
	if n := len(d.Notices); n > 0 {
		reason += "; the 401s and 403s of " + words.Count(n, "endpoint") + " have stopped"
	}
	if d.Seen != nil {
		reason += ". " + d.Seen.Text
	}
	return reason
}

func changeOfDeploy(d api.Deploy) string {
	switch {
	case d.OfBackend != nil && d.PreviousVersion == "":
		return "backend to " + d.Version
	case d.OfBackend != nil:
		return "backend from " + d.PreviousVersion + " to " + d.Version
	case d.Version == d.PreviousVersion:
		return "restart"
	}
	return "deploy from " + cmp.Or(d.PreviousVersion, "no version") + " to " + cmp.Or(d.Version, "no version")
}

func printDeploy(w io.Writer, d api.Deploy) {
	printf(w, "%s: %s\n", d.Result, d.Reason)
	if d.Seen != nil {
		printf(w, "%s\n", d.Seen.Text)
	}
	for _, f := range d.Notices {
		printf(w, "warning: %s no longer responds with 401 or 403 (0 of %.0f requests, against %.0f of %.0f); check that it is still protected\n",
			f.Endpoint, f.New.Requests, f.Old.Bad, f.Old.Requests)
	}
	printDeployFindings(w, d)
}

func printDeployFindings(w io.Writer, d api.Deploy) {
	harm := d.Harm
	if d.FollowUp != nil {
		harm = slices.Concat(harm, d.FollowUp.Harm)
	}
	excused := d.Excused
	if len(excused) == 0 {
		excused = d.Shared // Earlier versions have stored only these.
	}
	if len(harm)+len(excused) == 0 {
		return
	}
	fmt.Fprintln(w, "\nENDPOINT\tFINDING\tNEW PROCESSES\tOLD PROCESSES\tBLAMED\tWHY NOT")
	printRows := func(list []api.DeployFinding, blamed string) {
		for _, f := range list {
			what := f.What
			if f.Threshold > 0 {
				what += ", over " + duration(f.Threshold)
			}
			printf(w, "%s\t%s\t%.0f of %.0f\t%.0f of %.0f\t%s\t%s\n", cmp.Or(f.Endpoint, "all"), what,
				f.New.Bad, f.New.Requests, f.Old.Bad, f.Old.Requests, blamed, cmp.Or(f.Why, dash))
		}
	}
	printRows(harm, "yes")
	printRows(excused, "no")
	if d.MoreExcused > 0 {
		printf(w, "The table leaves out %s with fewer bad requests.\n", words.Count(d.MoreExcused, "finding"))
	}
}
