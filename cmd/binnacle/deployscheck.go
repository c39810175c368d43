package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/cmd/internal/deploycheck"
	"github.com/binnacle-project/binnacle/gateway/engine/configfile"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

var (
	errHarmfulFile  = errors.New("the file can harm clients")
	errUnjudgedFile = errors.New("the file could not be cleared")
)

// A deployCheck has the flags of `deploys check`.
type deployCheck struct {
	serviceFlags
	old, markdown string
	gateway       string
	accept        []string
	minDays       int
}

func newDeploysCheck(conn *connection) *cobra.Command {
	var o deployCheck
	cmd := &cobra.Command{
		Use: "check FILE", Short: "Check a gateway's file against the traffic of the last 30 days, before you deploy it", Args: exactArgs(1),
		Long: `Check names what cannot work in FILE, the endpoints that had requests and that it lacks, the timeouts that served
requests exceeded, and the endpoints that nobody calls. With --old it compares what is in effect in both files: who
gets in, what backends receive, statuses and bodies, what browsers may do, and limits. It lists each other change
that can reach a client or a backend as not judged.
With FC_ENABLE, it renders templates. The folders of --old must then lie beside it as those of FILE lie beside FILE.
The files never leave this machine. It needs only a reader's token, and the gateways need not have joined.

Exit codes: 0 no harm was found; 2 a file cannot be read; 4 the file can harm clients; 7 the stored traffic is
too little to tell.`,
		Example: `  binnacle deploys check krakend.json
  git show main:krakend.json | binnacle deploys check krakend.json --old - --markdown comment.md
  binnacle deploys check krakend.json --old running.json --accept 'GET /v1/orders'`,
		RunE: func(cmd *cobra.Command, args []string) error { return o.run(cmd, conn, args[0]) },
	}
	f := cmd.Flags()
	o.register(f)
	f.StringVar(&o.old, "old", "", "the `FILE` that the gateways run now; - reads standard input")
	f.StringArrayVar(&o.accept, "accept", nil, "accept a `FINDING`: the removal of an endpoint such as 'GET /orders', or KIND:SUBJECT, or all of a KIND; repeatable")
	f.StringVar(&o.gateway, "gateway", "", "the `PROGRAM` that runs the file: krakend, enterprise or binnacle; by default the telemetry and the running file tell")
	f.IntVar(&o.minDays, "min-days", 7, "exit with 7 if the answer depends on traffic, and fewer than this `NUMBER` of days had requests")
	f.StringVar(&o.markdown, "markdown", "", "also write the result to `FILE` as Markdown, for a pull request; - prints it in place of the text")
	return cmd
}

func (o deployCheck) run(cmd *cobra.Command, conn *connection, name string) error {
	// The result of an earlier run must not outlast an error.
	if err := o.writeMarkdown("### Check against traffic: not done\n\nThe job's log has the error.\n"); err != nil {
		return err
	}
	in, err := o.input(cmd, name)
	if err != nil {
		return err
	}
	err = conn.call(cmd, func(ctx context.Context, c *api.Client) error {
		return o.addTraffic(ctx, c, cmd, &in)
	})
	if err != nil {
		return err
	}
	r := deploycheck.Check(in)
	if err := o.print(cmd.OutOrStdout(), conn, r); err != nil {
		return err
	}
	switch r.Result {
	case api.VerdictPass:
		return nil
	case api.VerdictFail:
		return errHarmfulFile
	}
	return errUnjudgedFile
}

// input returns all of a check but its history. An error is one of usage.
func (o deployCheck) input(cmd *cobra.Command, name string) (in deploycheck.Input, err error) {
	switch {
	case o.minDays < 1 || o.minDays > deploycheck.MaxDays:
		return in, usageError{fmt.Errorf("--min-days must be from 1 to %d, but is %d", deploycheck.MaxDays, o.minDays)}
	case name == "-" && o.old == "-":
		return in, usageError{errors.New("only one of FILE and --old can be standard input")}
	case o.old == "" && cmd.Flags().Changed("old"):
		return in, usageError{errors.New("--old is empty: name the file that the gateways run, or leave the flag out")}
	case o.gateway != "" && !slices.Contains(effective.Gateways, effective.Gateway(o.gateway)):
		return in, usageError{fmt.Errorf("--gateway must be krakend, enterprise or binnacle, but is %q", o.gateway)}
	}
	in.MinDays = o.minDays
	in.Gateway = effective.Gateway(o.gateway)
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		in.Variables = append(in.Variables, name)
	}
	in.Accept, err = parseAcceptances(o.accept)
	if err != nil {
		return in, err
	}
	text, sources, err := readConfig(cmd.InOrStdin(), name)
	if err != nil {
		return in, err
	}
	in.Unset = unsetVariables(sources)
	in.New, err = parseToCheck(name, text, sources != nil)
	if err != nil || o.old == "" {
		return in, err
	}
	in.Old, err = o.readOld(cmd.InOrStdin(), name)
	if err != nil {
		return in, fmt.Errorf("%w; to check the new file alone, leave --old out", err)
	}
	return in, nil
}

