package main

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/cmd/internal/trying"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// tryTimeout is longer than the manager validates a candidate and waits for a node.
const tryTimeout = 90 * time.Second

func newTry(conn *connection) *cobra.Command {
	var group, file, node string
	cmd := &cobra.Command{
		Use:   "try METHOD PATH",
		Short: "Send one request to the running revision or to a candidate, and explain what happens",
		Args:  maxArgs(2),
		Long:  "Try sends one request to a separate process on a node, with that node's network, secrets and keys. Nothing of it is stored.\n" + trying.Help,
		Example: `  binnacle try GET '/users/42?full=1' -H 'Authorization: Bearer ${env:TEST_TOKEN}'
  binnacle try --file krakend.json POST /orders -d '{"sku": 7}' --save`,
	}
	flags := trying.AddFlags(cmd)
	cmd.Flags().StringVar(&group, "group", string(binnacle.DefaultGroup), "the `GROUP` of the node")
	cmd.Flags().StringVar(&node, "node", "", "the name or id of the `NODE`; the default is one that runs the group's revision")
	cmd.Flags().StringVarP(&file, "file", "f", "", "try this `FILE` (\"-\" for standard input) instead of what the node runs")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		request, err := flags.Request(args, cmd.InOrStdin())
		if err == nil && flags.Save && (file == "" || file == "-") {
			err = errors.New("--save needs --file with the file that gets the example; `binnacle config pull` prints the current one")
		}
		if err != nil {
			return usageError{err}
		}
		t := api.NewTry{TryRequest: request, Node: node}
		if file != "" {
			config, sources, err := readConfig(cmd.InOrStdin(), file)
			if err != nil {
				return err
			}
			text, _ := krakendfile.Written(config)
			t.Config, t.Sources = string(text), sources
			if t.Config == "" {
				return usageError{errors.New("--file: the file is empty")}
			}
		}
		result, err := sendTry(cmd.Context(), conn, binnacle.Group(group), t)
		if err != nil {
			return err
		}
		if done, err := conn.encode(cmd.OutOrStdout(), result); err != nil {
			return err
		} else if !done {
			printf(cmd.OutOrStdout(), "%-9s %s, with %s\n", "Node", result.Node, triedConfig(file, result.Revision))
			trying.Print(cmd.OutOrStdout(), result)
		}
		if flags.Save {
			return flags.SaveExample(cmd.ErrOrStderr(), file, result)
		}
		return nil
	}
	return cmd
}

func sendTry(ctx context.Context, conn *connection, g binnacle.Group, t api.NewTry) (api.TryResult, error) {
	client, err := conn.client()
	if err != nil {
		return api.TryResult{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	return client.Try(ctx, g, t)
}

func triedConfig(file string, running binnacle.Revision) string {
	switch {
	case file != "":
		return "the candidate " + file
	case running == 0:
		return "its own file"
	}
	return "revision " + running.String()
}
