// Package postmortem writes an incident for people: as a report in Markdown, which the manager
// serves, and as text for a terminal. Text from requests and notes stays text in both.
package postmortem

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/brief"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// Markdown returns the report of an incident, with times in UTC.
func Markdown(d *api.IncidentDetail, now time.Time) string {
	doc := document{markdown: true, zone: time.UTC}
	doc.incident(d, now)
	for _, title := range []string{"Root cause", "Follow-up actions"} {
		doc.heading(2, title)
		doc.paragraph("To be written.")
	}
	return strings.TrimSuffix(doc.String(), "\n")
}

// Text returns an incident with times in the zone of now. Tabs separate the cells of its tables.
func Text(d *api.IncidentDetail, now time.Time) string {
	doc := document{zone: now.Location()}
	doc.incident(d, now)
	if check := d.Card.Programs; check != nil {
		doc.paragraph(check.Question + " Run: " + check.Command)
	}
	return strings.TrimSuffix(doc.String(), "\n")
}

func (doc *document) incident(d *api.IncidentDetail, now time.Time) {
	doc.heading(1, "Incident "+d.ID+": "+d.Title)
	clock := func(t time.Time) string { return t.In(doc.zone).Format("15:04 MST") }
	if d.BeganWith != nil {
		doc.paragraph((&api.Health{Summary: d.BeganWith.Sentence}).Sentence(clock))
	}
	doc.brief(&d.Incident, clock)
	doc.paragraph(d.Card.Earlier)
	known := d.Card.Times.Qualify
	end := "ongoing"
	if !d.Until.IsZero() {
		end = known(doc.time(d.Until))
	}
	doc.table("", []string{"Severity", "Start", "End", "Duration"}, [][]string{
		{string(d.Severity), known(doc.time(cmp.Or(d.Card.Start, d.Since))), end, known(d.InHarm(now).Round(time.Second).String())},
	})
	if d.Card.Paused > 0 {
		doc.paragraph("The duration is the time in harm, without its pauses. It last returned at " + known(doc.time(d.Card.Returned)) + ".")
	}
	if d.CausedBy != "" {
		doc.paragraph("Caused by a flood of consumer " + d.CausedBy + ".")
	}
	doc.origins(d.Origins)
	if len(d.Episodes) > 1 {
		var number int
		doc.table("Problems", []string{"Number", "Start", "Severity", "Affected", "What"}, rows(d.Episodes, func(e api.IncidentEpisode) []string {
			number++
			start := known(doc.time(e.Since))
			return []string{strconv.Itoa(number), start, string(e.Severity), e.HarmedRequests(), e.Sentence(clock)}
		}))
	}
	for _, warning := range d.Warnings {
		doc.paragraph(warning)
	}
	if d.Chart != nil && len(d.Chart.Points) > 0 {
		doc.chart(d)
	}
	doc.table(some("Consumers", len(d.Consumers), d.ConsumerCount), []string{"Consumer", "Requests"}, rows(d.Consumers, func(c api.IncidentConsumer) []string {
		return []string{c.Name, api.CertaintyOf(c.Estimated, d.AtLeast).Qualify(words.Exact(int(c.Requests)))}
	}))
	doc.table(some("Endpoints", len(d.Endpoints), d.EndpointCount), []string{"Endpoint", "Group", "Service"}, rows(d.Endpoints, func(e api.IncidentEndpoint) []string {
		return []string{e.Method + " " + e.Route, string(e.Group), serviceOf(&d.Incident, e.Group)}
	}))
	doc.table("Error budgets that it burned", []string{"Objective", "Group", "Service"}, rows(d.Objectives, func(o api.ObjectiveID) []string {
		return []string{o.Name, string(o.Group), serviceOf(&d.Incident, o.Group)}
	}))
	doc.table("Example requests", []string{"Time", "Request", "Status", "Duration", "Trace", "Error"}, rows(d.ExampleRequests, func(r api.KeptRequest) []string {
		return []string{doc.time(r.Time), r.Method + " " + r.Path, strconv.Itoa(r.Status), fmt.Sprintf("%.1f ms", 1000*r.Duration), cmp.Or(r.TraceID, "expired"), cmp.Or(r.Error, r.ReasonText)}
	}))
	entry := func(e api.TimelineEntry) []string {
		return []string{doc.time(e.Time), cmp.Or(e.Actor, "manager"), e.Text}
	}
	doc.table("Changes before it", []string{"Time", "Who", "What"}, rows(d.Changes, entry))
	doc.table("Timeline", []string{"Time", "Who", "What"}, rows(d.Timeline, entry))
}

// brief writes that of an incident. A manager of 0.10 sends none.
func (doc *document) brief(in *api.Incident, clock func(time.Time) string) {
	if in.Brief.Headline == "" {
		doc.paragraph(in.Sentence(clock) + " " + in.Harm())
		return
	}
	doc.WriteString(doc.escape(brief.Title(in.Brief)) + "\n")
	for _, l := range in.Brief.Lines {
		bullet := "  "
		if doc.markdown {
			bullet = "- "
		}
		doc.WriteString(bullet + doc.escape(string(l.Label)+": "+brief.Text(l.Text, clock)) + "\n")
	}
	doc.WriteString("\n")
}

