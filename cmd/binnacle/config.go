package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/api/configschema"
	"github.com/binnacle-project/binnacle/gateway/engine/configfile"
	"github.com/binnacle-project/binnacle/internal/report/findings"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

func newConfig(conn *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "config", Short: "Push and edit configurations, and show their history"}
	cmd.AddCommand(newConfigPush(conn), newConfigPreview(conn), newConfigPull(conn), newConfigEdit(conn), newConfigPatch(conn), newConfigApply(conn), newConfigDrop(conn), newConfigGit(conn),
		newConfigDiff(conn), newConfigHistory(conn), newConfigShow(conn), newConfigGroups(conn), newConfigRequirePreview(conn), newConfigSchema())
	return cmd
}

func newConfigPush(conn *connection) *cobra.Command {
	var group, message, format, commit, commitURL, ifMatch string
	var dryRun, noSources, preview bool
	var flags rolloutFlags
	var previews previewFlags
	var unattended unattendedFlags
	var drafts draftChoice
	cmd := &cobra.Command{
		Use:   "push FILE",
		Short: "Validate a configuration and store it as a revision; with --rollout, deploy it",
		Long: `Push sends FILE ("-" for standard input) to the manager, which validates it as "binnacle-gateway check"
does. It may be JSON, YAML or TOML; with FC_ENABLE=1 it is rendered here first, as flexible
configuration. An invalid file is rejected with a list of all errors. Pushing the same configuration
again creates no new revision.

A rendered revision keeps its sources: the templates, the settings, and the partials and
environment variables that were read. The group's operators can read and edit them.

Without --rollout no node is changed. With --rollout=all every node of the group gets the revision at
once. With --rollout=steps a few nodes get it first, and gates compare them with the others before the
next ones follow; a revision that is worse is rolled back. Push waits for the rollout, and exits with 4
if it does not complete. A script exits with 7 if a gate lacks evidence, or if all nodes are away.

In a terminal, a rollout previews first, without live calls, and asks before it breaks something or removes
a protection. --yes or CI=true skips both, unless the group requires previews. --timeout bounds the question.
A script that would remove a protection or a check exits with 3, unless it has --accept or --yes.
A revision whose rollout is refused is set aside: edits do not build on it.

Push names the drafts whose changes the file lacks. In a terminal it asks before it leaves out somebody
else's. --keep-drafts applies them again on top of the file, where they stay drafts. A rollout likewise
names the changes by others that it takes off the nodes, and asks in a terminal.

With --preview the file is first tried on copies of live requests, as by "binnacle config preview".
Nothing is pushed if that finds breaking differences (exit code 6) or has no evidence (7), unless you
accept the result with --accept.

A pipeline or a Job may repeat the same push. --keep-edits then protects revisions by others: it
pushes nothing, with a warning, or with exit code 3 if the file has changed since this token's last
push. Nor does it roll out a file again that somebody else has rolled back or stopped; a corrected
file gets through. With --keep-edits, --if-no-revision or a --wait-for flag, a group that has no
revision or no node gets the file at once, without steps.

With -o json it prints the revision's fields, "pushed", and where they apply "diff", "preview" and "rollout".`,
		Example: `  binnacle config push krakend.json --rollout=steps
  binnacle config push krakend.json --rollout=steps --inconclusive=abort --keep-edits \
    --wait-for-manager=10m`,
		Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			var res pushResult
			defer func() { // also after a failed preview or rollout
				if err == nil || res != (pushResult{}) {
					err = cmp.Or(err, conn.done(cmd, res, ""))
				}
			}()
			out, g := conn.progress(cmd), binnacle.Group(group)
			conf, sources, err := readConfig(cmd.InOrStdin(), args[0])
			if err != nil {
				return err
			}
			// --accept takes both the losses of the rollout and the endpoints of the preview.
			flags.accept = slices.DeleteFunc(slices.Clone(previews.accept), func(text string) bool { return preview && !findings.IsAcceptance(text) })
			previews.accept = slices.DeleteFunc(previews.accept, findings.IsAcceptance)
			if !preview && len(previews.accept) > 0 {
				return usageError{fmt.Errorf("--accept %q requires --preview; a rollout accepts a loss, such as 'protection_lost:GET /orders'", previews.accept[0])}
			}
			if flags.strategy != "" {
				if _, err := flags.request(0); err != nil {
					return err
				}
			}
			client, err := conn.client()
			if err != nil {
				return err
			}
			for _, name := range []string{"preview-duration", "preview-samples", "preview-wait", "live-calls", "fail-on", "markdown"} {
				if !preview && cmd.Flags().Changed(name) {
					return usageError{fmt.Errorf("--%s requires --preview", name)}
				}
			}
			push := api.NewRevision{Config: conf, Message: message, DryRun: dryRun, Format: format, Commit: commit, CommitURL: commitURL, ForRollout: flags.strategy != ""}
			push.IfMatch = ifMatch
			if sources != nil {
				for _, advice := range configfile.EmptyVariables(*sources, conf) {
					printf(cmd.ErrOrStderr(), "warning: %s\n", advice.String())
				}
			}
			if sources != nil && !noSources {
				if err := krakendfile.CheckSources(*sources); err != nil {
					printf(cmd.ErrOrStderr(), "warning: the sources are not kept: %v\n", err)
				} else {
					push.Sources = sources
				}
			}
			if preview && unattended.keepEdits { // a preview must not fail a push that would change nothing
				var a admission
				err := unattended.patience.do(cmd.Context(), cmd.ErrOrStderr(), func() (err error) {
					a, err = unattended.admits(cmd.Context(), out, client, g, push)
					return err
				})
				if !a.ok {
					return err
				}
			}
			flags.prepareReview(cmd, client, g)
			isAsked := !dryRun && !unattended.isSet() && flags.review.isAttended()
			if isAsked || preview {
				flags.review.noteTarget(cmd.Context())
			}
			if isAsked && !drafts.keep {
				if err := drafts.ask(flags.review, &push); err != nil {
					return err
				}
			}
			if preview {
				if res.Preview, err = previews.beforePush(cmd, out, client, g, conf, sources != nil); err != nil {
					return err
				}
			}
			flags.review.skip = flags.review.skip || preview
			if flags.strategy != "" && isAsked {
				if err := flags.review.ofConfig(conf); err != nil {
					return err
				}
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), flags.waitFor(cmd)+time.Duration(unattended.patience))
			defer cancel()
			var a admission
			var started api.Rollout
			err = unattended.patience.do(ctx, cmd.ErrOrStderr(), func() (err error) {
				if a, err = unattended.admits(ctx, out, client, g, push); !a.ok {
					return err
				}
				rollout := flags
				if a.first && flags.strategy != "" {
					rollout.strategy, rollout.steps = "all", ""
				}
				rollout.keepsDrafts = drafts.keep
				admitted := push
				admitted.IfMatch = cmp.Or(push.IfMatch, a.ifMatch)
				started, err = res.pushAndStart(ctx, cmd, out, client, g, args[0], sources != nil, admitted, rollout, a.confirms)
				return err
			})
			if err == nil && res.Pushed {
				drafts.settle(ctx, out, client, *res.CreatedRevision)
			}
			switch {
			case err != nil || started.ID == "":
			case flags.follows():
				f := flags.follower(cmd)
				f.patience = unattended.patience
				started, err = f.follow(ctx, out, client, started)
				res.Rollout = &started
			default:
				res.Rollout = &started
				printStarted(out, started)
			}
			if err != nil || !a.ok || dryRun || unattended.git == "" {
				return err
			}
			return unattended.patience.do(ctx, cmd.ErrOrStderr(), func() error {
				if have, err := findGroup(ctx, client, g); err != nil || have.Git == unattended.git {
					return err
				}
				return client.SetGit(ctx, g, unattended.git)
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&group, "group", string(binnacle.DefaultGroup), "`GROUP` that the configuration belongs to")
	f.StringVarP(&message, "message", "m", "", "description of the change, stored with the revision (`TEXT`)")
	f.StringVar(&format, "format", "", "`FORMAT` of a new group: krakend, or opaque for programs under supervise; --rollout needs it to create a group")
	f.StringVar(&commit, "commit", "", "the `COMMIT` that the file is from, shown with the revision")
	f.StringVar(&commitURL, "commit-url", "", "the web address of that commit (`URL`)")
	f.StringVar(&ifMatch, "if-match", "", "fail unless this `REVISION` is still the current one")
	f.BoolVar(&drafts.keep, "keep-drafts", false, "apply the drafts that the file lacks again, on top of it")
	f.BoolVar(&noSources, "no-sources", false, "send only the rendered flexible configuration, without its sources")
	f.StringVar(&flags.strategy, "rollout", "", "also start a rollout: `STRATEGY` all or steps")
	f.StringVar(&flags.strategy, "strategy", "", "the same as --rollout")
	f.BoolVar(&dryRun, "dry-run", false, "validate and compare, but store nothing")
	f.BoolVar(&preview, "preview", false, "first try the file on copies of live requests, and stop if fields are lost or new failures appear")
	previews.register(f, "preview-")
	f.Lookup("accept").Usage = "accept an effect that needs consent, such as 'protection_lost:GET /orders'; with --preview, also the breaking differences of this `ENDPOINT`, such as 'GET /orders', or all for any result; repeatable"
	unattended.register(f)
	flags.register(f)
	return cmd
}

// pushAndStart makes a revision of the file, and starts the rollout that flags ask for. It
// returns the zero Rollout if none is needed.
func (res *pushResult) pushAndStart(ctx context.Context, cmd *cobra.Command, out io.Writer, c *api.Client, g binnacle.Group, file string, rendered bool, push api.NewRevision, flags rolloutFlags, confirms bool) (none api.Rollout, err error) {
	rev, err := c.CreateRevision(ctx, g, push)
	if rendered {
		withoutLines(rev.Warnings, err)
	}
	if err != nil {
		return none, err
	}
	res.Pushed, res.CreatedRevision = !push.DryRun, &rev
	for _, f := range rev.Warnings {
		printf(cmd.ErrOrStderr(), "warning: %s\n", f)
	}
	if push.DryRun {
		d, err := c.DiffConfig(ctx, g, push.Config)
		var p *api.Problem
		switch {
		case errors.As(err, &p) && p.Status == http.StatusNotFound: // the revision would be accepted
			printf(out, "group %s is new: its first revision creates it\n", g)
		case err != nil:
			return none, err
		default:
			res.Diff = &d
			printDiff(out, d)
		}
		printLeftOut(out, "the push would leave out", rev.LeftOut)
		printLeftOut(out, "its rollout would undo", rev.Undoes)
		printf(out, "%s is valid (sha256 %.12s…); nothing was stored\n", file, rev.SHA256)
		return none, nil
	}
	if rev.Existing {
		printf(out, "revision %d of group %s already has this content (sha256 %.12s…)\n", rev.Number, rev.Group, rev.SHA256)
	} else {
		printf(out, "revision %d of group %s (sha256 %.12s…)\n", rev.Number, rev.Group, rev.SHA256)
	}
	if flags.keepsDrafts {
		printLeftOut(out, "the file lacks", rev.LeftOut)
	} else {
		printLeftOut(out, "the push leaves out", rev.LeftOut)
	}
	flags.named = rev.LeftOut
	if flags.strategy == "" { // otherwise the diff has them
		printLeftOut(out, "its rollout will undo", rev.Undoes)
		printImpacts(out, rev.ImpactList)
		printf(out, "no node was changed: start a rollout with `binnacle rollout start %d --group %s`\n", rev.Number, g)
		return none, nil
	}
	if rev.Existing {
		if there, err := runsAlready(ctx, c, rev.Group, rev.Number); err != nil {
			return none, err
		} else if there && confirms { // no node changes, so there is nothing to compare
			flags.strategy, flags.steps = "all", ""
		} else if there {
			printf(out, "group %s already runs this revision: no rollout is needed\n", rev.Group)
			return none, nil
		}
	}
	return flags.start(ctx, out, c, rev.Group, rev.Number)
}

// runsAlready reports whether a revision is what the group should run, with nothing
// under way or queued that may change that, and no node that failed to run it.
func runsAlready(ctx context.Context, c *api.Client, g binnacle.Group, rev binnacle.Revision) (bool, error) {
	groups, err := c.Groups(ctx)
	if err != nil {
		return false, err
	}
	if !slices.ContainsFunc(groups, func(x api.Group) bool { return x.Name == g && x.Desired == rev }) {
		return false, nil
	}
	rollouts, err := c.Rollouts(ctx)
	if err != nil {
		return false, err
	}
	there := true
	for _, r := range rollouts { // newest last
		switch {
		case r.Group != g:
		case !r.State.Ended():
			return false, nil
		case r.To == rev && r.Strategy != "restart":
			there = r.State != api.RolloutFailed
		}
	}
	return there, nil
}

func newConfigDiff(conn *connection) *cobra.Command {
	var group string
	cmd := &cobra.Command{
		Use:   "diff [FILE | FROM TO]",
		Short: "Compare configurations, and show the traffic of the endpoints that differ",
		Long: `Diff shows which endpoints are removed, changed and added, field by field, and what each served in the
past 24 hours. With FILE ("-" for standard input) it compares the group's desired revision with that
file. With two numbers it compares those revisions. Without arguments it compares the desired revision
with the newest one.`,
		Args: maxArgs(2),
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			var d api.Diff
			var err error
			switch len(args) {
			case 0:
				d, err = c.Diff(ctx, binnacle.Group(group), 0, 0)
			case 1:
				var conf []byte
				if conf, _, err = readConfig(cmd.InOrStdin(), args[0]); err == nil {
					d, err = c.DiffConfig(ctx, binnacle.Group(group), conf)
				}
			default:
				var from, to binnacle.Revision
				if from, err = parseRevision(args[0]); err == nil {
					to, err = parseRevision(args[1])
				}
				if err == nil {
					d, err = c.Diff(ctx, binnacle.Group(group), from, to)
				}
			}
			if err != nil {
				return err
			}
			if done, err := conn.encode(cmd.OutOrStdout(), d); done {
				return err
			}
			printDiff(cmd.OutOrStdout(), d)
			return nil
		}),
	}
	cmd.Flags().StringVar(&group, "group", string(binnacle.DefaultGroup), "the `GROUP` to compare in")
	return cmd
}