// unsetVariables returns those without a value that a template has asked for. sources is nil for any other file.
func unsetVariables(sources *api.Sources) []string {
	if sources == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(sources.Env)), func(name string) bool { return sources.Env[name] != "" })
}

// readOld returns the running file. With FC_ENABLE, a template is rendered from its own tree, and never
// from the folders of the new file, which has the name.
func (o deployCheck) readOld(stdin io.Reader, name string) (*deploycheck.File, error) {
	text, err := readFile(stdin, o.old)
	if err != nil {
		return nil, err
	}
	if os.Getenv("FC_ENABLE") == "" || !deploycheck.IsTemplate(text) {
		return parseToCheck(o.old, text, false)
	}
	environ, err := deploycheck.OwnTree(name, o.old, os.Environ())
	if o.old == "-" {
		err = errors.New("standard input has no folders of its own")
	}
	if err != nil && deploycheck.IsRendered(o.old, text) {
		return parseToCheck(o.old, text, false)
	}
	if err != nil {
		return nil, usageError{fmt.Errorf("--old is a template, and %w; %s", err, howToGiveOld)}
	}
	text, _, err = configfile.Text(o.old, environ)
	if err != nil {
		return nil, usageError{fmt.Errorf("--old cannot be rendered from its own tree: %w; %s", err, howToGiveOld)}
	}
	return parseToCheck(o.old, text, true)
}

const howToGiveOld = "name it in a whole checkout of the running version, such as one from `git worktree add ../running COMMIT`, or give the rendered file that runs"

// parseToCheck reads the text of a file, or with isRendered, what that file has rendered to.
func parseToCheck(name string, text []byte, isRendered bool) (*deploycheck.File, error) {
	f, err := deploycheck.Read(name, text)
	if name == "-" {
		name = "standard input"
	}
	if err != nil && isRendered {
		const whereToLook = "positions are those in the rendered text, which `FC_OUT=rendered.json krakend check -c FILE` writes"
		return nil, usageError{fmt.Errorf("what %s renders to cannot be read, so nothing was checked: %w; %s", name, err, whereToLook)}
	}
	if err != nil {
		return nil, usageError{fmt.Errorf("%s cannot be read, so nothing was checked: %w", name, err)}
	}
	return f, nil
}

// addTraffic adds the traffic of the group that the flags choose, and what its senders tell. The history is empty
// if no gateway has ever reported.
func (o deployCheck) addTraffic(ctx context.Context, c *api.Client, cmd *cobra.Command, in *deploycheck.Input) error {
	senders, err := c.Senders(ctx)
	if err != nil {
		return err
	}
	// The senders are those of the last day, but a group can have traffic from before.
	o.group = filter.ParseGroup(string(o.typed.Group))
	if !cmd.Flags().Changed("group") {
		err = o.chooseService(senders.Items, cmd.Flags())
	}
	if err != nil && !errors.Is(err, errNoDeploy) {
		return err
	}
	in.History, err = c.UseHistory(ctx, o.group)
	groups := groupChoices(senders.Items)
	isUnknown := in.History.Days == 0 && len(groups) > 0 && !slices.Contains(groups, groupChoice(o.group))
	if err == nil && isUnknown {
		return usageError{fmt.Errorf("the group %q has no gateways and no traffic; choose one of:\n  %s", o.group, strings.Join(groups, "\n  "))}
	}
	gateways := slices.DeleteFunc(senders.Items, func(s api.Sender) bool { return s.Group != o.group || s.Role == string(dialect.Service) })
	in.Source = sourceOf(o.group, gateways)
	if in.Gateway == "" && areBinnacle(gateways) {
		in.Gateway = effective.Binnacle
	}
	return err
}

func sourceOf(group binnacle.Group, gateways []api.Sender) deploycheck.Source {
	collect := func(of func(api.Sender) string) (names []string) {
		for _, s := range gateways {
			if of(s) != "" {
				names = append(names, of(s))
			}
		}
		slices.Sort(names)
		return slices.Compact(names)
	}
	return deploycheck.Source{
		Group:        group,
		Services:     collect(func(s api.Sender) string { return s.Service }),
		Environments: collect(func(s api.Sender) string { return s.Environment }),
	}
}

// areBinnacle reports whether the telemetry of all gateways is that of binnacle-gateway. A supervised KrakenD sends its own.
func areBinnacle(gateways []api.Sender) bool {
	isOther := func(s api.Sender) bool { return s.Product != dialect.Binnacle.Product }
	return len(gateways) > 0 && !slices.ContainsFunc(gateways, isOther)
}

