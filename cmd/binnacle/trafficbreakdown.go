package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/results"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// A measure is a column of figures.
type measure struct {
	name string
	of   func(api.TrafficRow) float64
	// isLatency marks seconds, which are NaN if unknown. The others are counts.
	isLatency bool
	// quantileText prints such a measure of a row.
	quantileText func(*api.Latency) string
}

var measures = []measure{
	{name: "requests", of: func(r api.TrafficRow) float64 { return float64(r.Requests) }},
	{name: "served", of: served},
	{name: "client_errors", of: countOf(reason.ClientError)},
	{name: "rejected", of: countOf(reason.Rejected)},
	{name: "failed", of: countOf(reason.Failed)},
	{name: "p50", of: latencyOf(func(l api.Latency) float64 { return l.P50 }), isLatency: true, quantileText: p50Text},
	{name: "p99", of: latencyOf(func(l api.Latency) float64 { return l.P99 }), isLatency: true, quantileText: p99Text},
}

func served(r api.TrafficRow) float64 { return float64(r.Requests - min(r.Failures, r.Requests)) }

func countOf(result reason.Kind) func(api.TrafficRow) float64 {
	return func(r api.TrafficRow) float64 { return float64(results.Count(r.Reasons, result)) }
}

func latencyOf(pick func(api.Latency) float64) func(api.TrafficRow) float64 {
	return func(r api.TrafficRow) float64 {
		if r.Latency == nil {
			return math.NaN()
		}
		return pick(*r.Latency)
	}
}

func (m measure) text(v float64) string {
	switch {
	case math.IsNaN(v):
		return dash
	case m.isLatency:
		return duration(v)
	}
	return fmt.Sprintf("%.0f", v)
}

// breakdownOptions are the values of --sort and --compare.
type breakdownOptions struct {
	order   measure
	compare bool
	back    time.Duration // how much earlier the other range is; 0 means its own length
}

func parseBreakdown(order, compare string) (o breakdownOptions, err error) {
	i := slices.IndexFunc(measures, func(m measure) bool { return strings.EqualFold(m.name, order) })
	if i < 0 {
		return o, usageError{fmt.Errorf("--sort %q: want requests, served, client_errors, rejected, failed, p50 or p99", order)}
	}
	o = breakdownOptions{order: measures[i], compare: compare != ""}
	switch compare {
	case "", "before", "previous":
	case "yesterday":
		o.back = 24 * time.Hour
	case "last-week":
		o.back = 7 * 24 * time.Hour
	default:
		if o.back, err = timerange.ParseDuration(compare); err != nil || o.back <= 0 {
			return o, usageError{fmt.Errorf("--compare %q: want before, yesterday, last-week or a duration such as 4w", compare)}
		}
	}
	return o, nil
}

// A breakdown divides traffic by what the clients got.
type breakdown struct {
	api.TrafficList
	// Before is the range that it is compared with, if any.
	Before *api.TrafficList `json:"before,omitempty"`

	ofCalls bool // whether its rows count calls to backends
	zone    *time.Location
}

func (conn *connection) showBreakdown(ctx context.Context, cmd *cobra.Command, c *api.Client, q api.TrafficQuery, within rangeFlags, o breakdownOptions) error {
	list, err := readTraffic(ctx, cmd, c, q, within)
	if err == nil {
		err = checkReasons(ctx, c, q, list)
	}
	if err != nil {
		return err
	}
	b := breakdown{TrafficList: list, ofCalls: filterOf(q).Backend.Narrows(), zone: within.location()}
	if o.compare {
		before, err := readBefore(ctx, c, q, list, o.back)
		if err != nil {
			return err
		}
		b.Before = &before
	}
	for _, note := range b.notes() {
		printf(cmd.ErrOrStderr(), "note: %s\n", note)
	}
	return conn.print(cmd.OutOrStdout(), b, func(w io.Writer) { b.print(w, o.order, namesOfNodes(ctx, c)) })
}

// readBefore asks for q in the range of list, moved into the past by back or by its own length.
func readBefore(ctx context.Context, c *api.Client, q api.TrafficQuery, list api.TrafficList, back time.Duration) (before api.TrafficList, err error) {
	length := list.Until.Sub(list.Since).Round(time.Second)
	q.Since = list.Since.Add(-cmp.Or(back, length))
	// With consumers, both ends move back to a stored step. A range within one step is then empty,
	// so ask for that whole step.
	for _, step := range []time.Duration{10 * time.Second, 5 * time.Minute, time.Hour, 24 * time.Hour} {
		q.Until = q.Since.Add(max(length, step))
		if before, err = c.Traffic(ctx, q); err != nil || before.Until.After(before.Since) {
			break
		}
	}
	return before, err
}

// checkReasons refuses a mistyped reason if the list is empty, which would look like good news.
func checkReasons(ctx context.Context, c *api.Client, q api.TrafficQuery, list api.TrafficList) error {
	named := filterOf(q).Reason.Only
	if named == nil || len(list.Rows) > 0 {
		return nil
	}
	known, err := c.Reasons(ctx)
	for _, name := range named {
		if err == nil && !slices.ContainsFunc(known, func(r api.Reason) bool { return r.Reason == string(name) }) {
			return usageError{fmt.Errorf("unknown reason %q: `binnacle traffic reasons` lists them", name)}
		}
	}
	return err
}

