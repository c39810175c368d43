package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

func newAlert(conn *connection) *cobra.Command {
	var selected selection
	cmd := &cobra.Command{
		Use: "alert", Short: "List firing alerts and their receivers; send a test alert; print the rules", Args: noArgs,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			alerts, err := selected.of(c, cmd).Alerts(ctx)
			if err != nil {
				return err
			}
			return conn.print(cmd.OutOrStdout(), alerts, func(w io.Writer) { printAlerts(w, alerts) })
		}),
	}
	selected.register(cmd.Flags())
	cmd.AddCommand(newAlertTest(conn), newAlertRules(conn))
	return conn.watchable(cmd)
}

func printAlerts(w io.Writer, alerts api.Alerts) {
	if len(alerts.Firing) == 0 {
		fmt.Fprintln(w, "No alerts are firing.")
	} else {
		fmt.Fprintln(w, "ALERT\tSEVERITY\tSINCE\tSUMMARY")
	}
	for _, a := range alerts.Firing {
		summary := a.Summary()
		if len(a.SilencedBy) > 0 {
			summary += " (silenced by " + words.And(a.SilencedBy) + ")"
		}
		printf(w, "%s\t%s\t%s\t%s\n", a.Name(), a.Severity(), clock(a.Since), summary)
	}
	if len(alerts.Receivers) == 0 {
		fmt.Fprintln(w, "\nNo receivers are configured: run `binnacle receivers add`, or start the manager with --alert-email, --alertmanager-url, --alert-webhook-file or --alert-pagerduty-key-file.")
		return
	}
	fmt.Fprintln(w, "\nRECEIVER\tHOST\tWAITING\tLAST DELIVERY\tPROBLEM\tGETS")
	for _, r := range alerts.Receivers {
		printf(w, "%s\t%s\t%d\t%s\t%s\t%s\n", r.Name, r.Host, r.Waiting, lastDeliveryOf(r), cmp.Or(r.Error, dash), filtersOfReceiver(r))
	}
	printReceiverHints(w, alerts.Receivers)
}

// notCalled is the state of an address before the first call.
const notCalled = "not called yet"

func lastDeliveryOf(r api.AlertReceiver) string {
	switch {
	case !r.LastDelivery.IsZero():
		return clock(r.LastDelivery)
	case r.Error != "":
		return "none"
	}
	return notCalled
}

// filtersOfReceiver says which alerts a receiver gets.
func filtersOfReceiver(r api.AlertReceiver) string {
	var parts []string
	for _, f := range [][2]string{{"services", r.Services}, {"environments", r.Environments}, {"groups", r.Groups}, {"severity from", string(r.Severity)}} {
		if f[1] != "" {
			parts = append(parts, f[0]+" "+f[1])
		}
	}
	return cmp.Or(strings.Join(parts, "; "), "all") + onlyIf(r.Weekly != "", "; a weekly message on "+r.Weekly)
}

func printReceiverHints(w io.Writer, receivers []api.AlertReceiver) {
	for _, r := range receivers {
		if r.Hint != "" {
			printf(w, "\nCheck %s. %s\n", r.Name, r.Hint)
		}
	}
}

// testAlertTimeout is longer than a manager may wait for a receiver.
const testAlertTimeout = 7 * time.Minute

func newAlertTest(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use: "test", Short: "Send a test alert to each receiver of the manager", Args: noArgs,
		Long: `Test makes the manager send the alert BinnacleTest, of severity warning, to each receiver, whatever its
limits and the silences. It fails if one of them does not accept it.`,
		RunE: conn.calling(func(_ context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), testAlertTimeout)
			defer cancel()
			outcomes, err := c.TestAlert(ctx)
			if err != nil {
				return err
			}
			if err := conn.print(cmd.OutOrStdout(), outcomes, func(w io.Writer) {
				fmt.Fprintln(w, "RECEIVER\tHOST\tRESULT")
				for _, r := range outcomes {
					printf(w, "%s\t%s\t%s\n", r.Name, r.Host, cmp.Or(r.Error, "delivered"))
				}
				printReceiverHints(w, outcomes)
				if len(outcomes) > 0 && outcomes[0].Notice != "" {
					printf(w, "\n%s\n", outcomes[0].Notice)
				}
			}); err != nil {
				return err
			}
			failed := 0
			for _, r := range outcomes {
				if r.Error != "" {
					failed++
				}
			}
			if failed > 0 {
				return fmt.Errorf("%d of %d receivers did not accept the test alert", failed, len(outcomes))
			}
			return nil
		}),
	}
}

func newAlertRules(conn *connection) *cobra.Command {
	format := "prometheus"
	cmd := &cobra.Command{
		Use: "rules", Short: "Print the alert rules as a file", Args: noArgs,
		Long: `Rules prints the built-in alert rules as a rule file for Prometheus, vmalert, Mimir and Thanos, or as a
file for Grafana's provisioning/alerting directory. The manager evaluates the same rules. To change
them, pass an edited file to its --alert-rules.`,
		Example: `  binnacle alert rules > /etc/prometheus/rules/binnacle.yaml
  binnacle alert rules --format grafana > /etc/grafana/provisioning/alerting/binnacle.yaml`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			file := map[string]func() ([]byte, error){"prometheus": alerting.PrometheusFile, "grafana": alerting.GrafanaFile}[format]
			if file == nil {
				return usageError{fmt.Errorf("--format %q: want prometheus or grafana", format)}
			}
			b, err := file()
			if err != nil {
				return err
			}
			if conn.output == "json" {
				var rules any
				if err := yaml.Unmarshal(b, &rules); err != nil {
					return err
				}
				return conn.done(cmd, rules, "")
			}
			_, err = cmd.OutOrStdout().Write(b)
			return err
		},
	}
	cmd.Flags().StringVar(&format, "format", format, "`FORMAT` of the file: prometheus or grafana")
	return cmd
}
