package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

func newSenders(conn *connection) *cobra.Command {
	var selected selection
	cmd := &cobra.Command{
		Use: "senders", Short: "List who sends telemetry and who is refused; declare a service a gateway", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				list, err := selected.of(c, cmd).Senders(ctx)
				if err != nil {
					return err
				}
				return conn.print(cmd.OutOrStdout(), list, func(w io.Writer) {
					if len(list.Items) == 0 && selected.filters() != "" {
						fmt.Fprintln(w, "No sender is of such a service.")
						return
					}
					printSenders(w, list)
				})
			})
		},
	}
	selected.register(cmd.Flags())
	cmd.AddCommand(newSendersDeclare(conn), newSendersUndeclare(conn), newSendersRefuseClearText(conn))
	return conn.watchable(cmd)
}

// senderKinds names the kinds of senders that exist, such as "1 gateway, 5 services".
func senderKinds(s api.SenderCounts) string {
	var kinds []string
	if s.Counted > 0 {
		kinds = append(kinds, words.Plural(s.Counted, "gateway"))
	}
	if s.Services > 0 {
		kinds = append(kinds, words.Plural(s.Services, "service"))
	}
	if uncounted := s.Uncounted - s.Services; uncounted > 0 {
		kinds = append(kinds, words.Exact(uncounted)+" not counted")
	}
	if s.Refused > 0 {
		kinds = append(kinds, words.Exact(s.Refused)+" refused")
	}
	return cmp.Or(strings.Join(kinds, ", "), "none")
}

func printSenders(w io.Writer, list api.SenderList) {
	if len(list.Items) == 0 {
		printf(w, "No telemetry has arrived. The manager receives OTLP over HTTP at %s, and over gRPC at %s.\n",
			cmp.Or(list.Receiver.HTTP, "no address"), cmp.Or(list.Receiver.GRPC, "no address"))
	} else {
		fmt.Fprintln(w, "NAME\tSERVICE\tROLE\tGROUP\tCOUNTED\tSIGNALS\tLAST SEEN\tADDRESS\tENVIRONMENT")
	}
	for _, s := range list.Items {
		counted := "no"
		if s.InTotal {
			counted = "yes"
		} else if s.Counted {
			counted = "in its group"
		}
		printf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s ago\t%s\t%s\n", s.Name, cmp.Or(s.Service, dash), s.Role, cmp.Or(string(s.Group), dash), counted,
			strings.Join(slices.Sorted(maps.Keys(s.Signals)), ", "), since(s.LastSeen), cmp.Or(s.Address, dash), cmp.Or(s.Environment, dash))
	}
	if list.Receiver.Warning != "" {
		printf(w, "\n%s\n", list.Receiver.Warning)
	}
	advised := map[string]bool{}
	for _, s := range list.Items {
		if s.Advice == "" || advised[s.Service] {
			continue
		}
		advised[s.Service] = true
		printf(w, "\n%s: %s\n", s.Service, s.Advice)
		if s.Role == string(dialect.Service) {
			printf(w, "  binnacle senders declare '%s'\n", strings.ReplaceAll(s.Service, "'", `'\''`))
		}
	}
	if len(list.Declarations) > 0 {
		fmt.Fprintln(w, "\nDECLARED SERVICE\tGROUP\tPOSITION")
	}
	for _, d := range list.Declarations {
		printf(w, "%s\t%s\t%s\n", d.Service, d.Group, d.Position)
	}
	for _, r := range list.Refused {
		from := r.Address
		if r.UserAgent != "" {
			from += " (" + r.UserAgent + ")"
		}
		what := "Refused " + cmp.Or(r.Signal, "telemetry") + " from"
		if r.Reason == api.ReasonHoldsUp {
			what = "Others were held up by"
		}
		printf(w, "\n%s %s, %d in all, the last %s ago:\n  %s\n", what, from, r.Count, since(r.LastSeen), r.Message)
	}
	if list.Truncated {
		fmt.Fprintln(w, "\nThere are more senders or refusals than this list holds.")
	}
}

func newSendersDeclare(conn *connection) *cobra.Command {
	var r api.DeclarationRequest
	cmd := &cobra.Command{
		Use: "declare SERVICE", Short: "Count a service as a gateway", Args: exactArgs(1),
		Long: `Declare makes all senders with this service.name unmanaged gateways, in a group of their own. Their
requests count from their next export on.

Production, or else the first environment, gets that group. Each other environment gets one such as NAME-staging.

A proxy in front of other gateways is left out of the cluster's total, and its group begins with "proxy:".
By default a service is taken for such a proxy while the manager has any other gateway.`,
		Example: "  binnacle senders declare traefik\n  binnacle senders declare partner-api --position beside",
		RunE: func(cmd *cobra.Command, args []string) error {
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				d, err := c.DeclareGateway(ctx, args[0], r)
				if err != nil {
					return err
				}
				list, err := c.Senders(ctx)
				if err != nil {
					return err
				}
				return conn.print(cmd.OutOrStdout(), d, func(w io.Writer) {
					printf(w, "%s counts as a gateway, in the group %s.\n", d.Service, d.Group)
					printOtherEnvironments(w, d, list.Items)
					if dialect.IsProxy(d.Group) {
						fmt.Fprintln(w, "The cluster's total leaves it out. If its requests pass no other gateway, use --position beside.")
					}
					if !slices.ContainsFunc(list.Items, func(s api.Sender) bool { return s.Service == d.Service }) {
						fmt.Fprintln(w, "No sender has this service name yet; `binnacle senders` lists them.")
					}
				})
			})
		},
	}
	cmd.Flags().StringVar((*string)(&r.Group), "group", "", "`NAME` of its group (default made from the service's name)")
	cmd.Flags().StringVar(&r.Position, "position", "auto", "`POSITION` relative to the other gateways: front, beside or auto")
	return cmd
}

// printOtherEnvironments names the groups that a service has besides the declared one.
func printOtherEnvironments(w io.Writer, d api.Declaration, senders []api.Sender) {
	named := []binnacle.Group{d.Group}
	for _, s := range senders {
		if s.Service != d.Service || s.Role != string(dialect.Gateway) || slices.Contains(named, s.Group) {
			continue
		}
		named = append(named, s.Group)
		if s.Environment == "" {
			printf(w, "Its gateways without an environment count apart, in the group %s.\n", s.Group)
		} else {
			printf(w, "Its environment %s counts apart, in the group %s.\n", s.Environment, s.Group)
		}
	}
}

func newSendersUndeclare(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use: "undeclare SERVICE", Short: "Stop counting a declared service as a gateway", Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				if err := c.UndeclareGateway(ctx, args[0]); err != nil {
					return err
				}
				return conn.done(cmd, result{"service": args[0]}, "%s is no longer declared. What was counted stays.\n", args[0])
			})
		},
	}
}

func newSendersRefuseClearText(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use: "refuse-clear-text", Short: "Refuse tokens in clear text from public addresses, also of earlier services", Args: noArgs,
		Long: `The manager refuses OTLP that brings a token without TLS from a public address. The services that it knew
before its upgrade to 0.10 are exempt, with a warning. Refuse-clear-text ends that exemption for good.`,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			if err := c.RefuseClearText(ctx); err != nil {
				return err
			}
			return conn.done(cmd, result{"clear_text": "refused"}, "No service may send a token in clear text from a public address. `binnacle senders` lists the refusals.\n")
		}),
	}
}
