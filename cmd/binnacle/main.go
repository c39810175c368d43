// Command binnacle is the operator's command line: it shows the fleet, pushes
// configurations and follows rollouts through the manager's API, handles
// licenses and tokens, and starts the demo cluster. It holds flags and output
// only; what it calls stands in api, licensing and demo.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/cmd/internal/cli"
	_ "github.com/binnacle-project/binnacle/cmd/internal/startlog"
	"github.com/binnacle-project/binnacle/cmd/internal/version"
)

// Exit codes.
const (
	exitFailed  = 1 // the command could not do its work
	exitUsage   = 2 // flags or arguments are wrong
	exitRefused = 3 // the manager refused: a faulty configuration, no right, a full cluster
	exitRollout = 4 // a rollout ended otherwise than completed: it failed and was rolled back, or was aborted; or a deploy does harm
	exitAway    = 5 // no manager answered

	exitBreaking     = 6 // a preview found breaking differences
	exitInconclusive = 7 // a preview, a rollout or a deploy has no evidence
	exitNoDeploy     = 8 // no deploy was seen
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// usageError marks errors of flags and arguments.
type usageError struct{ error }

func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	root := newRoot()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	cli.Apply(root)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return 0
	}
	var p *api.Problem
	var u usageError
	switch {
	case errors.Is(err, context.Canceled):
		return exitFailed
	case errors.Is(err, api.ErrUnreachable):
		printf(stderr, "binnacle: %v\n  is it running, and is this its address? --manager, BINNACLE_MANAGER or `binnacle context` selects another manager\n", err)
		return exitAway
	case errors.As(err, &p):
		printProblem(stderr, p)
		return exitRefused
	case errors.As(err, &u) || strings.HasPrefix(err.Error(), "unknown command"):
		printf(stderr, "binnacle: %v\n", document(err.Error()))
		return exitUsage
	case errors.Is(err, errNoConsent), errors.Is(err, errEdited):
		printf(stderr, "binnacle: %v\n", document(err.Error()))
		return exitRefused
	case errors.Is(err, errRollout), errors.Is(err, errHarmfulDeploy), errors.Is(err, errHarmfulFile):
		printf(stderr, "binnacle: %v\n", document(err.Error()))
		return exitRollout
	case errors.Is(err, errBreaking), errors.Is(err, errDifferent):
		printf(stderr, "binnacle: %v\n", err)
		return exitBreaking
	case errors.Is(err, errInconclusive), errors.Is(err, errUndecided), errors.Is(err, errPartial), errors.Is(err, errUnjudgedDeploy), errors.Is(err, errUnjudgedFile):
		printf(stderr, "binnacle: %v\n", err)
		return exitInconclusive
	case errors.Is(err, errNoDeploy):
		printf(stderr, "binnacle: %v\n", err)
		return exitNoDeploy
	}
	printf(stderr, "binnacle: %v\n", document(err.Error()))
	return exitFailed
}

func printProblem(w io.Writer, p *api.Problem) {
	printf(w, "binnacle: %v\n", p)
	switch p.Status {
	case http.StatusBadRequest:
		if strings.Contains(p.Detail, "HTTP request to an HTTPS server") { // net/http gives no code for it.
			fmt.Fprintln(w, "  begin the manager's address with https:// in --manager, BINNACLE_MANAGER or `binnacle context add`")
		}
	case http.StatusUnauthorized:
		fmt.Fprintln(w, "  specify a token file with --token-file, BINNACLE_TOKEN_FILE or `binnacle context add`; the manager created admin.token and reader.token at its first start")
		fmt.Fprintln(w, "  `binnacle context list` shows the current context and its token file")
	case http.StatusForbidden:
		fmt.Fprintln(w, "  `binnacle whoami` shows your identity and role")
	}
	for _, f := range p.Faults {
		printf(w, "  %s\n", f)
	}
	for _, f := range p.Warnings {
		printf(w, "  warning: %s\n", f)
	}
}

