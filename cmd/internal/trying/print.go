package trying

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// shownBytes is how much of a body the text has. JSON output has more.
const shownBytes = 2000

// printer writes a label and a text on each line. No text can control the terminal.
type printer struct{ io.Writer }

func (p printer) row(label, format string, args ...any) {
	fmt.Fprintf(p, "%-9s %s\n", label, binnacle.Line(fmt.Sprintf(format, args...)))
}

func line(p api.Place) string {
	switch {
	case p.Line != 0:
		return fmt.Sprintf(" (line %d)", p.Line)
	case p.Path != "":
		return " (at " + p.Path + ")"
	}
	return ""
}

// Print explains a result, in the order of the request's way.
func Print(out io.Writer, r api.TryResult) {
	p := printer{out}
	switch {
	case r.Endpoint != nil:
		p.row("Endpoint", "%s%s", r.Endpoint.Name, line(r.Endpoint.Place))
	case r.Nearest != nil:
		p.row("Endpoint", "none; the nearest is %s%s", r.Nearest.Name, line(r.Nearest.Place))
	default:
		p.row("Endpoint", "none")
	}
	for _, c := range r.Checks {
		if c.Outcome == api.CheckSkipped {
			c.Detail = "it depends on other requests"
		}
		p.row("Check", "%s%s %s", c.Name, line(c.Place), strings.TrimSuffix(c.Outcome+": "+c.Detail, ": "))
	}
	for _, c := range r.Calls {
		p.row("Call", "%s %s%s", c.Method, c.URL, line(c.Place))
		p.message("> ", c.TryMessage)
		switch took := time.Duration(c.Seconds * float64(time.Second)).Round(100 * time.Microsecond); {
		case c.Response != nil:
			p.row("", "< %d %s, after %v", c.Response.Status, http.StatusText(c.Response.Status), took)
			p.message("< ", c.Response.TryMessage)
		case c.Unsent != "":
			p.row("", "Not sent, because %s.", c.Unsent)
		default:
			p.row("", "Failed: %s", c.Error)
		}
	}
	if r.Response == nil {
		p.row("Client", "unknown: %s", r.Unknown)
		if slices.ContainsFunc(r.Calls, func(c api.TryCall) bool { return c.Unsent != "" }) {
			p.row("", "--send-writes sends it.")
		}
	} else {
		p.row("Client", "%d %s", r.Response.Status, http.StatusText(r.Response.Status))
		p.message("< ", r.Response.TryMessage)
	}
	if r.Reason != "" && !slices.ContainsFunc(r.Checks, func(c api.TryCheck) bool { return c.Detail == r.Error }) {
		p.row("Reason", "%s", r.Error)
	}
	for _, d := range r.Dropped {
		p.row("Dropped", "%s%s.", d.Text, line(d.Place))
	}
	for _, n := range r.Notes {
		p.row("Note", "%s%s.", n.Text, line(n.Place))
	}
}

func (p printer) message(mark string, m api.TryMessage) {
	for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
		for _, value := range m.Headers[name] {
			p.row("", "%s%s: %s", mark, name, value)
		}
	}
	body := strings.ToValidUTF8(m.Body[:min(len(m.Body), shownBytes)], "")
	for text := range strings.Lines(body) {
		p.row("", "%s%s", mark, strings.ReplaceAll(strings.TrimRight(text, "\r\n"), "\t", "  "))
	}
	if m.Partial || len(body) < len(m.Body) {
		p.row("", "%s… (%s in all)", mark, words.Plural(m.Bytes, "byte"))
	}
}

// PrintExamples lists the examples that have not passed, and counts all.
func PrintExamples(out io.Writer, results []api.ExampleResult) {
	count := map[string]int{}
	for _, r := range results {
		count[r.Outcome]++
		if r.Outcome != api.ExamplePassed {
			printer{out}.row(r.Outcome, "%s, example %s%s: %s", r.Endpoint, r.Name, line(r.Place), r.Detail)
		}
	}
	fmt.Fprintf(out, "%s: %d passed, %d failed, %d untested\n", words.Plural(len(results), "example"), count[api.ExamplePassed], count[api.ExampleFailed], count[api.ExampleUntested])
}
