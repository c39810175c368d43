package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// nouns are the commands that are named after a thing, in the singular. Backup is not among them,
// because "backups" sounds like a list, and would write a file.
var nouns = []string{
	"alert", "apikey", "backend", "client", "cluster-key", "config", "consumer", "context", "deploy", "endpoint", "event", "group", "incident", "license", "log",
	"manager", "mark", "node", "objective", "quota", "request", "revocation", "rollout", "rule", "sender", "service", "share", "silence", "token", "trace",
}

// unifyNouns lets each noun below parent be singular or plural, and list its things if it stands alone.
func unifyNouns(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		unifyNouns(cmd)
		singular, isPlural := strings.CutSuffix(cmd.Name(), "s")
		if !slices.Contains(nouns, singular) {
			continue
		}
		if isPlural {
			cmd.Aliases = append(cmd.Aliases, singular)
		} else {
			cmd.Aliases = append(cmd.Aliases, singular+"s")
		}
		if list, _, err := cmd.Find([]string{"list"}); err == nil && list != cmd && !cmd.Runnable() {
			cmd.Args, cmd.RunE = noArgs, list.RunE
			cmd.Flags().AddFlagSet(list.LocalFlags())
		}
	}
}
