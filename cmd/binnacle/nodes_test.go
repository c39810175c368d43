package main

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

var someNodes = []api.Node{
	{ID: "n-1", Name: "gw-1", Group: "edge", Managed: true, State: api.Alive, Labels: map[string]string{"zone": "a"}},
	{ID: "n-2", Name: "gw-2", Group: "edge", Managed: true, State: api.Down},
	{ID: "n-3", Name: "pod-3", Group: "api", Managed: true, State: api.Down, ShortLived: true},
	{ID: "x", Name: "unmanaged", State: api.Down},
}

func TestNodeFilter(t *testing.T) {
	for args, want := range map[string]string{
		"":                    "gw-1 gw-2 pod-3 unmanaged",
		"--state down,left":   "gw-2 pod-3 unmanaged",
		"--name gw-*":         "gw-1 gw-2",
		"--label zone=a":      "gw-1",
		"--label zone=":       "",
		"--short-lived":       "pod-3",
		"--short-lived=false": "gw-1 gw-2 unmanaged",
		"--state dead":        "error",
		"--label zone":        "error",
		"--name [":            "error",
	} {
		var f nodeFilter
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		f.register(flags)
		if err := flags.Parse(strings.Fields(args)); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, n := range someNodes {
			if f.matches(n) {
				got = append(got, n.Name)
			}
		}
		if f.check() != nil {
			got = []string{"error"}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q: got %v; want %s", args, got, want)
		}
	}
}

func TestChooseToForget(t *testing.T) {
	for _, tt := range []struct {
		names string
		group binnacle.Group
		want  string
	}{
		{"", "", "gw-2 pod-3"},
		{"", "api", "pod-3"},
		{"gw-1 n-1 n-3", "", "gw-1 pod-3"},
		{"gw-1 typo", "", ""},
	} {
		chosen, err := chooseToForget(someNodes, strings.Fields(tt.names), tt.group)
		var got []string
		for _, n := range chosen {
			got = append(got, n.Name)
		}
		if strings.Join(got, " ") != tt.want || (err != nil) != (tt.want == "") {
			t.Errorf("%+v: got %v, %v", tt, got, err)
		}
	}
}
