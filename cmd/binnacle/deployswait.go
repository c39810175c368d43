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
	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/cmd/internal/deploycheck"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/wait/deploywait"
)

var (
	errHarmfulDeploy  = deploywait.ErrHarmful
	errUnjudgedDeploy = deploywait.ErrUnjudged
	errNoDeploy       = deploywait.ErrNoDeploy
)

// A deployWait says which deploy is awaited, and for how long.
type deployWait struct {
	serviceFlags
	since                 time.Time
	version               string
	accept                []deploycheck.Acceptance
	startTimeout, timeout time.Duration
	dryRun                bool
}

func newDeploysWait(conn *connection) *cobra.Command {
	var o deployWait
	var since string
	var accept []string
	cmd := &cobra.Command{
		Use: "wait --since TIME", Short: "Wait for the verdict on a deploy", Args: noArgs,
		Long: `Wait prints the verdict on the first deploy or restart that began after --since. Note that time before you
deploy. The command can then start before, during or after the deploy, and never answers for an earlier one.
It needs only a reader's token, and rolls nothing back. After a finding that --accept covers, it waits until the
other endpoints have been judged.

Exit codes: 0 no harm was found; 4 the deploy does harm, or the gateways have not come back; 7 it is inconclusive,
as with too little traffic, an earlier outage or only accepted harm, or the manager cannot know whether the gateways
have come back; 8 no deploy was seen.`,
		Example: `  started=$(date -u +%FT%TZ)
  helm upgrade krakend ./chart --wait
  binnacle deploys wait --since "$started"`,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if since == "" {
				return usageError{errors.New("--since is missing, which tells this deploy from earlier ones: give the time before it began, or \"now\" if it is still to begin")}
			}
			if o.since, err = timerange.Time(since, time.Now()); err != nil {
				return usageError{fmt.Errorf("--since %w", err)}
			}
			if o.startTimeout <= 0 || o.timeout <= 0 {
				return usageError{errors.New("--start-timeout and --timeout must be positive")}
			}
			if o.accept, err = parseAcceptances(accept); err != nil {
				return err
			}
			return o.run(cmd, conn)
		},
	}
	f := cmd.Flags()
	f.StringVar(&since, "since", "", "ignore deploys that began before this `TIME` (required): now, "+timerange.Forms)
	o.register(f)
	f.StringVar(&o.version, "version", "", "ignore deploys whose service.version is not this `VERSION`")
	f.StringArrayVar(&accept, "accept", nil, "exit with 7 if the only harm is this `FINDING` of deploys check: an endpoint such as 'GET /orders' has vanished, or 'endpoint_restricted:GET /orders' rejects more; repeatable")
	f.DurationVar(&o.startTimeout, "start-timeout", 3*time.Minute, "after this `DURATION`, exit with 4 if no gateway reports any more, and else with 8 if no deploy is seen")
	f.DurationVar(&o.timeout, "timeout", 15*time.Minute, "exit with 7 if the deploy has no verdict within this `DURATION`")
	f.BoolVar(&o.dryRun, "dry-run", false, "check the flags, the token and the choice of the service, and wait for nothing; run this before you deploy")
	return cmd
}

func (o deployWait) run(cmd *cobra.Command, conn *connection) error {
	client, err := conn.client()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), callTimeout)
	defer cancel()
	senders, err := client.Senders(ctx)
	if err != nil {
		return err
	}
	err = o.chooseDeployed(senders.Items, cmd.Flags())
	if o.dryRun && errors.Is(err, errNoDeploy) {
		return nil // The deploy can start the first gateway.
	}
	if err != nil || o.dryRun {
		return err
	}
	d, err := o.await(cmd.Context(), conn.progress(cmd), client)
	if err != nil {
		return err
	}
	if err := conn.print(cmd.OutOrStdout(), d, func(w io.Writer) { printDeploy(w, d) }); err != nil {
		return err
	}
	return deploywait.Err(d.Result)
}

// chooseDeployed sets the service and the group. A deploy that renames its service has both names on the list for
// a while, so services that have begun since the job count only if no other matches.
func (o *deployWait) chooseDeployed(senders []api.Sender, flags *pflag.FlagSet) error {
	earlier := slices.DeleteFunc(slices.Clone(senders), func(s api.Sender) bool { return s.ServiceSince.After(o.since) })
	if o.chooseService(earlier, flags) == nil {
		return nil
	}
	err := o.chooseService(senders, flags)
	if err == nil || !flags.Changed("service") {
		return err
	}
	// The old name may have left the list already.
	successors := slices.DeleteFunc(slices.Clone(senders), func(s api.Sender) bool { return s.FormerService != o.typed.Service })
	isListed := slices.ContainsFunc(senders, func(s api.Sender) bool { return s.Service == o.typed.Service })
	if isListed || len(successors) == 0 {
		return err
	}
	o.typed.Service = successors[0].Service
	return o.chooseService(successors, flags)
}

// await returns the deploy with its result. It outlasts a restart of the manager.
func (o deployWait) await(ctx context.Context, progress io.Writer, manager deploywait.Manager) (api.Deploy, error) {
	printf(progress, "waiting for a deploy of %s since %s\n", cmp.Or(o.name, o.service), clock(o.since))
	wait := deploywait.Wait{
		Group:        o.group,
		Service:      o.service,
		Since:        o.since,
		Version:      o.version,
		Accepts:      o.accepts,
		StartTimeout: o.startTimeout,
		Timeout:      o.timeout,
		Clock:        clock,
		Retry: func(ctx context.Context, within time.Duration, call func() error) error {
			return patience(within).do(ctx, progress, call)
		},
		Found: func(d api.Deploy) {
			printf(progress, "%s: %s at %s\n", d.Service, changeOfDeploy(d), clock(d.Started))
		},
		Waiting: func(reason string) { printf(progress, "waiting: %s\n", reason) },
	}
	return wait.Run(ctx, manager)
}

func (o deployWait) accepts(kind, endpoint string) bool {
	return slices.ContainsFunc(o.accept, func(a deploycheck.Acceptance) bool { return a.Covers(kind, endpoint) })
}