func parseRevision(s string) (binnacle.Revision, error) {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil || n == 0 {
		return 0, usageError{fmt.Errorf("revision %q: want a positive number", s)}
	}
	return binnacle.Revision(n), nil
}

// printDiff prints a diff for people. What has traffic and goes stands out.
func printDiff(w io.Writer, d api.Diff) {
	to := "the file"
	if d.To > 0 {
		to = "revision " + d.To.String()
	}
	from := revisionName(d.From)
	if len(d.Endpoints)+len(d.Service) == 0 && d.Lines == "" {
		printf(w, "no difference between %s and %s\n", from, to)
		return
	}
	printf(w, "from %s to %s:\n", from, to)
	marks := map[string]string{"added": "+", "removed": "-", "changed": "~"}
	for _, e := range d.Endpoints {
		printf(w, "%s %s %s%s\n", marks[e.Change], e.Change, e.Endpoint, trafficLine(e))
		printFields(w, e.Fields)
	}
	if len(d.Service) > 0 {
		fmt.Fprintln(w, "~ the service")
		printFields(w, d.Service)
	}
	printf(w, "%s", document(d.Lines))
	printImpacts(w, d.ImpactList)
	if d.Note != "" {
		printf(w, "note: %s\n", d.Note)
	}
}

// printImpacts says whom a change touches.
func printImpacts(w io.Writer, l api.ImpactList) {
	for _, i := range l.Impacts {
		printf(w, "! the change %s\n", i.Text)
	}
	if l.MoreImpacts > 0 {
		printf(w, "! it has %d more effects on endpoints, origins or keys\n", l.MoreImpacts)
	}
}

