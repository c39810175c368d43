package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
)

func newReceivers(conn *connection) *cobra.Command {
	cmd := &cobra.Command{
		Use: "receivers", Short: "Add, change and remove the receivers of alerts; set the heartbeat", Args: noArgs,
		Long: `Receivers lists who gets alerts. Those that you add are stored in the manager, and need no restart. Those of the
manager's flags are listed too, and cannot be changed here. All subcommands need the role admin.`,
		RunE: printing(conn, func(ctx context.Context, c *api.Client, _ []string) ([]api.Receiver, error) {
			return c.Receivers(ctx)
		}, printReceivers),
	}
	cmd.AddCommand(newReceiversAdd(conn), newReceiversEdit(conn), newReceiversTest(conn), newReceiversRemove(conn), newReceiversSettings(conn))
	return cmd
}

func printReceivers(w io.Writer, list []api.Receiver) {
	if len(list) == 0 {
		fmt.Fprintln(w, "Nobody is alerted: run `binnacle receivers add`.")
		return
	}
	fmt.Fprintln(w, "RECEIVER\tFORMAT\tHOST\tFROM\tPROBLEM\tGETS")
	var states []api.AlertReceiver
	for _, r := range list {
		problem := cmp.Or(r.Error, onlyIf(r.LastDelivery.IsZero(), notCalled), dash)
		printf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", r.Name, r.Format, r.Host, cmp.Or(r.Flag, "stored"), problem, filtersOfReceiver(r.AlertReceiver))
		states = append(states, r.AlertReceiver)
	}
	printReceiverHints(w, states)
}

func newReceiversAdd(conn *connection) *cobra.Command {
	var flags receiverFlags
	cmd := &cobra.Command{
		Use: "add [NAME]", Short: "Add a chat, ntfy, a webhook, PagerDuty or a mailbox", Args: maxArgs(1),
		Long: `Add stores a receiver, which at once hears of the incidents that are open. NAME defaults to its format. The
format follows from a well-known URL, from a key or from --to.

Nobody can read a URL, a key or a password back. Give them as files, or as - for the standard input, to keep them out
of your shell's history.`,
		Example: `  binnacle receivers add --url-file slack.url --weekly 'mon 09:00 Europe/Berlin' --test
  binnacle receivers add on-call --key-file pagerduty.key --environments production
  binnacle receivers add --to ops@example.com --server smtp://mail.example.com \
    --user alerts@example.com --password-file -`,
		RunE: func(cmd *cobra.Command, args []string) error {
			var s api.ReceiverSettings
			if len(args) > 0 {
				s.Name = args[0]
			}
			if err := flags.apply(cmd, &s); err != nil {
				return usageError{err}
			}
			if s.URL+s.Key+s.To == "" {
				return usageError{errors.New("give --url or --url-file for a chat or a webhook, --key-file for PagerDuty, or --to and --server for a mailbox")}
			}
			return flags.save(conn, cmd, s, (*api.Client).AddReceiver)
		},
	}
	flags.register(cmd.Flags())
	return cmd
}

func newReceiversEdit(conn *connection) *cobra.Command {
	var flags receiverFlags
	cmd := &cobra.Command{
		Use: "edit NAME", Short: "Change the filters, the weekly time or the destination of a receiver", Args: exactArgs(1),
		Long: `Edit changes only the settings that you give; an empty value removes one. The receiver keeps its conversations,
unless it gets another URL, key, server or mailbox. Another server, port, encryption or user needs the secret again.`,
		Example: `  binnacle receivers edit on-call --environments '!staging'
  binnacle receivers edit slack --weekly ''`,
		RunE: func(cmd *cobra.Command, args []string) error {
			old, err := storedReceiver(conn, cmd, args[0])
			if err != nil {
				return err
			}
			if err := flags.apply(cmd, old.Settings); err != nil {
				return usageError{err}
			}
			return flags.save(conn, cmd, *old.Settings, func(c *api.Client, ctx context.Context, s api.ReceiverSettings) (api.Receiver, error) {
				return c.IfMatch(old.Version).ChangeReceiver(ctx, s)
			})
		},
	}
	flags.register(cmd.Flags())
	return cmd
}

// storedReceiver returns one with its settings, which lack its secret.
func storedReceiver(conn *connection, cmd *cobra.Command, name string) (r api.Receiver, _ error) {
	err := conn.call(cmd, func(ctx context.Context, c *api.Client) error {
		list, err := c.Receivers(ctx)
		i := slices.IndexFunc(list, func(r api.Receiver) bool { return r.Name == name })
		switch {
		case err != nil:
			return err
		case i < 0:
			return errors.New("no receiver has that name: `binnacle receivers` lists them")
		case list[i].Settings == nil:
			return fmt.Errorf("the receiver %s comes from the manager's %s, and is not stored; `binnacle alert test` tests it", name, list[i].Flag)
		}
		r = list[i]
		return nil
	})
	return r, err
}

// save sends a test if that is asked for, and then stores the settings.
func (f *receiverFlags) save(
	conn *connection, cmd *cobra.Command, s api.ReceiverSettings,
	store func(*api.Client, context.Context, api.ReceiverSettings) (api.Receiver, error),
) error {
	if f.tests {
		if _, err := testReceiver(conn, cmd, s); err != nil {
			return fmt.Errorf("nothing was saved: %w", err)
		}
	}
	return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
		r, err := store(c, ctx, s)
		if err != nil {
			return err
		}
		printReceiverHints(cmd.ErrOrStderr(), []api.AlertReceiver{r.AlertReceiver})
		return conn.done(cmd, r, "The receiver %s (%s at %s) gets: %s.\n", r.Name, r.Format, r.Host, filtersOfReceiver(r.AlertReceiver))
	})
}

// testReceiver fails unless the receiver accepts a test alert.
func testReceiver(conn *connection, cmd *cobra.Command, s api.ReceiverSettings) (outcome api.AlertReceiver, _ error) {
	err := conn.call(cmd, func(_ context.Context, c *api.Client) (err error) {
		ctx, cancel := context.WithTimeout(cmd.Context(), testAlertTimeout)
		defer cancel()
		outcome, err = c.TestReceiver(ctx, s)
		return err
	})
	if err == nil && outcome.Error != "" {
		printReceiverHints(cmd.ErrOrStderr(), []api.AlertReceiver{outcome})
		err = fmt.Errorf("%s did not accept the test alert: %s", outcome.Host, outcome.Error)
	}
	return outcome, err
}

func newReceiversTest(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use: "test NAME", Short: "Send a test alert to one stored receiver", Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := storedReceiver(conn, cmd, args[0])
			if err != nil {
				return err
			}
			outcome, err := testReceiver(conn, cmd, *r.Settings)
			if err != nil {
				return err
			}
			return conn.done(cmd, outcome, "%s accepted the test alert.%s\n", outcome.Host, onlyIf(outcome.Notice != "", " "+outcome.Notice))
		},
	}
}

func newReceiversRemove(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use: "remove NAME", Short: "Remove a stored receiver; PagerDuty still gets the ends of its open alerts", Args: exactArgs(1),
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			if err := c.RemoveReceiver(ctx, args[0]); err != nil {
				return err
			}
			return conn.done(cmd, map[string]any{"name": args[0], "removed": true}, "The receiver %s is removed.\n", args[0])
		}),
	}
}
