package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

func newDeploysRecord(conn *connection) *cobra.Command {
	var request api.NewBackendDeploy
	var started string
	cmd := &cobra.Command{
		Use: "record BACKEND VERSION", Short: "Record the deploy of a backend, for charts and incidents", Args: exactArgs(2),
		Long: `BACKEND is a name or a host, as "binnacle backends" lists them. Run this just before the new version starts, because
an incident names no deploy that came after its harm. The token needs only the right deploys:record.
A backend that sends traces with a service.version needs no record, unless you want the link.`,
		Example: "  binnacle deploys record billing 1.4.2 --environment production --link https://ci.example.com/812",
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) (err error) {
			request.Backend = args[0]
			request.Version = args[1]
			if started != "" {
				if request.Started, err = timerange.Time(started, time.Now()); err != nil {
					return usageError{fmt.Errorf("--started %w", err)}
				}
			}
			answer, err := c.RecordBackendDeploy(ctx, request)
			if err != nil {
				return err
			}
			for _, text := range answer.Warnings {
				printf(cmd.ErrOrStderr(), "warning: %s\n", text)
			}
			var where []string
			for _, d := range answer.Items {
				request.Backend = d.Service
				where = append(where, fmt.Sprintf("deploy %d of %s", d.ID, d.DisplayName))
			}
			return conn.done(cmd, answer, "Recorded version %s of backend %s as %s.\n", request.Version, request.Backend, words.And(where))
		}),
	}
	f := cmd.Flags()
	f.StringVar(&request.Link, "link", "", "http or https `URL` of the change or of its pipeline's run; every viewer can read it")
	f.StringVar(&request.Environment, "environment", "", "`NAME` of the environment of the gateways that call this copy; required if there are several")
	f.StringVar(&request.Service, "service", "", "`NAME` of the service of those gateways (default all that call the backend)")
	f.StringVar(&started, "started", "", "`TIME` at which the deploy began, within the last day: "+timerange.Forms+" (default now)")
	return cmd
}

func newDeploysUnrecord(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use: "unrecord NUMBER", Short: "Remove the record of a backend's deploy", Args: exactArgs(1),
		Long: `Use this if a pipeline has recorded a deploy that did not happen. "binnacle deploys --backends" lists the ids.
A deploy that traces have shown stays, without its link.`,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			id, err := strconv.ParseUint(args[0], 10, 64)
			if err != nil {
				return usageError{fmt.Errorf("%.40q is not the number of a deploy: `binnacle deploys --backends` lists them", args[0])}
			}
			if err := c.RemoveBackendDeploy(ctx, id); err != nil {
				return err
			}
			return conn.done(cmd, map[string]uint64{"deleted": id}, "Removed the record of deploy %d.\n", id)
		}),
	}
}
