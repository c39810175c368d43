package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/audit"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

func newAudit(conn *connection) *cobra.Command {
	var filter api.AuditFilter
	var within rangeFlags
	cmd := &cobra.Command{
		Use:   "audit",
		Short: "Show who changed what, and which calls were refused, newest last",
		Long: `Audit lists the changes that were made through the manager, its automatic rollbacks and the calls that it refused: who made them,
from where, and with which token. It needs the role admin or the right audit:read. The log is kept
separately from the control state, so a restore does not change it.`,
		Example: `  binnacle audit --refused --since 24h
  binnacle audit export audit.jsonl && binnacle audit verify audit.jsonl`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if d, err := timerange.ParseDuration(within.since); err == nil && d <= 0 {
				within.since = "" // this flag has always taken 0 for no bound
			}
			var err error
			if filter.Since, filter.Until, err = within.times(); err != nil {
				return err
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				page, err := c.AuditList(ctx, filter)
				if err != nil {
					return err
				}
				defer noteOtherLogs(cmd, page.OtherLogs)
				if page.More {
					defer printf(cmd.ErrOrStderr(), "These are the newest %d records that match; --limit and --until show others.\n", len(page.Items))
				}
				list := page.Items
				slices.Reverse(list)
				return conn.print(cmd.OutOrStdout(), list, func(w io.Writer) { printAudit(w, list) })
			})
		},
	}
	f := cmd.Flags()
	f.IntVar(&filter.Limit, "limit", 50, "show at most this `NUMBER` of records")
	within.register(f, "")
	f.StringVar(&filter.Text, "text", "", "only records whose caller, action, target, address, reason or description contains this `TEXT`")
	f.BoolVar(&filter.Refused, "refused", false, "only refused and failed calls")
	cmd.AddCommand(newAuditExport(conn), newAuditVerify(conn))
	return cmd
}

// noteOtherLogs says that the output lacks some managers of a group.
func noteOtherLogs(cmd *cobra.Command, others string) {
	if others != "" {
		printf(cmd.ErrOrStderr(), "This output lacks the records of %s; use --manager to read them there.\n", others)
	}
}

func printAudit(w io.Writer, list []api.AuditRecord) {
	fmt.Fprintln(w, "TIME\tWHO\tFROM\tCALL\tABOUT\tANSWER\tCHANGE\tDESCRIPTION")
	for _, r := range list {
		printf(w, "%s\t%s\t%s\t%s\t%s\t%d\t%s\t%s\n", r.Time.Local().Format(time.DateTime), r.Actor, r.From, r.Action, r.Target, r.Status, audit.ChangeText(r), r.Description)
	}
}

func newAuditExport(conn *connection) *cobra.Command {
	var format string
	cmd := &cobra.Command{
		Use: "export FILE", Short: "Export all records to a file, as JSON lines or as CSV", Args: exactArgs(1),
		Long: `Export writes the log as it is stored, oldest record first, and then the log of each other manager. Use - for standard output.
With --format csv, it writes the newest record first and describes each in words. Only JSON lines can be verified.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if format != "jsonl" && format != "csv" {
				return usageError{fmt.Errorf("--format %q: want jsonl or csv", format)}
			}
			client, err := conn.client()
			if err != nil {
				return err
			}
			page, err := client.AuditList(cmd.Context(), api.AuditFilter{Limit: 1})
			if err != nil {
				return err
			}
			defer noteOtherLogs(cmd, page.OtherLogs)
			export := client.ExportAudit
			if format == "csv" {
				export = client.ExportAuditCSV
			}
			if args[0] == "-" {
				return export(cmd.Context(), cmd.OutOrStdout())
			}
			f, err := os.OpenFile(args[0], os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
			if err != nil {
				return usageError{err}
			}
			if err := errors.Join(export(cmd.Context(), f), f.Close()); err != nil {
				return err
			}
			return conn.done(cmd, result{"file": args[0]}, "")
		},
	}
	cmd.Flags().StringVar(&format, "format", "jsonl", "`FORMAT` of the file: jsonl or csv")
	return cmd
}

func newAuditVerify(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use: "verify [FILE]", Short: "Check that no record was changed, removed or added", Args: cobra.MaximumNArgs(1),
		Long: `Verify follows the chain of hashes through the manager's log, or through an exported file, and names the
first record that was altered. Keep the hash of the newest record elsewhere: a log that was rewritten
from the beginning has a different one. The exit code is 1 if verification fails.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
					v, err := c.VerifyAudit(ctx)
					defer noteOtherLogs(cmd, v.OtherLogs)
					return conn.printVerdict(cmd.OutOrStdout())(v, err)
				})
			}
			f, err := os.Open(args[0])
			if err != nil {
				return usageError{err}
			}
			defer f.Close()
			return conn.printVerdict(cmd.OutOrStdout())(audit.Verify(f))
		},
	}
}

func (c *connection) printVerdict(w io.Writer) func(api.AuditVerdict, error) error {
	return func(v api.AuditVerdict, err error) error {
		if err != nil {
			return err
		}
		if !v.OK {
			return fmt.Errorf("the audit log has been altered: %s", v.Fault)
		}
		return c.print(w, v, func(w io.Writer) {
			printf(w, "%d records are intact; the newest is %d with the hash %s\n", v.Records, v.Last, v.Head)
		})
	}
}
