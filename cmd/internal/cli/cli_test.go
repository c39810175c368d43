package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func withUnits() *pflag.FlagSet {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.Duration("retention", 0, "")
	flags.Int64("max-bytes", 0, "")
	flags.String("log-level", "info", "")
	AcceptUnits(flags)
	return flags
}

func TestUnits(t *testing.T) {
	for name, cases := range map[string]map[string]string{
		"retention": {
			"15d": "360h0m0s", "1d12h": "36h0m0s", "1.5d": "36h0m0s", "2w": "336h0m0s", "1y": "8760h0m0s", "90s": "1m30s", "0": "0s", "-1d": "-24h0m0s",
			"": "", "15": "", "d": "", "1.2.3d": "", "15days": "", "300y": "",
		},
		"max-bytes": {
			"10GB": "10000000000", "10GiB": "10737418240", "10Gi": "10737418240", "1.5 mb": "1500000", "512": "512", "512B": "512", "1e+10": "10000000000", "0GB": "0",
			"": "", "GB": "", "10XB": "", "-1GB": "", "0.1B": "", "99999999TB": "",
		},
		"log-level": {"INFO": "info", "Warning": "warn"},
	} {
		for text, want := range cases {
			flags, got := withUnits(), ""
			if flags.Set(name, text) == nil {
				got = flags.Lookup(name).Value.String()
			}
			if got != want {
				t.Errorf("--%s %q: got %q; want %q", name, text, got, want)
			}
		}
	}
	if help := withUnits().FlagUsages(); strings.Contains(help, "default 0") {
		t.Errorf("the help shows a default of zero:\n%s", help)
	}
}

// What a flag prints must set it to the same value.
func FuzzUnits(f *testing.F) {
	f.Add("1d12h")
	f.Add("10GiB")
	f.Fuzz(func(t *testing.T, text string) {
		withUnits().VisitAll(func(f *pflag.Flag) {
			if f.Name == "log-level" || f.Value.Set(text) != nil {
				return
			}
			if first := f.Value.String(); f.Value.Set(first) != nil || f.Value.String() != first {
				t.Errorf("--%s %q gives %s, and that gives %s", f.Name, text, first, f.Value)
			}
		})
	})
}

func TestMistypedCommands(t *testing.T) {
	f := func(line, want string) {
		t.Helper()
		runs := func(*cobra.Command, []string) {}
		root, config, nodes := &cobra.Command{Use: "b"}, &cobra.Command{Use: "config"}, &cobra.Command{Use: "nodes", Args: cobra.NoArgs, Run: runs}
		push, traffic := &cobra.Command{Use: "push", Run: runs}, &cobra.Command{Use: "traffic", Args: cobra.MaximumNArgs(1), Run: runs}
		push.Flags().Bool("dry-run", false, "")
		config.AddCommand(push)
		nodes.AddCommand(&cobra.Command{Use: "show", Run: runs})
		traffic.AddCommand(&cobra.Command{Use: "reasons", Run: runs})
		root.AddCommand(config, nodes, traffic)
		root.SetOut(io.Discard)
		root.SetErr(io.Discard)
		root.SetArgs(strings.Fields(line))
		Apply(root)
		if err := root.Execute(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v; want %q", line, err, want)
		}
	}
	f("config", "")
	f("config push file --dry-run", "")
	f("traffic node", "")
	f("config psuh", "this?\n\tpush")
	f("config psuh file --dry-run", "this?\n\tpush")
	f("config push file --wet-run", "unknown flag")
	f("config nonsense", "Run 'b config --help'")
	f("nodes shwo gw-1", "this?\n\tshow")
	f("completion bsh", "bash")
	f("confg push", "this?\n\tconfig")
	f("help", "")
	f("help config push", "")
	f("help confg", "this?\n\tconfig")
	f("help config psuh", "this?\n\tpush")
}
