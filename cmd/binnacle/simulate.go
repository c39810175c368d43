package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

func newLicenseSimulate(conn *connection) *cobra.Command {
	var expireIn, managerGone string
	cmd := &cobra.Command{
		Use:   "simulate --expire-in DURATION | --manager-gone DURATION",
		Short: "Simulate an expired license or a manager outage, node by node",
		Args:  noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if (expireIn == "") == (managerGone == "") {
				return usageError{errors.New("specify either --expire-in or --manager-gone")}
			}
			flag, text := "--expire-in", expireIn
			if managerGone != "" {
				flag, text = "--manager-gone", managerGone
			}
			d, err := timerange.ParseDuration(text)
			if d < 0 {
				err = errors.New("must not be negative")
			}
			if err != nil {
				return usageError{fmt.Errorf("%s %q: %w", flag, text, err)}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				ask := c.SimulateExpiry
				if managerGone != "" {
					ask = c.SimulateOutage
				}
				s, err := ask(ctx, d)
				if err != nil {
					return err
				}
				return conn.print(cmd.OutOrStdout(), s, func(w io.Writer) { printSimulation(w, s) })
			})
		},
	}
	cmd.Flags().StringVar(&expireIn, "expire-in", "", "simulate that the license expires after `DURATION`, such as 0s or 30d")
	cmd.Flags().StringVar(&managerGone, "manager-gone", "", "simulate that no manager responds for `DURATION`, such as 6d")
	return cmd
}

func printSimulation(w io.Writer, s api.Simulation) {
	printf(w, "This is a simulation. If %s:\n%s\n\n", s.Scenario, s.Summary)
	fmt.Fprintln(w, "NAME\tGROUP\tLEASE THEN\tWARNING AT\tFALLBACK AT\tREQUESTS\tEFFECT")
	moment := func(t time.Time) string {
		if t.IsZero() {
			return "-"
		}
		return t.Local().Format(time.DateTime)
	}
	for _, n := range s.Nodes {
		printf(w, "%s\t%s\t%s\t%s\t%s\t%.0f/s\t%s\n", n.Name, n.Group, n.State, moment(n.Warns), moment(n.Falls), n.RequestsPerSecond, n.Effect)
	}
}

// seconds writes a period that the API gives in seconds.
func seconds(f float64) string {
	const day = 24 * time.Hour
	d := time.Duration(f * float64(time.Second))
	if d >= day && d%day == 0 {
		return fmt.Sprintf("%d days", d/day)
	}
	return d.String()
}
