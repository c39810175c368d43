package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/postmortem"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

func newIncidents(conn *connection) *cobra.Command {
	var when rangeFlags
	var backend string
	var selected selection
	cmd := &cobra.Command{
		Use: "incidents", Short: "List incidents with their start, end, cause and affected requests", Args: noArgs,
		Long: `Incidents lists the problems from the status summary and the alerts in a time range, oldest first. An
incident that has ended is described as it was at its worst. The consumers that were hit worst are named
if you may see them. With --backend, it says how often and for how long that backend was down.`,
		Example: `  binnacle incidents
  binnacle incidents --since 22:00 --until 06:00
  binnacle incidents --backend payments --since 90d`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			since, until, err := when.times()
			if err != nil {
				return err
			}
			if since.IsZero() {
				since = time.Now()
				if !until.IsZero() {
					since = until
				}
				since = since.Add(-defaultIncidentRange(backend))
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				list, err := selected.of(c, cmd).Incidents(ctx, since, until)
				if err != nil {
					return err
				}
				if backend != "" {
					return conn.showOutages(ctx, cmd, c, backend, selected.filters(), list, since, until)
				}
				if len(list) == 0 {
					warnOfRestore(ctx, cmd.ErrOrStderr(), c, since, until)
				}
				return conn.print(cmd.OutOrStdout(), list, func(w io.Writer) { printIncidents(w, list, since, until) })
			})
		},
	}
	when.register(cmd.Flags(), "24h before --until")
	cmd.Flags().StringVar(&backend, "backend", "", "only the incidents of this `BACKEND`, and how often it was down; the range is then 30d unless --since is given")
	selected.register(cmd.Flags())
	cmd.AddCommand(newIncidentShow(conn), newIncidentReport(conn), newIncidentNote(conn), newIncidentUsual(conn), newAcknowledge(conn), newUnacknowledge(conn))
	return conn.watchable(cmd)
}

// warnOfRestore names the parts of a range that a restore has lost, because no incidents would look like good news.
func warnOfRestore(ctx context.Context, w io.Writer, c *api.Client, since, until time.Time) {
	list, _ := c.AvailabilityList(ctx, api.ObjectiveScope{}, since, until) // The incidents are worth having without it.
	restored := slices.DeleteFunc(list.Lost, func(g api.UsageGap) bool { return g.Cause != api.GapRestored })
	for _, text := range gapLines(restored, 0, timesIn(time.Local)) {
		printf(w, "warning: %s\n", text)
	}
}

func newIncidentShow(conn *connection) *cobra.Command {
	return conn.watchable(&cobra.Command{
		Use: "show ID", Short: "Show an incident with its cause, harm, example requests and timeline", Args: exactArgs(1),
		RunE: printing(conn, func(ctx context.Context, c *api.Client, args []string) (api.IncidentDetail, error) {
			return c.Incident(ctx, args[0])
		}, func(w io.Writer, d api.IncidentDetail) { printf(w, "%s", document(postmortem.Text(&d, time.Now()))) }),
	})
}

func newIncidentReport(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use: "report ID", Short: "Print the report of an incident in Markdown, for a postmortem", Args: exactArgs(1),
		Example: "  binnacle incidents report 12 > incident-12.md",
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			report, err := c.IncidentReport(ctx, args[0])
			if err != nil {
				return err
			}
			return conn.print(cmd.OutOrStdout(), map[string]string{"markdown": report}, func(w io.Writer) { printf(w, "%s", document(report)) })
		}),
	}
}

func newIncidentNote(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use: "note ID TEXT", Short: "Add a note to the timeline of an incident", Args: exactArgs(2),
		Example: `  binnacle incidents note 12 "The database is failing over."`,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			entry, err := c.AddIncidentNote(ctx, args[0], args[1])
			if err != nil {
				return err
			}
			return conn.done(cmd, entry, "Added the note to incident %s.\n", args[0])
		}),
	}
}

