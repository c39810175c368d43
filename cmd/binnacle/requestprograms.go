package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
)

func (conn *connection) showPrograms(ctx context.Context, cmd *cobra.Command, c *api.Client, q api.RequestQuery, by api.ProgramsBy) error {
	list, err := c.RequestPrograms(ctx, q, by)
	if err != nil {
		return err
	}
	printNotices(cmd.ErrOrStderr(), list.Notices)
	err = conn.print(cmd.OutOrStdout(), list, func(w io.Writer) { printPrograms(w, list) })
	printWarnings(cmd.ErrOrStderr(), list.Warnings)
	return err
}

// printPrograms writes how the traced requests of each client program have fared.
func printPrograms(w io.Writer, list api.ProgramList) {
	share := func(part *float64) string {
		if part == nil {
			return "withheld"
		}
		const parts = 1_000_000
		return list.Certainty.Qualify(shareOf(uint64(*part*parts), parts))
	}
	printf(w, "Client programs from %s to %s\n%s\n", clock(list.Since), clock(list.Until), list.Coverage)
	if list.Count == 0 {
		return
	}
	fmt.Fprintln(w, "\nPROGRAM\tSHARE\tNOT SERVED\tTRACED\tTRACED NOT SERVED\tTRACED SLOW\tLAST HARMED\tSERVED SINCE")
	for _, p := range list.Items {
		harmed := dash
		if !p.LastHarmed.IsZero() {
			harmed = clock(p.LastHarmed)
		}
		printf(w, "%s\t%s\t%s\t%d\t%d\t%d\t%s\t%d\n", p.Name, share(p.Share), share(p.NotServedShare), p.Traced, p.NotServed, p.Slow, harmed, p.ServedSince)
	}
	if more := list.Count - len(list.Items); more > 0 {
		printf(w, "and %d more\n", more)
	}
}