func groupChoice(g binnacle.Group) string { return fmt.Sprintf("--group %q", g) }

// groupChoices returns a flag for each group of gateways or nodes.
func groupChoices(senders []api.Sender) (flags []string) {
	for _, s := range senders {
		if s.Role != string(dialect.Service) {
			flags = append(flags, groupChoice(s.Group))
		}
	}
	slices.Sort(flags)
	return slices.Compact(flags)
}

func (o deployCheck) print(w io.Writer, conn *connection, r deploycheck.Report) error {
	if o.markdown == "-" {
		_, err := io.WriteString(w, checkMarkdown(r))
		return err
	}
	err := conn.print(w, r, func(w io.Writer) { printCheck(w, r) })
	if err != nil {
		return err
	}
	return o.writeMarkdown(checkMarkdown(r))
}

func (o deployCheck) writeMarkdown(text string) error {
	if o.markdown == "" || o.markdown == "-" {
		return nil
	}
	return os.WriteFile(o.markdown, []byte(text), 0o644)
}

// maxShownNotes bounds the notes of one kind in the text and the Markdown. A young manager knows few endpoints of a large file.
const maxShownNotes = 20

// shownLines returns the lines for people, and the number of the others.
func shownLines(r deploycheck.Report) (shown []deploycheck.Line, more int) {
	notes := map[string]int{}
	lines := r.Lines()
	for _, l := range lines {
		if l.Level == deploycheck.Note {
			notes[l.Kind]++
		}
		if l.Level != deploycheck.Note || notes[l.Kind] <= maxShownNotes {
			shown = append(shown, l)
		}
	}
	return shown, len(lines) - len(shown)
}

// acceptFlags returns the flags that accept the lines of one level.
func acceptFlags(r deploycheck.Report, level deploycheck.Level) string {
	var flags []string
	for _, l := range r.Lines() {
		for _, value := range l.Accept {
			flag := "--accept " + words.Argument(value)
			if l.Level == level && !slices.Contains(flags, flag) {
				flags = append(flags, flag)
			}
		}
	}
	return strings.Join(flags, " ")
}

// parseAcceptances reads the values of --accept.
func parseAcceptances(texts []string) (all []deploycheck.Acceptance, _ error) {
	for _, text := range texts {
		a, err := deploycheck.ParseAcceptance(text)
		if err != nil {
			return nil, usageError{fmt.Errorf("--accept: %w", err)}
		}
		all = append(all, a)
	}
	return all, nil
}

func printCheck(w io.Writer, r deploycheck.Report) {
	shown, more := shownLines(r)
	for _, l := range shown {
		printf(w, "%s\tthe file %s\n", l.Level, l.Text)
	}
	if more > 0 {
		printf(w, "%s\tthere are %d more, which -o json lists\n", deploycheck.Note, more)
	}
	for _, text := range r.Unmatched {
		printf(w, "%s\t--accept %s matches no finding\n", deploycheck.Note, words.Argument(text))
	}
	if len(shown)+len(r.Unmatched) > 0 {
		fmt.Fprintln(w)
	}
	printf(w, "%s: %s\n", r.Result, r.Reason)
	decisive := deploycheck.Unknown
	if r.Result == api.VerdictFail {
		decisive = deploycheck.Harm
	}
	if flags := acceptFlags(r, decisive); flags != "" {
		printf(w, "If that is intended, add %s\nGive `deploys wait` the same flags.\n", flags)
	}
	if flags := acceptFlags(r, deploycheck.Note); flags != "" {
		printf(w, "If the stricter checks are meant to refuse clients, give `deploys wait` %s\n", flags)
	}
	printf(w, "%s\n", r.Evidence)
}

func checkMarkdown(r deploycheck.Report) string {
	var b strings.Builder
	fmt.Fprintf(&b, "### Check against traffic: %s\n\n%s%s.\n", r.Result, strings.ToUpper(r.Reason[:1]), r.Reason[1:])
	shown, more := shownLines(r)
	more += max(0, len(shown)-maxMarkdownRows)
	shown = shown[:min(len(shown), maxMarkdownRows)]
	if len(shown) > 0 {
		b.WriteString("\n| | The file | `--accept` |\n|---|---|---|\n")
	}
	for _, l := range shown {
		level := string(l.Level)
		if l.Level == deploycheck.Harm {
			level = "**harm**"
		}
		var values []string
		for _, value := range l.Accept {
			values = append(values, markdownText(value))
		}
		fmt.Fprintf(&b, "| %s | %s | %s |\n", level, markdownText(l.Text), strings.Join(values, "<br>"))
	}
	if more > 0 {
		fmt.Fprintf(&b, "\nThe table leaves out %s.\n", words.Count(more, "more finding"))
	}
	fmt.Fprintf(&b, "\n%s\n", markdownText(r.Evidence))
	return b.String()
}