func trafficLine(e api.EndpointDiff) string {
	t := e.Traffic
	if t == nil || e.Change == "added" && t.Requests == 0 {
		return ""
	}
	if t.Requests == 0 {
		return "  (no requests in 24 h)"
	}
	line := fmt.Sprintf("  (%.0f requests in 24 h, %s errors", t.Requests, share(t.ErrorRatio))
	switch {
	case t.LastSeen.IsZero():
	case time.Since(t.LastSeen) < time.Minute:
		line += ", in use now"
	default:
		line += ", the last " + since(t.LastSeen) + " ago"
	}
	line += ")"
	if e.Change == "removed" {
		line += "  <-- THIS ENDPOINT HAS TRAFFIC"
	}
	return line
}

func printFields(w io.Writer, fields []api.FieldDiff) {
	for _, f := range fields {
		switch {
		case f.Before == "" && f.After == "":
			printf(w, "    %s\n", f.Path)
		case f.Before == "":
			printf(w, "    %s: added %s\n", f.Path, f.After)
		case f.After == "":
			printf(w, "    %s: removed %s\n", f.Path, f.Before)
		default:
			printf(w, "    %s: %s becomes %s\n", f.Path, f.Before, f.After)
		}
	}
}

// readFile reads a file or, for "-", the standard input. Nothing that a command takes is larger than a configuration.
func readFile(stdin io.Reader, name string) (b []byte, err error) {
	if name == "-" {
		b, err = textfile.ReadAll(stdin, "the standard input", krakendfile.MaxBytes)
	} else {
		b, err = textfile.ReadFile(name, krakendfile.MaxBytes)
	}
	if err != nil {
		return nil, usageError{err}
	}
	return b, nil
}

