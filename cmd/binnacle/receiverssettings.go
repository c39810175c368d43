package main

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
)

func newReceiversSettings(conn *connection) *cobra.Command {
	var pageURL, timeZone, heartbeatURL string
	cmd := &cobra.Command{
		Use: "settings", Short: "Show or set the heartbeat, and the address for links and the time zone in messages", Args: noArgs,
		Long: `Settings changes only what you give; an empty value removes a setting. A flag or variable of the manager for the
same setting wins, even an empty one.`,
		Example: `  binnacle receivers settings --page-url https://binnacle.example.com
  binnacle receivers settings --time-zone Europe/Berlin
  binnacle receivers settings --heartbeat-url-file heartbeat.url`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var change api.AlertSettingsChange
			given := cmd.Flags().Changed
			if given("page-url") {
				change.PageURL = &pageURL
			}
			if given("time-zone") {
				change.TimeZone = &timeZone
			}
			if given("heartbeat-url") || given("heartbeat-url-file") {
				change.HeartbeatURL = &heartbeatURL
			}
			err := errors.Join(
				readSecretFlag(cmd, "heartbeat-url-file", &heartbeatURL),
				readSecretFlag(cmd, "heartbeat-token-file", &change.HeartbeatToken),
			)
			if err != nil {
				return usageError{err}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				s, err := changeAlertSettings(ctx, c, change)
				if err != nil {
					return err
				}
				return conn.print(cmd.OutOrStdout(), s, func(w io.Writer) { printAlertSettings(w, s) })
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&pageURL, "page-url", "", "`URL` at which your phone reaches the web UI")
	f.StringVar(&timeZone, "time-zone", "", "`ZONE` of the times in messages, such as Europe/Berlin; UTC until it is set")
	f.StringVar(&heartbeatURL, "heartbeat-url", "", "`URL` of a watchdog, to call each minute while the manager can alert")
	f.String("heartbeat-url-file", "", "`FILE` with that URL, or -")
	f.String("heartbeat-token-file", "", "`FILE` with a bearer token for the watchdog, which Gatus needs, or -; repeat it with each new URL")
	cmd.MarkFlagsMutuallyExclusive("heartbeat-url", "heartbeat-url-file")
	return cmd
}

// changeAlertSettings only reads them if the change is empty.
func changeAlertSettings(ctx context.Context, c *api.Client, change api.AlertSettingsChange) (api.AlertSettings, error) {
	if change == (api.AlertSettingsChange{}) {
		return c.AlertSettings(ctx)
	}
	return c.ChangeAlertSettings(ctx, change)
}

func printAlertSettings(w io.Writer, s api.AlertSettings) {
	state := dash
	switch {
	case s.HeartbeatWithheld != "":
		state = "withheld, because " + s.HeartbeatWithheld
	case s.HeartbeatError != "":
		state = s.HeartbeatError
	case !s.LastHeartbeat.IsZero():
		state = "accepted at " + clock(s.LastHeartbeat)
	case s.HeartbeatHost != "":
		state = notCalled
	}
	printf(w, "SETTING\tVALUE\tFROM\tSTATE\n")
	printf(w, "links\t%s\t%s\t%s\n", cmp.Or(s.PageURL, dash), cmp.Or(s.PageURLFlag, onlyIf(s.PageURL != "", "stored"), dash), dash)
	printf(w, "heartbeat\t%s\t%s\t%s\n", cmp.Or(s.HeartbeatHost, dash), cmp.Or(s.HeartbeatFlag, onlyIf(s.HeartbeatHost != "", "stored"), dash), state)
	printf(w, "time zone\t%s\t%s\t%s\n", cmp.Or(s.TimeZone, "UTC"), cmp.Or(onlyIf(s.TimeZone != "", "stored"), dash), dash)
	if s.Silent != "" {
		printf(w, "\nThis manager %s.\n", s.Silent)
	}
	if s.ReadOnly != "" {
		printf(w, "\nNothing can be saved, because %s.\n", s.ReadOnly)
	}
}