func newRoot() *cobra.Command {
	var conn connection
	root := &cobra.Command{
		Use:   "binnacle",
		Short: "Inspect and control a cluster of API gateways",
		Example: `  binnacle status                                      # Is anything broken, and for whom?
  binnacle traffic --by endpoint --compare yesterday   # What has changed?
  binnacle deploys check krakend.json                  # Would this file harm clients?`,
		Long: `The manager's address comes from --manager, BINNACLE_MANAGER or the current context (binnacle context),
in that order. The default is ` + defaultManager + `. Callers from loopback have read access without a token; everything else needs one (--token-file).

With -o json or -o yaml, standard output holds only the result, and progress goes to standard error.
Commands that print a file, such as config pull, print it unchanged. Durations take s, m, h, d, w and y.

Exit codes: 0 success; 1 failure; 2 invalid flags or arguments; 3 the manager refused (invalid
configuration, no permission, or an endpoint with traffic would be removed); 4 a rollout did not
complete, or a deploy does harm; 5 no manager responded; 6 a preview found breaking differences;
7 a preview, a rollout or a deploy has no evidence; 8 no deploy was seen.`,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.PersistentPreRunE = func(*cobra.Command, []string) error { return conn.checkOutput() }
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return usageError{fmt.Errorf("%w (see '%s --help')", err, c.CommandPath())}
	})
	conn.register(root.PersistentFlags())
	group := func(id, title string, cmds ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: id, Title: title})
		for _, c := range cmds {
			c.GroupID = id
			root.AddCommand(c)
		}
	}
	group("everyday", "For any gateway, such as a stock KrakenD:",
		newStatus(&conn), newIncidents(&conn), newTraffic(&conn), newRequests(&conn), newDeploys(&conn), newAvailability(&conn), newObjectives(&conn),
		newAlert(&conn), newReceivers(&conn), newSilence(&conn), newMarks(&conn), newThresholds(&conn),
		newSetup(&conn), newServices(&conn), newGrafana(&conn))
	group("see", "For any gateway, to look closer:",
		newTop(&conn), newNodes(&conn), newSenders(&conn), newBackends(&conn), newActivity(&conn),
		newWeekly(&conn), newClients(&conn), newEvents(&conn), newTraces(&conn), newQuery(&conn))
	group("nodes", "Only for nodes, which are gateways that have joined the cluster:",
		newConfig(&conn), newEndpoint(&conn), newTry(&conn), newRollout(&conn), newRollback(&conn), newRestart(&conn),
		newDrain(&conn, "drain", "Move traffic away from a node without stopping it"),
		newDrain(&conn, "undrain", "Send traffic to a drained node again"),
		newRevocation(&conn), newAPIKey(&conn), newQuota(&conn), newConsumers(&conn), newShares(&conn), newLogs(&conn), newDiscovery(&conn), newLicense(&conn))
	group("manager", "For the manager:",
		newManagers(&conn), newClock(&conn), newClusterKey(&conn), newToken(&conn), newLogin(&conn), newBackup(&conn), newBackups(&conn), newRestore(&conn), newAudit(&conn), newHealth(&conn),
		newSupportBundle(&conn))
	group("this", "Local settings and tools:",
		newContext(&conn), newWhoami(&conn), newAPI(&conn), newDemo(&conn))
	root.SetHelpCommandGroupID("this")
	root.SetCompletionCommandGroupID("this")
	version.Add(root, "binnacle version", noArgs).GroupID = "this"
	completions(root, &conn)
	refuseSeveral(root)
	unifyNouns(root)
	cli.DescribeLast(root)
	return root
}

// noArgs and exactArgs are cobra's checks as errors of usage.
func noArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usageError{fmt.Errorf("%s takes no arguments, but got %q (see '%s --help')", cmd.CommandPath(), args[0], cmd.CommandPath())}
	}
	return nil
}

func exactArgs(n int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != n {
			return usageError{fmt.Errorf("want: %s (see '%s --help')", cmd.UseLine(), cmd.CommandPath())}
		}
		return nil
	}
}

func maxArgs(n int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > n {
			return usageError{fmt.Errorf("want: %s (see '%s --help')", cmd.UseLine(), cmd.CommandPath())}
		}
		return nil
	}
}