// readConfig reads a configuration, and renders it first where the environment
// asks for that, as a gateway does with its own file (FC_ENABLE).
func readConfig(stdin io.Reader, name string) (text []byte, sources *api.Sources, err error) {
	if name == "-" {
		text, err = readFile(stdin, name)
		return text, nil, err
	}
	if text, sources, err = configfile.TextWithSources(name, os.Environ()); err != nil {
		return nil, nil, usageError{err}
	}
	return text, sources, nil
}

// withoutLines takes away the lines of a rendered text, which nobody sees.
func withoutLines(warnings []api.Fault, err error) {
	lists := [][]api.Fault{warnings}
	var p *api.Problem
	if errors.As(err, &p) {
		lists = append(lists, p.Faults, p.Warnings)
	}
	for _, list := range lists {
		for i := range list {
			list[i].Line, list[i].Column = 0, 0
		}
	}
}

func newConfigHistory(conn *connection) *cobra.Command {
	var group string
	cmd := &cobra.Command{
		Use:   "history",
		Short: "List the revisions of a group with their states, newest last",
		Long: `History gives each revision one state:

  desired      the nodes should run it
  rolling out  a rollout of it is under way or queued
  draft        it was stored without a rollout, and the next edit carries it
  left out     its change is missing, and waits to be applied again or dropped
  set aside    it was refused or dropped, and edits do not build on it
  failed       its last rollout failed
  rolled back  a rollback, a revert or an abort has left it
  replaced     nodes ran it until another revision followed
  stored       no rollout that the manager keeps has brought it to a node`,
		Args: noArgs,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			revs, err := c.Revisions(ctx, binnacle.Group(group))
			if err != nil {
				return err
			}
			runs, err := running(ctx, c, binnacle.Group(group))
			if err != nil {
				return err
			}
			return conn.print(cmd.OutOrStdout(), revs, func(w io.Writer) {
				fmt.Fprintln(w, "REVISION\tRUNS ON\tSHA256\tCREATED\tAUTHOR\tBYTES\tMESSAGE\tSTATE")
				for _, r := range revs {
					state := strings.ReplaceAll(string(r.State), "_", " ")
					printf(w, "%d\t%s\t%.12s\t%s\t%s\t%d\t%s\t%s\n", r.Number, cmp.Or(runs[r.Number], dash), r.SHA256, r.Created.Local().Format(time.DateTime),
						r.Author, r.Bytes, cmp.Or(messageWithCommit(r), dash), cmp.Or(state, dash))
				}
			})
		}),
	}
	cmd.Flags().StringVar(&group, "group", string(binnacle.DefaultGroup), "the `GROUP` to list")
	return cmd
}

