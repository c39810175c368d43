package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// topic is a section in the help of run, with the beginnings of its flags' names.
type topic struct {
	title    string
	prefixes []string
}

// topics are in the order of the help. The longest prefix decides, and the first topic takes the rest.
var topics = []topic{
	{"general use", []string{""}},
	{"addresses and TLS", []string{"http-addr", "http-prefix", "node-addr", "gossip-addr", "advertise", "tls", "trusted-proxy"}},
	{"tokens and single sign-on", []string{"tokens-", "join-token", "reader-token", "credentials-", "anonymous-role", "remember-login", "oidc-"}},
	{"nodes and the license", []string{"license", "lease-", "seat-", "down-after", "forget-", "max-polls"}},
	{"receiving telemetry", []string{"otlp-"}},
	{"metrics and queries", []string{"metrics-", "query-"}},
	{"traces", []string{"traces-"}},
	{"remote storage", []string{
		"forward-", "remote-", "logs-", "metrics-write", "metrics-read", "metrics-engine", "metrics-headers",
		"traces-write", "traces-read", "traces-engine", "traces-headers",
	}},
	{"alerts", []string{"alert"}},
	{"discovery by DNS", []string{"dns-"}},
	{"backups and recovery", []string{"backup-", "restore-", "recover-"}},
	{"a manager group", []string{"name", "advertise-addr", "join", "members", "invitation-", "replication-", "state-"}},
}

func topicOf(flag string) (index int) {
	longest := 0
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
	sections := make([]pflag.FlagSet, len(topics))
	cmd.Flags().VisitAll(func(f *pflag.Flag) { sections[topicOf(f.Name)].AddFlag(f) })
	text := "Usage:\n  " + cmd.UseLine() + "\n"
	for i, t := range topics {
		text += fmt.Sprintf("\nFlags for %s:\n%s", t.title, sections[i].FlagUsages())
	}
	_, err := fmt.Fprint(cmd.OutOrStderr(), text)
	return err
}
