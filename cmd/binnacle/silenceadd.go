package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

const silenceAddHelp = `Add silences what all matchers match. A matcher is NAME=VALUE, or has !=, =~ or !~ as in PromQL. NAME is one of:

  service, environment   as binnacle services lists them
  endpoint               such as /checkout, 'POST /checkout' or '/admin/*'
  kind                   failing, slow, no_traffic or burn
  backend                a name, a host, or a host and port
  node, group, incident_id
  a label of an alert, such as alertname or severity

A silence must fit all of a cause, so harm that spreads beyond it is told. The history goes on, and a
receiver that has heard of a start still gets the end. Add warns of a matcher that matches nothing, and lists the
incidents of the last 30 days that the silence would have held back.

A silence of at most a day counts as planned work, so the availability gives its harm apart. --planned declares one
of up to seven days as that. Harm that began before the save is never planned.

With --every, the silence holds from --from to --until on some weekdays, for a year or until --expires.`

// silenceFlags say when a silence holds, and why.
type silenceFlags struct {
	from, until, duration, reason string
	weekdays                      []string
	zone, expires                 string
	isDryRun, isPlanned           bool
	// kept has the matchers that an edit leaves as they are.
	kept []api.Matcher
}

func newSilenceAdd(conn *connection) *cobra.Command {
	var o silenceFlags
	cmd := &cobra.Command{
		Use: "add MATCHER...", Short: "Keep receivers from hearing of some alerts and incidents for a time", Args: cobra.ArbitraryArgs,
		Long: silenceAddHelp,
		Example: `  binnacle silence add environment=staging --for 2h --reason "load test"
  binnacle silence add service=shop endpoint=/export kind=slow --for 30d --reason "known to be slow"
  binnacle silence add backend=billing:8080 --from 22:00 --until 02:00 --reason "database upgrade"
  binnacle silence add service=shop --every sun --from 02:00 --until 04:00 \
    --time-zone Europe/Berlin --reason maintenance`,
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := o.request(args)
			if err != nil {
				return usageError{err}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				if o.isDryRun {
					return previewSilence(ctx, c, conn, cmd, r)
				}
				return addSilence(ctx, c, conn, cmd, r)
			})
		},
	}
	o.register(cmd.Flags())
	cmd.Flags().BoolVar(&o.isDryRun, "dry-run", false, "only show what it would have held back; it then needs no reason and no end")
	return cmd
}

func (o *silenceFlags) register(f *pflag.FlagSet) {
	f.StringVar(&o.from, "from", "", "start at this `TIME`: "+timerange.FormsAhead+" (default now)")
	f.StringVar(&o.until, "until", "", "end at this `TIME`, in the same format as --from")
	f.StringVar(&o.duration, "for", "", "end this `DURATION` after the start, such as 2h or 1d")
	f.StringVar(&o.reason, "reason", "", "`TEXT` that tells others why")
	f.BoolVar(&o.isPlanned, "planned", false, "count a silence of up to seven days as planned work, as one of at most a day always is")
	f.StringSliceVar(&o.weekdays, "every", nil, "repeat on these `WEEKDAYS`, such as sun, sat,sun, mon-fri or day; --from and --until are then times of day")
	f.StringVar(&o.zone, "time-zone", "", "the `ZONE` of a silence that repeats, such as Europe/Berlin or UTC (default the local one)")
	f.StringVar(&o.expires, "expires", "", "stop repeating at this `TIME`, such as 90d or 2027-06-30 (default in a year)")
}

func (o *silenceFlags) request(args []string) (r api.SilenceRequest, err error) {
	hasOneEnd := (o.until == "") != (o.duration == "")
	if len(args)+len(o.kept) == 0 || (!o.isDryRun && (o.reason == "" || !hasOneEnd)) {
		return r, errors.New("a silence needs a matcher such as service=shop, a --reason, and either --for or --until")
	}
	r.Reason, r.Planned = o.reason, o.isPlanned
	r.Matchers = o.kept
	for _, arg := range args {
		m, err := api.ParseMatcher(arg)
		if err != nil {
			return r, err
		}
		r.Matchers = append(r.Matchers, m)
	}
	if o.weekdays != nil {
		return r, o.addRepetition(&r)
	}
	if o.zone != "" || o.expires != "" {
		return r, errors.New("--time-zone and --expires are for a silence that repeats: add --every, or leave them out")
	}
	r.Duration = o.duration
	if r.StartsAt, r.EndsAt, err = timerange.Ahead(o.from, o.until, time.Now()); err != nil {
		return r, fmt.Errorf("--%w", err)
	}
	return r, nil
}

