package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

func newQuery(conn *connection) *cobra.Command {
	var at string
	var within rangeFlags
	var length, step time.Duration
	cmd := &cobra.Command{
		Use:   "query PROMQL",
		Short: "Run a PromQL query",
		Long: `Query calls the manager's Prometheus HTTP API. It runs an instant query, now or at --at. With --range or
--since it runs a range query, and shows the first, lowest, highest and last value of each series.`,
		Example: `  binnacle query \
    'histogram_quantile(0.99, sum(rate(group:http_server_request_duration_seconds[5m])))'
  binnacle query --range 6h 'sum by (kind) (increase(binnacle_events_total[5m]))'`,
		Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			when, err := timerange.Time(at, time.Now())
			if err != nil {
				return usageError{fmt.Errorf("--at %w", err)}
			}
			if within.given() {
				if within.since == "" || at != "" || length != 0 {
					return usageError{errors.New("use either --since with an optional --until, or --at and --range")}
				}
				var from time.Time
				if from, when, err = within.times(); err != nil {
					return err
				}
				length = cmp.Or(when, time.Now()).Sub(from).Round(time.Second)
			}
			if length > 0 && step == 0 {
				step = max(length/240, time.Second).Round(time.Second)
			}
			if length < 0 || step < 0 || step > 0 && length == 0 {
				return usageError{fmt.Errorf("--range %v --step %v: durations must be positive, and --step requires --range", length, step)}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				rs, warnings, err := c.QueryWithWarnings(ctx, args[0], when, length, step)
				if err != nil {
					return err
				}
				for _, w := range warnings {
					printf(cmd.ErrOrStderr(), "warning: %s\n", w)
				}
				return conn.print(cmd.OutOrStdout(), rs, func(w io.Writer) { printSeries(w, rs, length > 0) })
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&at, "at", "", "evaluate the query at this `TIME`, in the same format as --since")
	within.register(f, "")
	f.DurationVar(&length, "range", 0, "run a range query over this `DURATION`, ending at --at")
	f.DurationVar(&step, "step", 0, "`DURATION` between the points in the range (default a 240th of it)")
	return conn.watchable(cmd)
}

func printSeries(w io.Writer, rs []api.QueryResult, past bool) {
	if len(rs) == 0 {
		fmt.Fprintln(w, "no data: no series matches now; `binnacle query 'count by (__name__) ({__name__=~\".+\"})'` lists the available metrics")
		return
	}
	if past {
		fmt.Fprintln(w, "SERIES\tFIRST\tLOWEST\tHIGHEST\tLAST\tVALUES")
	} else {
		fmt.Fprintln(w, "SERIES\tVALUE")
	}
	for _, r := range rs {
		if !past {
			printf(w, "%s\t%s\n", seriesName(r.Metric), value(r))
			continue
		}
		var nums []float64
		for _, pair := range r.Values {
			if p, ok := pair.([]any); ok && len(p) == 2 {
				if n, err := strconv.ParseFloat(fmt.Sprint(p[1]), 64); err == nil {
					nums = append(nums, n)
				}
			}
		}
		if len(nums) == 0 {
			printf(w, "%s\t%s\t\t\t\t0 (histograms: wrap it in histogram_quantile, histogram_count …)\n", seriesName(r.Metric), dash)
			continue
		}
		printf(w, "%s\t%s\t%s\t%s\t%s\t%d\n", seriesName(r.Metric),
			words.Number(nums[0], 5), words.Number(slices.Min(nums), 5), words.Number(slices.Max(nums), 5), words.Number(nums[len(nums)-1], 5), len(nums))
	}
}

// value is one value for people: a number, or count and sum of a histogram.
func value(r api.QueryResult) string {
	if len(r.Value) == 2 {
		text := fmt.Sprint(r.Value[1])
		if n, err := strconv.ParseFloat(text, 64); err == nil {
			return words.Number(n, 6)
		}
		return text
	}
	if len(r.Histogram) == 2 {
		if h, ok := r.Histogram[1].(map[string]any); ok {
			return fmt.Sprintf("histogram of %v values, sum %v", h["count"], h["sum"])
		}
	}
	return dash
}

// seriesName writes labels as PromQL has them.
func seriesName(labels map[string]string) string {
	var parts []string
	for _, k := range slices.Sorted(maps.Keys(labels)) {
		if k != "__name__" {
			parts = append(parts, fmt.Sprintf("%s=%q", k, labels[k]))
		}
	}
	if len(parts) == 0 && labels["__name__"] != "" {
		return labels["__name__"]
	}
	return labels["__name__"] + "{" + strings.Join(parts, ",") + "}"
}
