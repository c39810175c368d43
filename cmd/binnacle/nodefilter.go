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
	flags.StringSliceVar(&f.states, "state", nil, "only nodes in this `STATE`: alive, suspect, unreachable, down, left, or a phase such as unavailable or draining; separate several with commas")
	flags.StringArrayVar(&f.labels, "label", nil, "only nodes with the label `KEY=VALUE`; may be repeated")
	flags.StringVar(&f.name, "name", "", "only nodes whose name matches this `PATTERN`, such as gw-*")
	flags.BoolVar(&f.shortLived, "short-lived", false, "only short-lived nodes, or with =false only the others")
}

var (
	nodeStates = []api.NodeState{api.Alive, api.Suspect, api.Unreachable, api.Down, api.Left}
	nodePhases = []api.NodePhase{api.NodePhaseUnavailable, api.NodePhaseNotReady, api.NodePhaseDrainPending, api.NodePhaseDraining, api.NodePhaseResuming, api.NodePhaseUnknown}
)

func (f *nodeFilter) check() error {
	for _, s := range f.states {
		if !slices.Contains(nodeStates, api.NodeState(s)) && !slices.Contains(nodePhases, api.NodePhase(s)) {
			return fmt.Errorf("--state %q: want alive, suspect, unreachable, down or left, or one of the phases %v", s, nodePhases)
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
		(len(f.states) == 0 || slices.Contains(f.states, string(n.State)) || slices.Contains(f.states, string(n.Phase))) &&
		(!f.flags.Changed("short-lived") || f.shortLived == n.ShortLived)
}