func (o *silenceFlags) addRepetition(r *api.SilenceRequest) (err error) {
	const day, timeOfDay = 24 * time.Hour, "15:04"

	start, err := time.Parse(timeOfDay, o.from)
	if err != nil {
		return errors.New("--every needs --from with a time of day, such as 02:00")
	}
	r.Repeat = &api.SilenceRepeat{Weekdays: o.weekdays, From: o.from, Until: o.until, TimeZone: cmp.Or(o.zone, localZoneName())}
	if r.Repeat.TimeZone == "" {
		return errors.New("the name of the local time zone is not known: give --time-zone, such as Europe/Berlin or UTC")
	}
	if o.duration != "" {
		length, isValid := timerange.Duration(o.duration)
		if !isValid || length < time.Minute || length >= day {
			return fmt.Errorf("--for %q: want the length of each window, below a day; --expires ends the repetition", o.duration)
		}
		r.Repeat.Until = start.Add(length).Format(timeOfDay)
	}
	if _, r.EndsAt, err = timerange.Ahead("", o.expires, time.Now()); err != nil {
		return fmt.Errorf("--expires %q: want %s", o.expires, timerange.FormsAhead)
	}
	return nil
}

// localZoneName returns a name such as Europe/Berlin, or "". The package time calls that zone only "Local".
func localZoneName() string {
	name := strings.TrimPrefix(os.Getenv("TZ"), ":")
	if name == "" {
		name, _ = os.Readlink("/etc/localtime") // It is empty if that is no link.
	}
	if _, inDatabase, isPath := strings.Cut(name, "zoneinfo/"); isPath {
		name = inDatabase
	}
	if _, err := time.LoadLocation(name); err != nil {
		return ""
	}
	return name
}

func addSilence(ctx context.Context, c *api.Client, conn *connection, cmd *cobra.Command, r api.SilenceRequest) error {
	s, err := c.CreateSilence(ctx, r)
	if err != nil {
		return err
	}
	return printNewSilence(conn, cmd, s)
}

func printNewSilence(conn *connection, cmd *cobra.Command, s api.Silence) error {
	when := "from " + clock(s.StartsAt) + " to " + clock(s.EndsAt)
	if s.Repeat != nil {
		when = s.Repeat.String() + " until " + clock(s.EndsAt)
	}
	if s.Window != nil && s.State == api.SilencePending {
		when += ". Its first window begins on " + dayOf(s.Window.From, s.Repeat.TimeZone)
	}
	err := conn.done(cmd, s, "Silence %s is %s: %s %s.\n", s.ID, s.State, s.Selector(), when)
	if s.Preview == nil {
		return err
	}
	// Scripts read the one line on the standard output.
	printf(cmd.ErrOrStderr(), "note: %s\n", plannedNote(s))
	printSilenceWarnings(cmd.ErrOrStderr(), s.Preview)
	if s.Preview.Total > 0 {
		w := tabwriter.NewWriter(cmd.ErrOrStderr(), 0, 0, 2, ' ', 0)
		printSilencePreview(w, s.Preview)
		_ = w.Flush() // Nothing can be done if the standard error fails.
	}
	return err
}

// plannedNote says whether a silence counts as planned work.
func plannedNote(s api.Silence) string {
	const day, longestDeclared = 24 * time.Hour, 7 * 24 * time.Hour

	switch length := s.EndsAt.Sub(s.StartsAt); {
	case s.Planned:
		return "it counts as planned work, for harm that begins from now on"
	case length > day && length <= longestDeclared:
		return "it does not count as planned work, unless you declare that: binnacle silence edit " + s.ID + " --planned"
	}
	return "it does not count as planned work"
}

func previewSilence(ctx context.Context, c *api.Client, conn *connection, cmd *cobra.Command, r api.SilenceRequest) error {
	p, err := c.PreviewSilence(ctx, r)
	if err != nil {
		return err
	}
	printSilenceWarnings(cmd.ErrOrStderr(), &p)
	return conn.print(cmd.OutOrStdout(), p, func(w io.Writer) { printSilencePreview(w, &p) })
}

func printSilenceWarnings(stderr io.Writer, p *api.SilencePreview) {
	for _, note := range p.Notes {
		printf(stderr, "note: %s\n", note)
	}
	printWarnings(stderr, p.Warnings)
}

func printSilencePreview(w io.Writer, p *api.SilencePreview) {
	if p.Total == 0 {
		printf(w, "The last 30 days have no incident to try it on.\n")
		return
	}
	printf(w, "It would have held back %d of the %s of the last 30 days.\n", p.Held, words.Plural(p.Total, "incident"))
	if n := p.OutsideWindows; n > 0 {
		printf(w, "%d more %s its matchers, but not its windows.\n", n, words.Agree(n, "fits", "fit"))
	}
	if len(p.Incidents) > 0 {
		printf(w, "ID\tSTART\tSEVERITY\tWHAT\n")
	}
	for _, in := range p.Incidents {
		printf(w, "%s\t%s\t%s\t%s\n", cmp.Or(in.ID, dash), clock(in.Since), in.Severity, in.Title)
	}
}

// dayOf returns the day of a time in a zone. It is that of UTC if this program does not know the zone.
func dayOf(t time.Time, zoneName string) string {
	zone, _ := time.LoadLocation(zoneName)
	return t.In(cmp.Or(zone, time.UTC)).Format("Monday, January 2")
}
