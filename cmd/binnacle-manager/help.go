package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/cmd/internal/cli"
)

// firstFlags are those that the guide and the tasks have a team with a stock KrakenD set.
// The help of run begins with them, in this order.
var firstFlags = []string{
	"data-dir", "config", "http-addr", "alert-page-url", "alert-webhook-file",
	"alert-email", "alert-smtp-url", "alert-smtp-user", "alert-smtp-password-file",
	"alert-heartbeat-url", "alert-weekly", "user-header",
}

// topic is a section in the help of run, with the beginnings of its flags' names.
type topic struct {
	title    string
	prefixes []string
}

// topics have the other flags, in the order of the help. The longest prefix decides, so the
// last topic takes the rest.
var topics = []topic{
	{"any gateway (alerts)", []string{"alert", "mark"}},
	{"any gateway (receiving telemetry)", []string{"otlp-", "ephemeral-", "single-unmanaged-", "split-unmanaged-"}},
	{"any gateway (traffic, metrics and queries)", []string{"traffic-", "local-traffic-", "metrics-", "query-", "grafana-"}},
	{"any gateway (traces)", []string{"traces-"}},
	{"nodes (membership and the license)", []string{
		"node-addr", "gossip-addr", "advertise", "join-token", "gateway-binary", "consumers-",
		"license", "lease-", "seat-", "down-after", "forget-", "max-polls",
	}},
	{"nodes (discovery by DNS)", []string{"dns-"}},
	{"the manager (proxies and TLS)", []string{"http-", "tls", "trusted-proxy"}},
	{"the manager (tokens and single sign-on)", []string{"tokens-", "reader-token", "credentials-", "anonymous-role", "remember-login", "oidc-"}},
	{"the manager (backups and recovery)", []string{"backup-", "restore-", "recover-"}},
	{"the manager (remote storage)", []string{
		"forward-", "remote-", "logs-", "metrics-write", "metrics-read", "metrics-engine", "metrics-headers",
		"traces-write", "traces-read", "traces-engine", "traces-headers",
	}},
	{"the manager (a group of several)", []string{"name", "advertise-addr", "join", "members", "invitation-", "replication-", "state-"}},
	{"the manager (logs and the rest)", nil},
}

func topicOf(flag string) int {
	index, longest := len(topics)-1, 0
	for i, t := range topics {
		for _, prefix := range t.prefixes {
			if strings.HasPrefix(flag, prefix) && len(prefix) > longest {
				index, longest = i, len(prefix)
			}
		}
	}
	return index
}

// usageByTopic prints the flags of cmd in sections.
func usageByTopic(cmd *cobra.Command) error {
	var first pflag.FlagSet // The zero value does not sort.
	for _, name := range firstFlags {
		first.AddFlag(cmd.Flag(name))
	}
	sections := make([]pflag.FlagSet, len(topics))
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !slices.Contains(firstFlags, f.Name) {
			sections[topicOf(f.Name)].AddFlag(f)
		}
	})

	text := fmt.Sprintf("Usage:\n  %s\n\nFlags that most teams set:\n%s\n", cmd.UseLine(), cli.FlagTable(&first))
	for i, t := range topics {
		text += fmt.Sprintf("\nFlags for %s:\n%s\n", t.title, cli.FlagTable(&sections[i]))
	}
	_, err := fmt.Fprint(cmd.OutOrStderr(), text)
	return err
}
