package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"text/tabwriter"
	"time"

	"go.yaml.in/yaml/v3"
	"golang.org/x/term"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// printf is fmt.Fprintf with unprintable characters in its arguments escaped. Whatever
// an argument holds, and whoever wrote it, it is shown as text of one line: see
// binnacle.Line. A document keeps its lines.
func printf(w io.Writer, format string, args ...any) (int, error) {
	for i, a := range args {
		args[i] = text{a}
	}
	return fmt.Fprintf(w, format, args...)
}

// document is text of several lines.
type document string

// text formats a value as fmt does, and escapes unprintable characters.
type text struct{ v any }

func (t text) Format(f fmt.State, verb rune) {
	s, plain := fmt.Sprintf(fmt.FormatString(f, verb), t.v), binnacle.Line
	if _, ok := t.v.(document); ok {
		plain = binnacle.Lines
	}
	_, _ = io.WriteString(f, plain(s))
}

// show writes the bytes of a document: as they are to a file or another program,
// as text to a terminal.
func show(w io.Writer, b []byte) error {
	if isTerminal(w) {
		b = []byte(binnacle.Lines(string(b)))
	}
	_, err := w.Write(b)
	return err
}

// print writes v as JSON or YAML, or calls table for people.
func (c *connection) print(w io.Writer, v any, table func(w io.Writer)) error {
	if done, err := c.encode(w, v); done {
		return err
	}
	return c.table(w, table)
}

// encode writes v in the requested machine-readable format. It returns false if the
// output is for a person. Field names and their order are those of the API in both
// forms. With --watch each turn is one line of JSON, or one YAML document.
func (c *connection) encode(w io.Writer, v any) (bool, error) {
	var out bytes.Buffer
	done, err := c.encodeTo(&out, v)
	if !done || err != nil {
		return done, err
	}
	// Neither form writes out all that a terminal takes for an order.
	_, err = io.WriteString(w, binnacle.Lines(out.String()))
	return true, err
}

func (c *connection) encodeTo(w io.Writer, v any) (bool, error) {
	switch c.output {
	case "json":
		e := json.NewEncoder(w)
		if c.watch == 0 {
			e.SetIndent("", "  ")
		}
		return true, e.Encode(v)
	case "yaml":
		b, err := json.Marshal(v)
		if err != nil {
			return true, err
		}
		var n yaml.Node // JSON is YAML
		if err := yaml.Unmarshal(b, &n); err != nil {
			return true, err
		}
		plain(&n)
		if c.watch != 0 {
			fmt.Fprintln(w, "---")
		}
		e := yaml.NewEncoder(w)
		e.SetIndent(2)
		if err := e.Encode(&n); err != nil {
			return true, err
		}
		return true, e.Close()
	}
	return false, nil
}

// plain removes JSON's braces and quotes, except for quotes that a value needs to keep
// its meaning.
func plain(n *yaml.Node) {
	n.Style = 0
	if n.Kind == yaml.ScalarNode && binnacle.Lines(n.Value) != n.Value {
		n.Style = yaml.DoubleQuotedStyle
	} else if n.Kind == yaml.ScalarNode && strings.Contains(n.Value, "\n") {
		n.Style = yaml.LiteralStyle
	}
	for _, c := range n.Content {
		plain(c)
	}
}

// table aligns what f writes with tabs between, and colors it on a terminal.
func (c *connection) table(w io.Writer, f func(w io.Writer)) error {
	var b bytes.Buffer
	tw := tabwriter.NewWriter(&b, 0, 4, 2, ' ', 0)
	f(tw)
	if err := tw.Flush(); err != nil {
		return err
	}
	text := b.String()
	if c.colors(w) {
		text = colorize(text)
	}
	_, err := io.WriteString(w, text)
	return err
}

