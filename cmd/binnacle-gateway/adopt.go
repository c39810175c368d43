package main

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/cmd/internal/cli"
	"github.com/binnacle-project/binnacle/gateway/adopt"
)

func newAdopt() *cobra.Command {
	o := adopt.Options{Units: adopt.DefaultUnits, State: adopt.DefaultState}
	var group, name, health, advertise string
	var otlpPort int
	cmd := &cobra.Command{
		Use:   "adopt [SERVICE]",
		Short: "Turn an installed KrakenD service into a supervised node",
		Long: `Adopt turns the KrakenD systemd service on this machine (krakend by default) into a node. It adds a
drop-in that runs the same command under binnacle-gateway supervise, and restarts the service. The unit,
its user and its configuration file are not changed. The node's group must have the format opaque.

    binnacle-gateway adopt --manager 10.0.0.5 --token-file join.token --group edge
    binnacle-gateway release`,
		Args: oneService(&o),
	}
	f, output := cmd.Flags(), cli.AddOutput(cmd)
	f.StringSliceVar(&o.Managers, "manager", nil, "`HOST[:PORT]` of the manager's node API; repeat it for each manager of a group")
	f.StringVar(&o.TokenFile, "token-file", "", "`FILE` with the join token; the node gets a copy")
	f.StringVar(&group, "group", "", "`GROUP` to join (default: the token's group)")
	f.StringVar(&name, "name", "", "the node's `NAME` (default: the host name)")
	f.StringVar(&health, "health", "", "`URL` of KrakenD's health check (default: derived from the unit and its configuration file)")
	f.StringVar(&advertise, "advertise", "", "`HOST[:PORT]` at which clients reach KrakenD")
	f.IntVar(&otlpPort, "otlp-port", 0, "loopback `PORT` that receives KrakenD's telemetry (default: a free port)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if len(o.Managers) == 0 || o.TokenFile == "" {
			return usageError{fmt.Errorf("--manager HOST and --token-file FILE are required")}
		}
		var err error
		if o.Gateway, err = os.Executable(); err != nil {
			return fmt.Errorf("find this program: %w", err)
		}
		for flag, value := range map[string]string{"group": group, "name": name, "health": health, "advertise": advertise} {
			if value != "" {
				o.Flags = append(o.Flags, "--"+flag+"="+value)
			}
		}
		slices.Sort(o.Flags)
		if otlpPort != 0 {
			o.Flags = append(o.Flags, fmt.Sprintf("--otlp-port=%d", otlpPort))
		}
		if err := adopt.Adopt(cmd.Context(), o); err != nil {
			return err
		}
		return output.Print(cmd, map[string]any{"service": o.Service}, "%s is now a supervised node; run `binnacle-gateway release %s` to undo this\n", o.Service, o.Service)
	}
	return cmd
}

func newRelease() *cobra.Command {
	o := adopt.Options{Units: adopt.DefaultUnits, State: adopt.DefaultState}
	cmd := &cobra.Command{
		Use:   "release [SERVICE]",
		Short: "Restore the original KrakenD service after adopt",
		Args:  oneService(&o),
	}
	output := cli.AddOutput(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := adopt.Release(cmd.Context(), o); err != nil {
			return err
		}
		return output.Print(cmd, map[string]any{"service": o.Service}, "%s is no longer supervised\n", o.Service)
	}
	return cmd
}

// oneService takes the name of a service, krakend if there is none.
func oneService(o *adopt.Options) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		o.Service = "krakend"
		if len(args) > 1 {
			return usageError{fmt.Errorf("unexpected argument %q", args[1])}
		}
		if len(args) == 1 {
			o.Service = strings.TrimSuffix(args[0], ".service")
		}
		if strings.ContainsAny(o.Service, "/ ") || o.Service == "" {
			return usageError{fmt.Errorf("%q is not a service name", o.Service)}
		}
		return nil
	}
}
