package main

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/api"
)

// nodeFilter holds the flags that select nodes. A node must match all that are given.
type nodeFilter struct {
	flags          *pflag.FlagSet
	states, labels []string
	name           string
	shortLived     bool
}

func (f *nodeFilter) register(flags *pflag.FlagSet) {
	f.flags = flags
	flags.StringSliceVar(&f.states, "state", nil, "only nodes in this `STATE`: alive, suspect, unreachable, down or left; separate several with commas")
	flags.StringArrayVar(&f.labels, "label", nil, "only nodes with the label `KEY=VALUE`; may be repeated")
	flags.StringVar(&f.name, "name", "", "only nodes whose name matches this `PATTERN`, such as gw-*")
	flags.BoolVar(&f.shortLived, "short-lived", false, "only short-lived nodes, or with =false only the others")
}

func (f *nodeFilter) check() error {
	for _, s := range f.states {
		if !slices.Contains([]api.NodeState{api.Alive, api.Suspect, api.Unreachable, api.Down, api.Left}, api.NodeState(s)) {
			return fmt.Errorf("--state %q: want alive, suspect, unreachable, down or left", s)
		}
	}
	for _, l := range f.labels {
		if !strings.Contains(l, "=") {
			return fmt.Errorf("--label %q: want KEY=VALUE", l)
		}
	}
	if _, err := path.Match(f.name, ""); err != nil {
		return fmt.Errorf("--name %q: %w", f.name, err)
	}
	return nil
}

func (f *nodeFilter) matches(n api.Node) bool {
	for _, l := range f.labels {
		key, want, _ := strings.Cut(l, "=")
		if value, ok := n.Labels[key]; !ok || value != want {
			return false
		}
	}
	named, _ := path.Match(f.name, n.Name) // check has seen the pattern
	return (f.name == "" || named) &&
		(len(f.states) == 0 || slices.Contains(f.states, string(n.State))) &&
		(!f.flags.Changed("short-lived") || f.shortLived == n.ShortLived)
}
