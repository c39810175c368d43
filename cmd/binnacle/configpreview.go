package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/findings"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const (
	previewPoll = 250 * time.Millisecond
	// previewProgressEvery is the least time between two lines about what a preview waits for.
	previewProgressEvery = 5 * time.Second
	// previewGrace is how long after its deadline a preview is still awaited, as during an election.
	previewGrace = 30 * time.Second
	// previewRetry is the longest pause between two starts. The manager validates the file for each.
	previewRetry = 8 * time.Second
	acceptAll    = "all"
)

var (
	errBreaking     = errors.New("the preview found breaking differences")
	errDifferent    = errors.New("the preview found differences")
	errPartial      = errors.New("the preview could not test all changes")
	errInconclusive = errors.New("the preview is inconclusive")
)

// previewFlags are the flags of commands that run a preview.
type previewFlags struct {
	duration  time.Duration
	samples   int
	liveCalls bool
	accept    []string
	failOn    []string
	wait      time.Duration
	markdown  string
}

// register adds the flags. prefix goes before those whose names would be unclear beside a rollout's.
func (p *previewFlags) register(f *pflag.FlagSet, prefix string) {
	f.DurationVar(&p.duration, prefix+"duration", time.Minute, "maximum `DURATION` of the preview")
	f.IntVar(&p.samples, prefix+"samples", 50, "end the preview when each changed endpoint has this `NUMBER` of compared requests")
	f.BoolVar(&p.liveCalls, "live-calls", true, "let the candidate send a GET or HEAD to a backend if its call differs from the running revision's")
	f.StringArrayVar(&p.accept, "accept", nil, "accept the preview's breaking differences of this `ENDPOINT`, such as 'GET /orders'; repeatable; all accepts any result")
	f.StringSliceVar(&p.failOn, "fail-on", nil, "also fail on this `VERDICT`: partial for untested changes (exit code 7), or compatible for those and for any difference (6); --accept applies")
	f.DurationVar(&p.wait, prefix+"wait", 0, "wait for at most this `DURATION` while the group runs another preview")
	f.StringVar(&p.markdown, "markdown", "", "also write the preview's result to `FILE` as Markdown, for a pull request; - prints it in place of the text")
}

func newConfigPreview(conn *connection) *cobra.Command {
	var group string
	var flags previewFlags
	cmd := &cobra.Command{
		Use:   "preview FILE",
		Short: "Try a configuration on copies of live requests, without serving it",
		Long: `Preview checks FILE ("-" for standard input) as push does, and has up to ten nodes of the group run
it in a separate process, on copies of their requests. Clients get only the responses of the running
revision. No revision is made.

Where the candidate makes the same backend call, it gets the recorded response. A different call is
sent only if both it and the client's request are GET or HEAD. If the response differs, the old and the
new call are repeated, to tell the change from data that varies. Mark a backend whose GETs must not be
repeated with "@side_effects": true in its extra_config.

No values leave the nodes, but counts, statuses, and the names of headers, parameters and fields do.
Keys that look like ids or addresses, and rare ones, are shown as *. A plain word that most responses
use as a key is shown even if it is data, as in diagnosis.asthma.

Exit codes: 0 nothing breaking was found; 3 the file is invalid, or another preview is running; 6 there
are breaking differences, such as lost fields, wrong values or new failures; 7 there is no evidence,
because no node can preview or no changed endpoint had traffic.`,
		Example: `  binnacle config preview krakend.json
  binnacle config preview krakend.json --duration 5m --live-calls=false -o json
  binnacle config preview krakend.json --wait 5m --fail-on partial --markdown comment.md`,
		Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			conf, sources, err := readConfig(cmd.InOrStdin(), args[0])
			if err != nil {
				return err
			}
			client, err := conn.client()
			if err != nil {
				return err
			}
			p, err := flags.run(cmd, client, binnacle.Group(group), conf)
			if sources != nil {
				withoutLines(p.Warnings, err)
			}
			if err != nil {
				return err
			}
			for _, f := range p.Warnings {
				printf(cmd.ErrOrStderr(), "warning: %s\n", f)
			}
			out := cmd.OutOrStdout()
			if done, err := conn.encode(out, p); err != nil {
				return err
			} else if done {
				out = io.Discard
			}
			if err := flags.print(out, p); err != nil {
				return err
			}
			return flags.check(p)
		},
	}
	cmd.Flags().StringVar(&group, "group", string(binnacle.DefaultGroup), "the `GROUP` whose traffic is used")
	flags.register(cmd.Flags(), "")
	return cmd
}

// beforePush runs the preview of push --preview. An error means that nothing may be pushed.
func (f *previewFlags) beforePush(cmd *cobra.Command, out io.Writer, c *api.Client, g binnacle.Group, conf []byte, rendered bool) (*api.Preview, error) {
	p, err := f.run(cmd, c, g, conf)
	if rendered {
		withoutLines(nil, err)
	}
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(f.print(out, p), f.check(p)); err != nil {
		return &p, fmt.Errorf("nothing was pushed: %w", err)
	}
	return &p, nil
}

