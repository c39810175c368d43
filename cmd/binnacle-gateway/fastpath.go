package main

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/gateway"
)

// listPaths prints which endpoints take the fast path, and why the others do not.
func listPaths(out io.Writer, file string) error {
	choices, err := gateway.PathChoices(file)
	if err != nil {
		return err
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, c := range choices {
		path := "fast path"
		if len(c.PreventedBy) > 0 {
			path = "plain path because of " + strings.Join(c.PreventedBy, ", ")
		}
		fmt.Fprintf(w, "%s %s\t%s\n", c.Method, binnacle.Line(c.Endpoint), binnacle.Line(path))
	}
	return w.Flush()
}