func (doc *document) origins(all []api.IncidentOrigin) {
	title := "Root cause in the traces"
	if len(api.CertainOrigins(all)) == 0 {
		title = "Where the traces end"
	}
	shown := slices.DeleteFunc(slices.Clone(all), api.IncidentOrigin.EndsAtGateway)
	doc.table(title, []string{"Path", "Traces", "Example", "Error"}, rows(shown, func(o api.IncidentOrigin) []string {
		path := strings.Join(append([]string{"gateway"}, o.Path...), " → ")
		return []string{path, fmt.Sprintf("%d of %d", o.Traces, o.Examined), cmp.Or(o.TraceID, "-"), cmp.Or(o.ErrorText, o.Error, "-")}
	}))
	for _, o := range all {
		doc.paragraph(o.Advice)
	}
}

func some(title string, listed, all int) string {
	if listed < all {
		return fmt.Sprintf("%s (%d of %d)", title, listed, all)
	}
	return title
}

func rows[T any](items []T, cells func(T) []string) (all [][]string) {
	for _, item := range items {
		all = append(all, cells(item))
	}
	return all
}

// chart draws the traffic in block characters, one for each step, and marks the incident below.
func (doc *document) chart(d *api.IncidentDetail) {
	points, step := d.Chart.Points, time.Duration(max(1, d.Chart.Step))*time.Second
	first, last := points[0].Time, points[len(points)-1].Time
	column := func(t time.Time) int { return int(max(0, min(t.Sub(first), last.Sub(first))).Round(step) / step) }
	line := func(name, unit string, value func(api.IncidentPoint) float64) string {
		bars, cells, peak := []rune("▁▂▃▄▅▆▇█"), slices.Repeat([]rune{' '}, column(last)+1), 1e-9
		for _, p := range points {
			peak = max(peak, value(p))
		}
		for _, p := range points {
			cells[column(p.Time)] = bars[int(math.Round(max(0, value(p))/peak*float64(len(bars)-1)))]
		}
		return fmt.Sprintf("    %-11s%s  up to %.1f%s\n", name, string(cells), peak, unit)
	}
	doc.heading(2, "Traffic of "+d.Chart.Scope)
	doc.paragraph("From " + doc.time(first) + " to " + doc.time(last) + ".")
	doc.WriteString(line("requests", "/s", func(p api.IncidentPoint) float64 { return p.Requests }))
	doc.WriteString(line("not served", "/s", func(p api.IncidentPoint) float64 { return p.Failures }))
	doc.WriteString(line("p95", " ms", func(p api.IncidentPoint) float64 { return 1000 * p.P95 }))
	from, to := column(d.Since), column(cmp.Or(d.Until, last))
	fmt.Fprintf(doc, "    %-*s%s\n\n", 11+from, "incident", strings.Repeat("^", max(0, to-from)+1))
}

// A document collects blocks, each followed by an empty line.
type document struct {
	strings.Builder
	markdown bool
	zone     *time.Location
}

// markup matches what Markdown could take for formatting, HTML, a link or the start of a list.
var markup = regexp.MustCompile("[\\\\`*_\\[\\]<>|&#~$@]|:/|(?i:www)\\.|^[-+=]|^\\d+[.)]\\B")

func (doc *document) escape(text string) string {
	text = binnacle.Line(strings.Join(strings.Fields(text), " "))
	if !doc.markdown {
		return text
	}
	return markup.ReplaceAllStringFunc(text, func(s string) string { return s[:len(s)-1] + `\` + s[len(s)-1:] })
}

func (doc *document) time(t time.Time) string { return t.In(doc.zone).Format(time.DateTime + " MST") }

func (doc *document) heading(level int, text string) {
	if doc.markdown {
		doc.WriteString(strings.Repeat("#", level) + " " + doc.escape(text) + "\n\n")
	} else {
		doc.WriteString(doc.escape(text) + "\n")
	}
}

func (doc *document) paragraph(text string) {
	if text != "" {
		doc.WriteString(doc.escape(text) + "\n\n")
	}
}

// table writes nothing without rows. The title may be empty.
func (doc *document) table(title string, head []string, body [][]string) {
	if len(body) == 0 {
		return
	}
	if title != "" {
		doc.heading(2, title)
	}
	left, between, right := "  ", "\t", "\n"
	if doc.markdown {
		left, between, right = "| ", " | ", " |\n"
		doc.WriteString(left + strings.Join(head, between) + right + strings.Repeat("|---", len(head)) + "|\n")
	} else {
		doc.WriteString(left + strings.ToUpper(strings.Join(head, between)) + right)
	}
	for _, cells := range body {
		for i := range cells {
			cells[i] = doc.escape(cells[i])
		}
		doc.WriteString(left + strings.Join(cells, between) + right)
	}
	doc.WriteString("\n")
}

// serviceOf returns the name of one of an incident's groups, or "" if the manager has sent none.
func serviceOf(in *api.Incident, g binnacle.Group) string {
	if i := slices.Index(in.Groups, g); i >= 0 && i < len(in.DisplayNames) {
		return in.DisplayNames[i]
	}
	return ""
}
