package main

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

func newRequests(conn *connection) *cobra.Command {
	var q api.RequestQuery
	var within rangeFlags
	var selected filterFlags
	var summarizes bool
	var by api.ProgramsBy
	cmd := &cobra.Command{
		Use:   "requests",
		Short: "Find failed, rejected, slow and sampled requests, newest first",
		Long: `Requests searches the requests that gateways have recorded: failed, rejected and unusually slow ones up to a rate
limit, and a sample of the others. A request must meet all conditions. binnacle traces show TRACE prints
its calls to backends. A stock KrakenD records all requests by default.

With --by, it groups them by the programs that their User-Agent headers name. Shares are corrected for sampling, or withheld.

` + filtersHelp,
		Example: `  binnacle requests --failed --since 10:20 --until 10:25
  binnacle requests --result client_error,rejected
  binnacle requests --consumer user-17 --since 10:42 --until 10:43
  binnacle requests --summary --route /v1/reports --since 1d
  binnacle requests --incident 12 --harm failed
  binnacle requests --by version --program Android --since 10m
  binnacle requests --request-id 7f3c9a
  binnacle requests --status 5xx --route '/users/{id}'`,
		Args: noArgs,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) (err error) {
			q := q
			if q.Since, q.Until, err = within.times(); err != nil {
				return err
			}
			params, err := selected.params()
			if err != nil {
				return err
			}
			if q.Filters, err = resolveNames(ctx, c, params); err != nil {
				return err
			}
			if by != "" {
				return conn.showPrograms(ctx, cmd, c, q, by)
			}
			if summarizes {
				return conn.showRequestSummary(ctx, cmd, c, q)
			}
			list, err := c.Requests(ctx, q)
			if err != nil {
				return err
			}
			printNotices(cmd.ErrOrStderr(), list.Notices)
			err = conn.print(cmd.OutOrStdout(), list.Items, func(w io.Writer) { printRequests(w, list.Items, namesOfNodes(ctx, c)) })
			printWarnings(cmd.ErrOrStderr(), list.Warnings)
			if err != nil || q.Incident == "" {
				return err
			}
			s, err := c.RequestSummary(ctx, q)
			printDifference(cmd.ErrOrStderr(), s)
			return err
		}),
	}
	f := cmd.Flags()
	within.register(f, "1h before --until, or no bound with an id")
	f.StringVar(&q.TraceID, "trace-id", "", "only this trace: its `ID`, or the value of a traceresponse header")
	f.StringVar(&q.RequestID, "request-id", "", "only with this `ID` in X-Request-Id")
	f.StringVar(&q.Client, "client", "", "only from this IP `ADDRESS`")
	f.StringVar(&q.Program, "program", "", "only from this client `PROGRAM`, such as Parcel, Parcel/5.1, Android or 'Parcel/5.1 (Android)'")
	f.StringVar(&q.Path, "path", "", "only for this `PATH`, such as /users/7")
	f.BoolVar(&q.Failed, "failed", false, "only requests that were not served in full, whatever their result")
	f.StringVar(&q.Kind, "outcome", "", "only requests with this `OUTCOME`: served, rejected, failed or abandoned; failed includes client errors")
	f.StringVar(&q.Result, "result", "", "only requests whose clients got one of these `RESULTS`: served, client_error, rejected, failed, abandoned")
	f.DurationVar(&q.MinDuration, "min-duration", 0, "only requests that took at least this `DURATION`")
	f.DurationVar(&q.MaxDuration, "max-duration", 0, "only requests that took at most this `DURATION`")
	f.BoolVar(&q.Slow, "slow", false, "only unusually slow requests")
	f.StringVar(&q.Incident, "incident", "", "only the requests that the incident with this `ID` has counted")
	f.StringVar((*string)(&q.Harm), "harm", "", "only this `KIND` of an incident's requests, such as failed, incomplete, rejected or slow")
	f.IntVar(&q.Episode, "episode", 0, "only the episode of an incident with this `NUMBER`, from 1")
	f.BoolVar(&summarizes, "summary", false, "show who has made the requests and how long they took, instead of listing them")
	f.StringVar((*string)(&by), "by", "", "group the requests by this `PART` of their user agents: version, program or platform")
	cmd.MarkFlagsMutuallyExclusive("by", "summary")
	selected = newFilterFlags(f, "STATUS", "only requests that called this `BACKEND`, or failed because of it")
	f.IntVar(&q.Limit, "limit", 20, "show at most this `NUMBER`, up to 500")
	return conn.watchable(cmd)
}

func printRequests(w io.Writer, list []api.KeptRequest, names nodeNames) {
	if len(list) == 0 {
		fmt.Fprintln(w, "No recorded request matches.")
		return
	}
	fmt.Fprintln(w, "TIME\tTRACE\tNODE\tCLIENT\tREQUEST\tSTATUS\tDURATION\tREASON\tPROGRAM")
	for _, r := range list {
		text := r.ReasonText
		if r.Result == string(reason.ClientError) {
			text = clientErrorText(r.Reason, text)
		}
		why := reasonText(text, r.Derived)
		if r.BackendStatus != 0 {
			why += fmt.Sprintf(" (status %d)", r.BackendStatus)
		}
		if r.Backend != "" {
			why += " at " + string(cmp.Or(r.BackendAddress, r.Backend))
		}
		if r.Error != "" && r.Error != r.ReasonText {
			why += ": " + r.Error
		}
		if why == "" && r.Slow {
			why = "slow"
		}
		client := cmp.Or(r.Client, dash)
		if r.ConsumerIsReported {
			client += " (" + r.Consumer + ", reported)"
		} else if r.Consumer != "" {
			client += " (" + r.Consumer + ")"
		}
		printf(w, "%s\t%s\t%s\t%s\t%s %.80s\t%d\t%s\t%s\t%s\n", r.Time.Local().Format("01-02 15:04:05.000"), r.TraceID, names.of(r.Node), client,
			r.Method, r.Path, r.Status, duration(r.Duration), cmp.Or(why, dash), cmp.Or(r.Program, dash))
	}
}