// colors reports whether w is a terminal with colors enabled.
//
// Source: no-color.org: NO_COLOR, when set and not empty, prevents colors.
func (c *connection) colors(w io.Writer) bool {
	return !c.noColor && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb" && isTerminal(w)
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// ANSI styles.
const (
	reset  = "\x1b[0m"
	bold   = "\x1b[1m"
	red    = "\x1b[31m"
	green  = "\x1b[32m"
	yellow = "\x1b[33m"
)

var (
	// A state is a cell of its own: words within a message stay as they are.
	cell      = regexp.MustCompile(`(?m)(^|  )([a-z_]+)(  |$)`)
	heading   = regexp.MustCompile(`(?m)^[A-Z][A-Z0-9 ]+$`)
	stateTint = map[string]string{
		"alive": green, "completed": green, "valid": green, "pass": green, "ready": green,
		"suspect": yellow, "unreachable": yellow, "draining": yellow, "paused": yellow, "inconclusive": yellow, "warning": yellow,
		"grace": yellow, "asking": yellow, "running": yellow, "queued": yellow,
		"not_ready": yellow, "drain_pending": yellow, "resuming": yellow, "unknown": yellow, "unavailable": red,
		"down": red, "failed": red, "fail": red, "expired": red, "degraded": red, "rolling_back": red, "drifted": red, "lease_ended": red,
	}
)

// colorize paints headings and the cells that are states.
func colorize(text string) string {
	text = cell.ReplaceAllStringFunc(text, func(m string) string {
		word := strings.TrimSpace(m)
		if tint := stateTint[word]; tint != "" {
			return strings.Replace(m, word, tint+word+reset, 1)
		}
		return m
	})
	return heading.ReplaceAllString(text, bold+"$0"+reset)
}

// clearScreen prepares the next refresh of --watch. On a terminal it starts at the top;
// elsewhere it prints an empty line.
func clearScreen(w io.Writer, first bool) {
	switch {
	case isTerminal(w):
		fmt.Fprint(w, "\x1b[H\x1b[2J")
	case !first:
		fmt.Fprintln(w)
	}
}

// dash stands for no data; a zero is printed as 0.
const dash = "–"

func rate(a *api.Activity) string {
	if a == nil {
		return dash
	}
	return perSecondText(a.RequestsPerSecond)
}

func perSecondText(n float64) string { return words.Number(n, 3) + "/s" }

func ratio(a *api.Activity) string {
	if a == nil || a.ErrorRatio == nil {
		return dash
	}
	return fmt.Sprintf("%.2f %%", 100**a.ErrorRatio)
}

func p99(a *api.Activity) string {
	if a == nil || a.Latency == nil {
		return dash
	}
	return p99Text(a.Latency)
}

func total(a *api.Activity) string {
	if a == nil {
		return dash
	}
	return fmt.Sprint(a.RequestsTotal)
}

// duration prints seconds with three significant digits.
func duration(s float64) string { return words.Seconds(s) }

// clock prints a moment as the page does: the time of day, and the day once that is
// not today.
func clock(t time.Time) string {
	switch t, now := t.Local(), time.Now(); {
	case t.Year() != now.Year():
		return t.Format("2006 Jan 2 15:04")
	case t.YearDay() != now.YearDay():
		return t.Format("Jan 2 15:04")
	default:
		return t.Format("15:04")
	}
}

// since prints the age of t in its largest unit.
func since(t time.Time) string {
	if t.IsZero() {
		return dash
	}
	return coarse(max(time.Since(t), 0)) // The manager's clock can be ahead of this one.
}

// coarse prints a duration in its largest unit.
func coarse(d time.Duration) string {
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%d s", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", int(d.Hours()))
	}
	return fmt.Sprintf("%d days", int(d.Hours()/24))
}

func entry(e *api.LedgerEntry) string {
	if e == nil {
		return dash
	}
	s := fmt.Sprint(e.Number)
	if e.Number == 0 {
		s = "own file"
	}
	if e.Error != "" {
		s += "!"
	}
	return s
}

func conditions(cs []api.Condition) string {
	var kinds []string
	for _, c := range cs {
		if !c.Implied {
			kinds = append(kinds, c.Kind)
		}
	}
	return strings.Join(kinds, " ")
}

// quantile is p50, p95 or p99 of an activity.
func quantile(a *api.Activity, q int) string {
	if a == nil || a.Latency == nil {
		return dash
	}
	switch q {
	case 50:
		return p50Text(a.Latency)
	case 95:
		return p95Text(a.Latency)
	}
	return p99Text(a.Latency)
}