func messageWithCommit(r api.Revision) string {
	if r.Commit == "" {
		return r.Message
	}
	return fmt.Sprintf("%s (commit %.12s)", cmp.Or(r.Message, dash), r.Commit)
}

// running says of the revisions of a group how many nodes run them, and which one
// the group should run.
func running(ctx context.Context, c *api.Client, g binnacle.Group) (map[binnacle.Revision]string, error) {
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	groups, err := c.Groups(ctx)
	if err != nil {
		return nil, err
	}
	count := make(map[binnacle.Revision]int)
	for _, n := range nodes {
		if n.Group == g && n.Managed && n.State != api.Left && n.Ledger != nil && n.Ledger.Applied != nil {
			count[n.Ledger.Applied.Number]++
		}
	}
	out := make(map[binnacle.Revision]string)
	for rev, n := range count {
		out[rev] = words.Count(n, "node")
	}
	for _, group := range groups {
		if group.Name == g && group.Desired > 0 {
			out[group.Desired] = cmp.Or(out[group.Desired], "0 nodes") + ", desired"
		}
	}
	return out, nil
}

func newConfigShow(conn *connection) *cobra.Command {
	var group string
	var raw bool
	cmd := &cobra.Command{
		Use:   "show [REVISION]",
		Short: "Show a revision, or with --raw its content as it was pushed",
		Long: `Show prints who created a revision, when and why. The default is the group's desired revision. --raw
prints the configuration itself, byte for byte.`,
		Example: "  binnacle config show 7 --raw > krakend.json",
		Args:    maxArgs(1),
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			n, err := revisionOrDesired(ctx, c, binnacle.Group(group), args)
			if err != nil {
				return err
			}
			r, err := c.Revision(ctx, binnacle.Group(group), n)
			if err != nil {
				return err
			}
			if raw {
				b, err := c.ConfigBytes(ctx, r.SHA256)
				if err != nil {
					return err
				}
				return show(cmd.OutOrStdout(), b)
			}
			return conn.print(cmd.OutOrStdout(), r, func(w io.Writer) {
				printf(w, "revision\t%d of group %s\nsha256\t%s\ncreated\t%s by %s\nmessage\t%s\nbytes\t%d\n", r.Number, r.Group, r.SHA256,
					r.Created.Local().Format(time.DateTime), cmp.Or(r.Author, dash), cmp.Or(r.Message, dash), r.Bytes)
				if r.Commit != "" {
					printf(w, "commit\t%s %s\n", r.Commit, r.CommitURL)
				}
				if r.Source != "" {
					printf(w, "made from\t%s\n", r.Source)
				}
				for _, f := range r.Warnings {
					printf(w, "warning\t%s\n", f)
				}
			})
		}),
	}
	cmd.Flags().StringVar(&group, "group", string(binnacle.DefaultGroup), "the `GROUP` to look in")
	cmd.Flags().BoolVar(&raw, "raw", false, "print the configuration itself")
	return cmd
}