// notes returns what limits the comparison, as sentences.
func (b breakdown) notes() []string {
	var notes []string
	if b.Before != nil {
		switch {
		case len(b.Before.Rows) == 0:
			notes = append(notes, "No requests are stored of the earlier range.")
		case b.Before.Partial:
			notes = append(notes, "The earlier range is only partly stored, so the table gives its counts in place of a change.")
		case b.Partial:
			notes = append(notes, "This range is only partly stored, so the table gives the earlier counts in place of a change.")
		case b.scale() != 1:
			notes = append(notes, "The stored steps give the earlier range another length, so the table scales its counts.")
		}
		if !b.Before.IncompleteSince.IsZero() {
			notes = append(notes, "The counts of the earlier range are incomplete.")
		}
		for _, u := range b.Before.Unsplit {
			if !slices.Contains(b.Unsplit, u) {
				notes = append(notes, u.Text)
			}
		}
	}
	return notes
}

// scale is the length of the range, divided by that of the earlier one.
func (b breakdown) scale() float64 {
	if b.Before == nil || !b.Before.Until.After(b.Before.Since) {
		return 1
	}
	return b.Until.Sub(b.Since).Seconds() / b.Before.Until.Sub(b.Before.Since).Seconds()
}

// rowPair is the traffic of one key in both ranges. Either row may be empty.
type rowPair struct {
	key         trafficKey
	now, before api.TrafficRow
}

// pairs joins the rows of both ranges.
func (b breakdown) pairs() []*rowPair {
	var list []*rowPair
	byKey := map[trafficKey]*rowPair{}
	pairOf := func(r api.TrafficRow) *rowPair {
		key := keyOfRow(r)
		if byKey[key] == nil {
			byKey[key] = &rowPair{key: key}
			list = append(list, byKey[key])
		}
		return byKey[key]
	}
	for _, r := range b.Rows {
		pairOf(r).now = b.withUnfinishedCalls(r)
	}
	if b.Before != nil {
		for _, r := range b.Before.Rows {
			pairOf(r).before = b.withUnfinishedCalls(r)
		}
	}
	return list
}

// withUnfinishedCalls adds to a backend's requests the calls that the API has only among its failures.
func (b breakdown) withUnfinishedCalls(r api.TrafficRow) api.TrafficRow {
	for _, c := range r.Reasons {
		if (b.ofCalls || r.Backend != "") && reason.Reason(c.Reason.Reason).Is(reason.NotTheBackend) {
			r.Requests += c.Count
		}
	}
	return r
}

// change is how much a measure has grown. It is 0 without a comparison, and NaN if that is unknown.
func (b breakdown) change(m measure, p *rowPair) float64 {
	switch {
	case b.Before == nil:
		return 0
	case m.isLatency:
		return m.of(p.now) - m.of(p.before)
	}
	return m.of(p.now) - math.Round(m.of(p.before)*b.scale())
}

// isComparable reports whether the difference of two counts is a change of the traffic, and not of what is stored.
func (b breakdown) isComparable() bool { return b.Before == nil || !b.Partial && !b.Before.Partial }

// earlierCount prints the count of the earlier range.
func (b breakdown) earlierCount(m measure, p *rowPair) string {
	certainty := p.before.Certainty
	if b.Before.Partial && len(b.Before.Rows) == 0 {
		return "unknown"
	} else if b.Before.Partial {
		certainty = cmp.Or(certainty, api.AtLeast)
	}
	return doubtMark(certainty) + m.text(m.of(p.before))
}

// figure is a cell such as "120 (+20)".
func (b breakdown) figure(m measure, p *rowPair) string {
	text := m.text(m.of(p.now))
	if m.isLatency && p.now.Latency != nil {
		now := m.quantileText(p.now.Latency)
		before := now
		if p.before.Latency != nil {
			before = m.quantileText(p.before.Latency)
		}
		// A difference from or to a range would be a guess.
		switch isRange := now != text || (p.before.Latency != nil && before != m.text(m.of(p.before))); {
		case isRange && before != now:
			return now + " (was " + before + ")"
		case isRange:
			return now
		}
	}
	if !m.isLatency {
		text = doubtMark(p.now.Certainty) + text
	}
	if !m.isLatency && !b.isComparable() {
		return text + " (was " + b.earlierCount(m, p) + ")"
	}
	switch change := b.change(m, p); {
	case change > 0:
		text += " (+" + m.text(change) + ")"
	case change < 0:
		text += " (-" + m.text(-change) + ")"
	}
	return text
}

// print writes the table. Within a step, the largest change of order comes first, and then its largest value.
func (b breakdown) print(w io.Writer, order measure, names nodeNames) {
	pairs := b.pairs()
	if len(pairs) == 0 {
		printf(w, "No requests %s.\n", rangeText(b.TrafficList, b.zone))
		return
	}
	slices.SortStableFunc(pairs, func(p, q *rowPair) int {
		return cmp.Or(p.key.step.Compare(q.key.step), cmp.Compare(math.Abs(b.change(order, q)), math.Abs(b.change(order, p))), cmp.Compare(order.of(q.now), order.of(p.now)))
	})
	printf(w, "Traffic %s", rangeText(b.TrafficList, b.zone))
	if b.Before != nil {
		printf(w, ", compared with that %s", rangeText(*b.Before, b.zone))
	}
	fmt.Fprint(w, "\n\n")
	columns := keyColumns(b.By)
	if b.Step > 0 {
		columns = slices.Insert(columns, 0, "TIME")
	}
	for _, column := range columns {
		printf(w, "%s\t", column)
	}
	for _, m := range measures {
		printf(w, "%s\t", strings.ToUpper(m.name))
	}
	last := trafficServiceColumn(columns, b.Rows)
	fmt.Fprintln(w, "REASONS"+last.heading())
	for _, p := range pairs {
		for _, column := range columns {
			printf(w, "%s\t", p.key.cell(column, names))
		}
		for _, m := range measures {
			printf(w, "%s\t", b.figure(m, p))
		}
		printf(w, "%s", topReasons(p.now.Reasons))
		last.endRow(w, p.key.service)
	}
}
