package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/cmd/internal/cli"
	"github.com/binnacle-project/binnacle/gateway"
)

// profileTimeout is how long a process may take beyond the time that it measures.
const profileTimeout = 30 * time.Second

func newProfile() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "profile NAME FILE",
		Short: "Save a Go runtime profile of the node on this machine",
		Long: `Profile saves a profile of the node's worker, or of its agent, for "go tool pprof". NAME is cpu, heap,
allocs, goroutine or trace. FILE may be - for standard output. Run it as the node's user or as root.

Exit codes: 0 the profile was saved; 1 the process did not deliver it; 2 flags or arguments are wrong.`,
		Example: `  binnacle-gateway profile cpu cpu.pprof -c /etc/krakend/krakend.json
  binnacle-gateway profile goroutine - --text --process agent --state-dir /var/lib/binnacle-gateway`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 2 {
				return usageError{errors.New("want the name of a profile and a file, such as: profile heap heap.pprof")}
			}
			return nil
		},
	}
	file, f := config(cmd), cmd.Flags()
	dir := f.String("state-dir", "", "the node's state `DIR`, instead of the one that the configuration file names")
	process := f.String("process", "worker", "the `PROCESS` to profile: worker or agent")
	duration := f.Duration("duration", 10*time.Second, "duration of a cpu or trace profile, in whole seconds")
	text := f.Bool("text", false, "write heap, allocs or goroutine as text")
	output := cli.AddOutput(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		name, path := args[0], args[1]
		switch {
		case *process != "worker" && *process != "agent":
			return usageError{fmt.Errorf("--process %q: want worker or agent", *process)}
		case *duration < time.Second:
			return usageError{fmt.Errorf("--duration %v: want at least 1s", *duration)}
		}
		target := url.PathEscape(name)
		if name == "cpu" {
			target = "profile"
		}
		target += fmt.Sprintf("?seconds=%d&gc=%d&debug=%d", *duration/time.Second, oneIf(name == "heap"), oneIf(*text))
		ctx, cancel := context.WithTimeout(cmd.Context(), *duration+profileTimeout)
		defer cancel()
		if path == "-" {
			return gateway.Profile(ctx, *file, *dir, *process, target, cmd.OutOrStdout())
		}
		var profile bytes.Buffer // so that a failure leaves an earlier file alone
		if err := gateway.Profile(ctx, *file, *dir, *process, target, &profile); err != nil {
			return err
		}
		if err := os.WriteFile(path, profile.Bytes(), 0o600); err != nil {
			return err
		}
		return output.Print(cmd, map[string]any{"file": path, "process": *process, "profile": name, "bytes": profile.Len()},
			"%s: %s profile of the %s, %d bytes\n", path, name, *process, profile.Len())
	}
	return cmd
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}