func newIncidentUsual(conn *connection) *cobra.Command {
	var episode int
	cmd := &cobra.Command{
		Use: "usual ID", Short: "Declare the present level of an incident usual, which ends it", Args: exactArgs(1),
		Long: `Usual ends an incident whose change is meant to stay, such as a slower backend, less traffic or a retired
endpoint. The manager compares with the new level from then on. That most requests fail is never usual.
If the incident has several causes, choose one with --episode. The others go on.

Missing traffic that is declared usual is no time in outage. That can also be declared after its end.`,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			declare, what := c.DeclareUsual, "incident "+args[0]
			if cmd.Flags().Changed("episode") {
				what = fmt.Sprintf("problem %d of %s", episode, what)
				declare = func(ctx context.Context, id string) (api.TimelineEntry, error) {
					return c.DeclareEpisodeUsual(ctx, id, episode)
				}
			}
			entry, err := declare(ctx, args[0])
			if err != nil {
				return err
			}
			return conn.done(cmd, entry, "The level of %s now counts as usual. If it still lasts, it ends within seconds.\n", what)
		}),
	}
	cmd.Flags().IntVar(&episode, "episode", 0, "declare only the problem with this `NUMBER` in binnacle incidents show")
	return cmd
}

func printIncidents(w io.Writer, list []api.Incident, since, until time.Time) {
	if len(list) == 0 {
		end := "now"
		if !until.IsZero() {
			end = clock(until)
		}
		printf(w, "No incidents in the range from %s to %s.\n", clock(since), end)
		return
	}
	fmt.Fprintln(w, "ID\tSTART\tDURATION\tSEVERITY\tREQUESTS\tWHAT")
	for _, in := range slices.Backward(list) {
		lasted, requests := "ongoing", dash
		if !in.Until.IsZero() {
			lasted = in.Card.Times.Qualify(in.InHarm(in.Until).Round(time.Second).String())
		}
		if in.Requests > 0 {
			requests = countText(in.Requests, in.Estimated || in.Counts[api.HarmMissing] > 0, in.AtLeast)
		}
		printf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", cmp.Or(in.ID, dash), clock(cmp.Or(in.Card.Start, in.Since)), lasted, in.Severity, requests, strings.TrimSpace(in.Sentence(clock)+" "+harm(&in)))
	}
}

// harm says in sentences whom an incident has harmed, how often it has returned, and what keeps it quiet. It may be empty.
func harm(in *api.Incident) string {
	var names []string
	sentences := []string{strings.TrimSpace(in.Card.Earlier + " " + in.Harm())}
	for _, c := range in.Consumers {
		names = append(names, fmt.Sprintf("%s (%s)", c.Name, countText(c.Requests, c.Estimated, in.AtLeast)))
	}
	if len(names) > 0 {
		sentences = append(sentences, "Worst hit: "+strings.Join(names, ", ")+".")
	}
	if in.CausedBy != "" {
		sentences = append(sentences, "Caused by "+in.CausedBy+".")
	}
	if len(in.Episodes) > 1 {
		sentences = append(sentences, "It has "+words.Count(len(in.Episodes), "problem")+".")
	}
	if in.Ending != "" {
		sentences = append(sentences, in.Ending)
	} else if !in.UsualSince.IsZero() {
		sentences = append(sentences, "This level now counts as usual.")
	}
	if in.Declared != nil {
		sentences = append(sentences, "It was declared usual by "+in.Declared.By+".")
	}
	if in.Returns > 0 {
		sentences = append(sentences, "The cause returned "+words.Agree(in.Returns, "once", words.Count(in.Returns, "time"))+".")
	}
	if in.Card.Paused > 0 {
		lasted := in.Card.Times.Qualify(in.InHarm(time.Now()).Round(time.Second).String())
		sentences = append(sentences, "It was in harm for "+lasted+", without its pauses.")
	}
	if in.Acknowledged != nil {
		sentences = append(sentences, "Acknowledged by "+in.Acknowledged.By+".")
	}
	if len(in.SilencedBy) > 0 {
		sentences = append(sentences, "Silenced by "+words.And(in.SilencedBy)+".")
	}
	if check := in.Card.Programs; check != nil && in.Program != "" {
		sentences = append(sentences, check.Question+" Run: "+check.Command)
	}
	return strings.TrimSpace(strings.Join(sentences, " "))
}

func countText(n uint64, estimated, atLeast bool) string {
	return api.CertaintyOf(estimated, atLeast).Qualify(fmt.Sprint(n))
}