// run starts a preview and waits for its end. If the command is interrupted, it stops the preview.
func (f *previewFlags) run(cmd *cobra.Command, c *api.Client, g binnacle.Group, conf []byte) (api.Preview, error) {
	for _, verdict := range f.failOn {
		if verdict != string(api.PreviewPartial) && verdict != string(api.PreviewCompatible) {
			return api.Preview{}, usageError{fmt.Errorf("--fail-on takes partial or compatible, not %q", verdict)}
		}
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), max(f.wait, 0)+f.duration+callTimeout+previewGrace)
	defer cancel()
	started, err := f.start(ctx, cmd.ErrOrStderr(), c, g, conf)
	if err != nil {
		return api.Preview{}, err
	}
	p, err := awaitOrStop(ctx, cmd, c, started)
	p.Warnings, p.ImpactList = started.Warnings, started.ImpactList
	return p, err
}

// awaitOrStop waits for the end of a preview, and stops it if the command is interrupted.
func awaitOrStop(ctx context.Context, cmd *cobra.Command, c *api.Client, started api.Preview) (api.Preview, error) {
	p, err := awaitPreview(ctx, cmd.ErrOrStderr(), c, started)
	if cmd.Context().Err() != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		_, _ = c.StopPreview(ctx, started.Group, started.ID) // otherwise it ends at its deadline
	}
	return p, err
}

// start starts a preview, after another one has ended if the flags allow it to wait.
func (f *previewFlags) start(ctx context.Context, progress io.Writer, c *api.Client, g binnacle.Group, conf []byte) (api.Preview, error) {
	end := time.Now().Add(f.wait)
	for pause := time.Second; ; pause = min(2*pause, previewRetry) {
		started, err := c.StartPreview(ctx, g, conf, api.PreviewOptions{Duration: f.duration, Samples: f.samples, NoLiveCalls: !f.liveCalls})
		p, refused := errors.AsType[*api.Problem](err)
		if !refused || p.Status != http.StatusConflict || time.Until(end) <= 0 {
			return started, err
		}
		if pause == time.Second {
			printf(progress, "waiting for another preview of group %s to end; at most %v\n", g, f.wait)
		}
		if err := sleep.For(ctx, min(pause, time.Until(end))); err != nil {
			return started, err
		}
	}
}

func awaitPreview(ctx context.Context, progress io.Writer, c *api.Client, p api.Preview) (api.Preview, error) {
	end := time.Now().Add(p.Deadline.Sub(p.Started))
	limit := end // of the current wait
	var said string
	var saidAt time.Time
	for p.Ended.IsZero() {
		if p.Waiting != "" && p.Waiting != said && time.Since(saidAt) >= previewProgressEvery {
			printf(progress, "preview %s waits for %s; at most %v more\n", p.ID, p.Waiting, max(time.Until(limit), 0).Round(time.Second))
			said, saidAt = p.Waiting, time.Now()
		}
		if err := sleep.For(ctx, previewPoll); err != nil {
			return p, fmt.Errorf("wait for the preview %s: %w", p.ID, err)
		}
		next, err := c.Preview(ctx, p.Group, p.ID)
		problem, _ := errors.AsType[*api.Problem](err)
		switch away := errors.Is(err, api.ErrUnreachable) || problem != nil && problem.Status == http.StatusServiceUnavailable; {
		case err == nil:
			p, limit = next, end
		case away && time.Since(end) < previewGrace:
			p.Waiting, limit = "the manager to respond again", end.Add(previewGrace)
		default:
			return p, err
		}
	}
	return p, nil
}

// check returns an error for a result that is neither good nor accepted.
func (f *previewFlags) check(p api.Preview) error {
	if slices.Contains(f.accept, acceptAll) {
		return nil
	}
	if p.Verdict == api.PreviewInconclusive {
		return fmt.Errorf("%w, because none of the changes could be compared; try again with more traffic or time, or continue with --accept all", errInconclusive)
	}
	if slices.ContainsFunc(p.Nodes, func(n api.PreviewNode) bool { return n.State == api.PreviewNodeFailed }) {
		return fmt.Errorf("%w: the candidate failed on a node", errBreaking)
	}
	strict := slices.Contains(f.failOn, string(api.PreviewCompatible))
	if len(f.failOn) > 0 && findings.ServiceUntested(&p) {
		return cmp.Or(f.unaccepted(p, errBreaking, isBreaking), fmt.Errorf("%w; to continue, add --accept all", errPartial))
	}
	return cmp.Or(
		f.unaccepted(p, errBreaking, isBreaking),
		f.unaccepted(p, errDifferent, func(e api.PreviewEndpoint) bool {
			return strict && (len(e.Differences) > 0 || e.Change == api.PreviewAdded && !findings.Untested(e))
		}),
		f.unaccepted(p, errPartial, func(e api.PreviewEndpoint) bool { return len(f.failOn) > 0 && findings.Untested(e) }),
	)
}

