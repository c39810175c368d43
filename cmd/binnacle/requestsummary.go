package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

func (conn *connection) showRequestSummary(ctx context.Context, cmd *cobra.Command, c *api.Client, q api.RequestQuery) error {
	s, err := c.RequestSummary(ctx, q)
	if err != nil {
		return err
	}
	printNotices(cmd.ErrOrStderr(), s.Notices)
	err = conn.print(cmd.OutOrStdout(), s, func(w io.Writer) { printRequestSummary(w, s) })
	printWarnings(cmd.ErrOrStderr(), s.Warnings)
	printDifference(cmd.ErrOrStderr(), s)
	return err
}

// printDifference says why the traces have other requests than the counts, if that is known.
func printDifference(stderr io.Writer, s api.RequestSummary) {
	if s.Counted != nil && s.Difference != "" {
		printf(stderr, "%s\n", s.Difference)
	}
}

// printRequestSummary writes who has made some traced requests, and how long they took.
func printRequestSummary(w io.Writer, s api.RequestSummary) {
	traced := words.Plural(s.Requests, "traced request")
	if s.IsPartial {
		traced = "The newest " + traced
	}
	printf(w, "%s from %s to %s\n", traced, clock(s.Since), clock(s.Until))
	if l := s.Latency; l != nil {
		printf(w, "They took p50 %s, p95 %s, p99 %s, and at most %s.\n", duration(l.P50), duration(l.P95), duration(l.P99), duration(s.Slowest))
	}
	printCallers(w, "CLIENT", " (connection)", s.Clients, s.ClientCount, s.Requests)
	printCallers(w, "CONSUMER", " (reported)", s.Consumers, s.ConsumerCount, s.Requests)
}

// printCallers writes the busiest of count callers. mark follows the names that are not verified.
func printCallers(w io.Writer, title, mark string, busiest []api.TracedCaller, count, requests int) {
	if count == 0 {
		return
	}
	fmt.Fprintf(w, "\n%s\tREQUESTS\tSHARE\tREJECTED\tFAILED\tLAST\n", title)
	for _, c := range busiest {
		name := c.Name
		if c.IsUnverified {
			name += mark
		}
		printf(w, "%s\t%d\t%s\t%d\t%d\t%s\n", name, c.Requests, shareOf(uint64(c.Requests), uint64(requests)), c.Rejected, c.Failed, clock(c.Last))
	}
	if more := count - len(busiest); more > 0 {
		printf(w, "and %d more\n", more)
	}
}

func printWarnings(stderr io.Writer, warnings []string) {
	for _, text := range warnings {
		printf(stderr, "%s\n", text)
	}
}
