package main

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/cmd/internal/demo"
)

func newDemo(conn *connection) *cobra.Command {
	o := demo.DefaultOptions()
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Start a whole cluster on this machine: a manager, gateways, backends and traffic",
		Args:  noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.Out = cmd.OutOrStdout()
			if err := o.Validate(); err != nil {
				return usageError{err}
			}
			return demo.Run(cmd.Context(), o)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Dir, "dir", o.Dir, "`DIR` for data, tokens and logs; an existing one is reused")
	f.IntVar(&o.Nodes, "nodes", o.Nodes, "`NUMBER` of gateways")
	f.IntVar(&o.Managers, "managers", o.Managers, "`NUMBER` of managers; a group of 3 tolerates one failure")
	f.IntVar(&o.PortOffset, "port-offset", o.PortOffset, "`NUMBER` added to every port")
	f.Float64Var(&o.RequestsPerSecond, "rate", o.RequestsPerSecond, "requests per second to generate; 0 generates none (`NUMBER`)")
	f.StringVar(&o.BinDir, "bin-dir", o.BinDir, "`DIR` of binnacle-manager and binnacle-gateway (default beside this program)")
	f.StringVar(&o.Incident, "incident", o.Incident, "`NAME` of an incident to play after 90 s of normal traffic; \"demo incident --help\" lists them")
	f.BoolVar(&o.Story, "story", o.Story, "play a fault and then a harmful change, and print the chat messages; --incident takes its place")
	cmd.AddCommand(newDemoBackends(), newDemoTraffic(conn), newDemoIncident())
	return cmd
}

func newDemoIncident() *cobra.Command {
	dir := demo.DefaultOptions().Dir
	const short = "Start or end an incident in a running demo"
	cmd := &cobra.Command{
		Use:       "incident NAME",
		Short:     short,
		Long:      short + ". NAME is one of:\n\n- " + strings.ReplaceAll(strings.Join(demo.Incidents(), "\n- "), "\t", ": "),
		Args:      exactArgs(1),
		ValidArgs: demo.Incidents(),
		RunE: func(cmd *cobra.Command, args []string) error {
			return demo.Play(dir, args[0], cmd.OutOrStdout())
		},
	}
	cmd.Flags().StringVar(&dir, "dir", dir, "`DIR` of the running demo")
	return cmd
}

func newDemoBackends() *cobra.Command {
	addr := "127.0.0.1:8061"
	cmd := &cobra.Command{
		Use:   "backends",
		Short: "Serve only the four backends of the demo",
		Args:  noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return demo.Backends(cmd.Context(), addr, cmd.OutOrStdout())
		},
	}
	cmd.Flags().StringVar(&addr, "addr", addr, "`ADDR` of the first backend; the others use the following ports")
	return cmd
}

func newDemoTraffic(conn *connection) *cobra.Command {
	rate := demo.DefaultOptions().RequestsPerSecond
	cmd := &cobra.Command{
		Use:   "traffic",
		Short: "Only generate the demo's traffic, for the nodes that the manager's discovery lists",
		Args:  noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			client, err := conn.client()
			if err != nil {
				return err
			}
			demo.Traffic(cmd.Context(), client, rate)
			return nil
		},
	}
	cmd.Flags().Float64Var(&rate, "rate", rate, "requests per second (`NUMBER`)")
	return cmd
}