func isBreaking(e api.PreviewEndpoint) bool { return e.Outcome == api.OutcomeBreaking }

// unaccepted returns err with advice if an endpoint fails and is not accepted.
func (f *previewFlags) unaccepted(p api.Preview, err error, fails func(api.PreviewEndpoint) bool) error {
	var flags []string
	for _, e := range p.Endpoints {
		if fails(e) && !slices.Contains(f.accept, e.Endpoint) {
			flags = append(flags, "--accept "+words.Argument(binnacle.Line(e.Endpoint)))
		}
	}
	if len(flags) == 0 {
		return nil
	}
	if len(flags) > 5 {
		flags = []string{"--accept for each endpoint, or --accept all"}
	}
	return fmt.Errorf("%w; if they are intended, add %s", err, strings.Join(flags, " "))
}

// print prints a result for people, and writes the Markdown that the flags ask for.
func (f *previewFlags) print(w io.Writer, p api.Preview) error {
	if f.markdown == "-" {
		_, err := io.WriteString(w, previewMarkdown(p))
		return err
	}
	for _, l := range previewLines(p) {
		printf(w, "%s %s: %s\n", l.mark, l.subject, l.text)
	}
	printImpacts(w, p.ImpactList)
	printf(w, "%s\npreview %s: %s, after %s\n", p.Summary, p.ID, p.Verdict, previewEffort(p))
	if f.markdown == "" {
		return nil
	}
	return os.WriteFile(f.markdown, []byte(previewMarkdown(p)), 0o644)
}

// previewLine is one finding. The mark ! is for what is breaking, ~ for other differences, and ?
// for what is not known.
type previewLine struct{ mark, subject, text string }

func previewLines(p api.Preview) (lines []previewLine) {
	for _, e := range p.Endpoints {
		for _, d := range e.Differences {
			mark := "~"
			if d.Breaking {
				mark = "!"
			}
			lines = append(lines, previewLine{mark, e.Endpoint, d.Text})
		}
		for _, note := range e.Notes {
			lines = append(lines, previewLine{"?", e.Endpoint, note})
		}
	}
	for _, n := range p.Nodes {
		switch {
		case n.State == api.PreviewNodeFailed:
			lines = append(lines, previewLine{"!", "node " + n.Name, n.Detail})
		case n.State == api.PreviewNodeUnable:
			lines = append(lines, previewLine{"?", "node " + n.Name + " cannot preview", n.Detail})
		case n.Detail != "":
			lines = append(lines, previewLine{"?", "node " + n.Name + " ended early", n.Detail})
		}
	}
	return lines
}

func previewEffort(p api.Preview) string {
	compared := 0
	for _, e := range p.Endpoints {
		compared += e.Compared
	}
	return fmt.Sprintf("%s in %v", words.Count(compared, "request"), p.Ended.Sub(p.Started).Round(100*time.Millisecond))
}

// maxMarkdownRows keeps a result within the size of a comment on a pull request.
const maxMarkdownRows = 100

// previewMarkdown returns a result as a table. It names no consumers, because more people can read
// a pull request than may see those.
func previewMarkdown(p api.Preview) string {
	var b strings.Builder
	fmt.Fprintf(&b, "### Preview of group %s: %s\n\n%s Compared %s.\n", markdownText(string(p.Group)), p.Verdict, markdownText(p.Summary), previewEffort(p))
	lines := previewLines(p)
	slices.SortStableFunc(lines, func(a, b previewLine) int { return strings.Index("!~?", a.mark) - strings.Index("!~?", b.mark) })
	if len(lines) > 0 {
		b.WriteString("\n| | Where | Finding |\n|---|---|---|\n")
	}
	for _, l := range lines[:min(len(lines), maxMarkdownRows)] {
		kind := map[string]string{"!": "**breaking**", "~": "compatible", "?": "note"}[l.mark]
		fmt.Fprintf(&b, "| %s | %s | %s |\n", kind, markdownText(l.subject), markdownText(l.text))
	}
	if more := len(lines) - maxMarkdownRows; more > 0 {
		fmt.Fprintf(&b, "\nThe table leaves out %s.\n", words.Count(more, "more finding"))
	}
	return b.String()
}

// markup matches a code span, or else a word that would mention somebody, or one character of markup.
var markup = regexp.MustCompile("`[^`\\\\]+`|@\\w+|[\\\\`*_\\[\\]<>&~#$]")

// markdownText escapes text for a cell of a table, and keeps its code spans.
func markdownText(text string) string {
	return strings.ReplaceAll(markup.ReplaceAllStringFunc(binnacle.Line(text), func(s string) string {
		switch {
		case len(s) == 1:
			return `\` + s
		case s[0] == '@':
			return "`" + s + "`"
		}
		return s
	}), "|", `\|`)
}