// revisionOrDesired reads the number that was given, else asks what the group
// should run.
func revisionOrDesired(ctx context.Context, c *api.Client, g binnacle.Group, args []string) (binnacle.Revision, error) {
	if len(args) == 1 {
		return parseRevision(args[0])
	}
	groups, err := c.Groups(ctx)
	if err != nil {
		return 0, err
	}
	for _, have := range groups {
		if have.Name == g && have.Desired > 0 {
			return have.Desired, nil
		}
	}
	if _, err := c.Revisions(ctx, g); err != nil { // there is no such group
		return 0, err
	}
	return 0, usageError{fmt.Errorf("group %s has no active revision, so its nodes run their own files; specify a revision number (see `binnacle config history --group %s`)", g, g)}
}

func newConfigGroups(conn *connection) *cobra.Command {
	var selected selection
	var cmd *cobra.Command
	cmd = conn.watchable(&cobra.Command{
		Use: "groups", Short: "List the groups: sets of nodes that share a configuration", Args: noArgs,
		RunE: printing(conn, func(ctx context.Context, c *api.Client, _ []string) ([]api.Group, error) {
			return selected.of(c, cmd).Groups(ctx)
		}, func(w io.Writer, gs []api.Group) {
			fmt.Fprintln(w, "GROUP\tFORMAT\tDESIRED\tREVISIONS\tNODES\tREQUESTS\tERRORS\tP99\tCURRENT\tPREVIEW")
			for _, g := range gs {
				desired := "own files"
				if g.Desired > 0 {
					desired = g.Desired.String()
				}
				current, preview := dash, "optional"
				if g.Current > 0 {
					current = g.Current.String()
				}
				if g.RequirePreview {
					preview = "required"
				}
				printf(w, "%s\t%s\t%s\t%d\t%d\t%s\t%s\t%s\t%s\t%s\n", g.Name, g.Format, desired, g.Revisions, g.Nodes,
					rate(g.Activity), ratio(g.Activity), p99(g.Activity), current, preview)
			}
		}),
	})
	selected.register(cmd.Flags())
	return cmd
}

func newConfigSchema() *cobra.Command {
	return &cobra.Command{
		Use: "schema", Short: "Print the JSON Schema of configurations, for editors", Args: noArgs,
		Long: `Schema prints the JSON Schema that a configuration is checked against, for completion and validation in
editors. A file refers to it with "$schema". A manager serves the same at /v1/schema/config.`,
		Example: `  binnacle config schema > krakend.schema.json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := cmd.OutOrStdout().Write(configschema.JSON)
			return err
		},
	}
}
