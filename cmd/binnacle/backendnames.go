package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

func newBackendNames(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use: "names", Short: "List the names of backends, and where each comes from", Args: noArgs,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			names, err := c.BackendNames(ctx)
			if err != nil {
				return err
			}
			return conn.print(cmd.OutOrStdout(), names, func(w io.Writer) { printBackendNames(w, names) })
		}),
	}
}

func printBackendNames(w io.Writer, names []api.BackendName) {
	if len(names) == 0 {
		fmt.Fprintln(w, "No backend has a name. Let it send traces, or run `binnacle backends name NAME HOST...`.")
		return
	}
	fmt.Fprintln(w, "NAME\tHOST\tFROM\tNOTE")
	for _, n := range names {
		for _, h := range n.Hosts {
			printf(w, "%s\t%s\t%s\t%s\n", n.Name, h.Host, h.Source, cmp.Or(noteOnHost(h), dash))
		}
	}
	for _, n := range names {
		for _, text := range n.Warnings {
			printf(w, "warning: %s: %s\n", n.Name, text)
		}
	}
}

func noteOnHost(h api.NamedHost) string {
	var notes []string
	if h.OnlyIn != "" {
		notes = append(notes, "only in "+h.OnlyIn)
	}
	if h.TracedName != "" {
		notes = append(notes, "traces call it "+h.TracedName)
	}
	if h.Shared {
		notes = append(notes, "counted with the other ports of "+string(h.CountedAs))
	}
	return strings.Join(notes, "; ")
}

func newBackendsName(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use: "name NAME HOST...", Short: "Give a name to the hosts of a backend", Args: cobra.ArbitraryArgs,
		Long: `Name makes some hosts one backend in tables, filters, silences and incidents. They replace those that were
given this name before, and the name wins over one from traces. A host without a port stands for all its ports.`,
		Example: "  binnacle backends name payments 10.0.3.7:8080 10.0.3.8:8080",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) < 2 {
				return usageError{errors.New("want a name and its hosts, such as: binnacle backends name payments 10.0.3.7:8080")}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				saved, err := c.SetBackendName(ctx, args[0], api.BackendNameRequest{Hosts: args[1:]})
				if err != nil {
					return err
				}
				var hosts []string
				for _, h := range saved.Hosts {
					hosts = append(hosts, string(h.Host)+onlyIf(h.Source == api.NamedByTraces, " (from traces)"))
				}
				printWarnings(cmd.ErrOrStderr(), saved.Warnings)
				moved := onlyIf(saved.Moved != nil, " Moved to this name: "+words.And(saved.Moved)+".")
				return conn.done(cmd, saved, "The backend %s is at %s.%s\n", saved.Name, words.And(hosts), moved)
			})
		},
	}
}

func newBackendsUnname(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use: "unname NAME", Short: "Remove a name that was given to a backend", Args: exactArgs(1),
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			if err := c.DeleteBackendName(ctx, args[0]); err != nil {
				return err
			}
			return conn.done(cmd, map[string]string{"deleted": args[0]}, "Removed the name %s. Its hosts have their names from traces, if any.\n", args[0])
		}),
	}
}

// backendOrName returns the one backend that a text means. Otherwise it returns the text for the manager to read: a
// name, a port that is not counted by itself, or a backend of the past.
func backendOrName(ctx context.Context, c *api.Client, text string) (_ binnacle.BackendID, isCounted bool, _ error) {
	id, unclear := backendID(ctx, c, text)
	if _, isAmbiguous := errors.AsType[usageError](unclear); unclear != nil && !isAmbiguous {
		return "", false, unclear
	}
	names, err := c.BackendNames(ctx)
	if err != nil {
		return "", false, err
	}
	var hosts []api.NamedHost
	if i := slices.IndexFunc(names, func(n api.BackendName) bool { return n.Name == text }); i >= 0 {
		hosts = names[i].Hosts
	}
	isAmong := slices.ContainsFunc(hosts, func(h api.NamedHost) bool { return h.Host == id || h.CountedAs == id || string(h.Host) == text })
	switch {
	case unclear != nil && len(hosts) == 0:
		return "", false, unclear
	case id == "", len(hosts) > 1 && isAmong:
		return binnacle.BackendID(text), false, nil
	}
	return id, true, nil
}

// showHosts prints the calls that a query selects by their hosts, and why they fail.
func (conn *connection) showHosts(ctx context.Context, cmd *cobra.Command, c *api.Client, q api.TrafficQuery, within rangeFlags) error {
	q.By = api.ByBackend
	byHost, err := readTraffic(ctx, cmd, c, q, within)
	if err != nil {
		return err
	}
	isUnknown := func(n api.QueryNotice) bool { return n.Kind == api.NoticeUnknownValue && n.Value == string(q.Backend) }
	if slices.ContainsFunc(byHost.Notices, isUnknown) {
		return usageError{fmt.Errorf("no node has called a backend %q: `binnacle backends` lists them", q.Backend)}
	}
	q.By, q.Since, q.Until = api.ByCluster, byHost.Since, byHost.Until
	sum, err := c.Traffic(ctx, q)
	if err != nil {
		return err
	}
	shown := struct {
		Name    binnacle.BackendID `json:"name"`
		Hosts   []api.TrafficRow   `json:"hosts"`
		Traffic api.TrafficList    `json:"traffic"`
	}{q.Backend, byHost.Rows, sum}
	return conn.print(cmd.OutOrStdout(), shown, func(w io.Writer) {
		names := namesOfNodes(ctx, c)
		printf(w, "backend\t%s\n\n", q.Backend)
		printTraffic(w, byHost, names)
		printReasons(w, &sum, names)
	})
}

// underNames returns the rows of a list. The hosts of a service that has several follow their sum, indented.
func underNames(all []api.Backend) (rows []api.Backend) {
	byName := map[string][]api.Backend{}
	for _, b := range all {
		byName[b.Service] = append(byName[b.Service], b)
	}
	for _, b := range all {
		hosts := byName[b.Service]
		switch {
		case b.Service == "" || len(hosts) == 1:
			rows = append(rows, b)
		case b.ID == hosts[0].ID:
			rows = append(rows, sumOfHosts(hosts))
			for _, h := range hosts {
				h.ID = "  " + h.ID
				rows = append(rows, h)
			}
		}
	}
	return rows
}

// sumOfHosts has no latency, because quantiles do not add up.
func sumOfHosts(hosts []api.Backend) api.Backend {
	name := hosts[0].Service
	sum := api.Backend{ID: binnacle.BackendID(name), Service: name}
	callers := map[binnacle.NodeID]bool{}
	for _, h := range hosts {
		for _, row := range h.Nodes {
			if row.Activity != nil && row.Activity.Requests > 0 {
				callers[row.Node] = true
			}
		}
		if h.Activity == nil {
			continue
		}
		sum.Activity = cmp.Or(sum.Activity, new(api.Activity))
		sum.Activity.Requests += h.Activity.Requests
		sum.Activity.RequestsPerSecond += h.Activity.RequestsPerSecond
		sum.Activity.Errors += h.Activity.Errors
		sum.Activity.RequestsTotal += h.Activity.RequestsTotal
	}
	if a := sum.Activity; a != nil && a.Requests > 0 {
		a.ErrorRatio = new(float64(a.Errors) / float64(a.Requests))
	}
	sum.Callers = len(callers)
	return sum
}
