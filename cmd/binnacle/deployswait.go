package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/cmd/internal/deploycheck"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

var (
	errHarmfulDeploy  = errors.New("the deploy does harm")
	errUnjudgedDeploy = errors.New("the deploy could not be judged")
	errNoDeploy       = errors.New("no deploy was seen")
)

// A deployWait says which deploy is awaited, and for how long.
type deployWait struct {
	serviceFlags
	since                 time.Time
	version               string
	accept                []deploycheck.Acceptance
	startTimeout, timeout time.Duration
}

func newDeploysWait(conn *connection) *cobra.Command {
	var o deployWait
	var since string
	var accept []string
	cmd := &cobra.Command{
		Use: "wait --since TIME", Short: "Wait for the verdict on a deploy", Args: noArgs,
		Long: `Wait prints the verdict on the first deploy or restart that began after --since. Note that time before you
deploy. The command can then start before, during or after the deploy, and never answers for an earlier one.
It needs only a reader's token, and rolls nothing back.

Exit codes: 0 no harm was found; 4 the deploy does harm, or the gateways have not come back; 7 it is inconclusive,
as with too little traffic, or the manager cannot know whether they have; 8 no deploy was seen.`,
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
	if err := o.chooseService(senders.Items, cmd.Flags()); err != nil {
		return err
	}
	d, err := o.await(cmd.Context(), conn.progress(cmd), client)
	if err != nil {
		return err
	}
	if err := conn.print(cmd.OutOrStdout(), d, func(w io.Writer) { printDeploy(w, d) }); err != nil {
		return err
	}
	switch d.Result {
	case api.VerdictPass:
		return nil
	case api.VerdictFail:
		return errHarmfulDeploy
	}
	return errUnjudgedDeploy
}

// deploySource is what a wait asks of the manager.
type deploySource interface {
	Deploys(ctx context.Context, since, until time.Time) ([]api.Deploy, error)
	Presence(ctx context.Context, g binnacle.Group, service string, since time.Time) (api.Presence, error)
}

// await returns the deploy with its result. It outlasts a restart of the manager.
func (o deployWait) await(ctx context.Context, progress io.Writer, manager deploySource) (api.Deploy, error) {
	printf(progress, "waiting for a deploy of %s since %s\n", o.service, clock(o.since))
	var shown api.Deploy
	for began := time.Now(); ; {
		var all []api.Deploy
		var presence api.Presence
		isDue := time.Since(began) >= min(o.startTimeout, o.timeout)
		err := patience(o.timeout-time.Since(began)).do(ctx, progress, func() (err error) {
			ctx, cancel := context.WithTimeout(ctx, callTimeout)
			defer cancel()
			if isDue {
				presence, err = manager.Presence(ctx, o.group, o.service, o.since)
			}
			if err != nil && !lacksRoute(err) {
				return err
			}
			all, err = manager.Deploys(ctx, o.since.Add(-time.Hour), time.Time{}) // By the manager's clock, since may be in the future.
			return err
		})
		if err != nil {
			return shown, err
		}
		d := o.first(all)
		if d.ID != 0 && d.ID != shown.ID {
			printf(progress, "%s: %s at %s\n", d.Service, changeOfDeploy(d), clock(d.Started))
		}
		switch waited := time.Since(began); {
		case d.Result == api.VerdictPass && !d.Renewed.IsZero() && !d.Started.Before(o.since):
			d.Result = api.VerdictInconclusive // The pass may be that of its rollback.
			d.Reason = "its processes were replaced at " + clock(d.Renewed) + ", and only their successors have passed"
			return d, nil
		case d.Result == api.VerdictFail && o.accepts(d.Harm):
			d.Result = api.VerdictInconclusive // The verdict has ended before it could rule out other harm.
			d.Reason = "the only harm so far was accepted: " + d.Reason
			return d, nil
		case d.Result != "":
			return d, nil
		case presence.State == api.PresenceGone, presence.State == api.PresenceUnknown && d.ID == 0:
			return o.withoutReturn(d, presence), nil
		case d.ID == 0 && presence.State == api.PresenceAbsent:
			return d, fmt.Errorf("%w since %s: no process of %s has reported then or since; `binnacle senders` lists who has", errNoDeploy, clock(o.since), o.service)
		case d.ID == 0 && isDue && presence.State != api.PresenceOverdue:
			return d, fmt.Errorf("%w since %s: no process of %s was replaced, or the new ones send no telemetry; `binnacle deploys` lists the earlier ones", errNoDeploy, clock(o.since), o.service)
		case d.ID == 0 && isDue:
			// The next exports show whether the gateways are gone.
		case waited >= o.timeout:
			d.Result = api.VerdictInconclusive
			d.Reason = "there was no verdict within --timeout: " + d.Reason
			return d, nil
		case d.Reason != shown.Reason && d.Reason != "":
			printf(progress, "waiting: %s\n", d.Reason)
		}
		shown = d
		if err := sleep.For(ctx, retryEvery); err != nil {
			return d, err
		}
	}
}

// accepts reports whether there is harm, and all of it was meant.
func (o deployWait) accepts(harm []api.DeployFinding) bool {
	// A list of this length may have left some out.
	const maxFindings = 20

	kinds := map[string]string{"vanished": api.ImpactEndpointRemoved, "rejecting": api.ImpactEndpointRestricted}
	isUnmeant := func(f api.DeployFinding) bool {
		return !slices.ContainsFunc(o.accept, func(a deploycheck.Acceptance) bool { return a.Covers(kinds[f.What], f.Endpoint) })
	}
	return len(harm) > 0 && len(harm) < maxFindings && !slices.ContainsFunc(harm, isUnmeant)
}

// withoutReturn gives its result to a deploy after which no process reports. d is zero if none ever did.
func (o deployWait) withoutReturn(d api.Deploy, p api.Presence) api.Deploy {
	if d.ID == 0 {
		d = api.Deploy{Group: o.group, Service: o.service, Started: o.since.UTC(), Detected: time.Now().UTC()}
	}
	d.Decided = time.Now().UTC()
	if p.State == api.PresenceUnknown {
		d.Result = api.VerdictInconclusive
		d.Reason = fmt.Sprintf("no process of %s reports, but they may still serve, because %s", o.service, p.Doubt)
		return d
	}
	d.Result = api.VerdictFail
	d.Reason = fmt.Sprintf("%s has not come back: no process has reported since %s; the new ones do not start, or cannot reach the manager", o.service, clock(p.LastExport))
	return d
}

// first returns the oldest deploy that is awaited, or the zero one. all has the newest first.
func (o deployWait) first(all []api.Deploy) api.Deploy {
	for _, d := range slices.Backward(all) {
		isRecent := !d.Started.Before(o.since) || (!d.Renewed.Before(o.since) && !d.CrashLoop)
		if isRecent && d.Service == o.service && d.Group == o.group && (o.version == "" || o.version == d.Version) {
			return d
		}
	}
	return api.Deploy{}
}
