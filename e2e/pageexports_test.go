//go:build e2e

package e2e

import (
	"encoding/csv"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// An exportedTable is a table as it is on the screen, and the file that its button saves at the same moment.
type exportedTable struct {
	Caption, File string
	Rows          [][]shownCell
	// IsWhole says that all rows are on the screen.
	IsWhole bool
}

type shownCell struct {
	Label, Text string
	IsNumber    bool
}

// exportedTables is an expression that exports all tables of a view.
const exportedTables = `Promise.all([...document.querySelectorAll('.tablebox:has(> button.export)')].map(async box => {
	const cellsOf = tr => [...tr.cells].filter(td => td.dataset.label).map(td => ({ Label: td.dataset.label, Text: td.textContent, IsNumber: td.matches('.num') }));
	const Rows = [...box.querySelectorAll('tbody tr[data-testid]')].map(cellsOf);
	const [create, click] = [URL.createObjectURL, HTMLAnchorElement.prototype.click];
	let saved;
	URL.createObjectURL = blob => (saved = blob, '#');
	HTMLAnchorElement.prototype.click = () => {};
	box.querySelector('.export').click();
	URL.createObjectURL = create;
	HTMLAnchorElement.prototype.click = click;
	const [Caption, IsWhole] = [box.querySelector('caption').textContent, !box.querySelector('.many')];
	return { Caption, Rows, IsWhole, File: new TextDecoder('utf-8', { ignoreBOM: true }).decode(await saved.arrayBuffer()) };
}))`

// compareExports holds each cell of each table against its export.
func compareExports(p *tab, views []string) {
	captions := map[string]bool{}
	for _, view := range views {
		p.visit(view)
		for _, table := range eval[[]exportedTable](p, exportedTables) {
			captions[table.Caption] = true
			if err := table.compare(); err != nil {
				p.t.Errorf("%s: the export of %q: %v", view, table.Caption, err)
			}
		}
	}
	p.t.Logf("%d kinds of tables were exported", len(captions))
	if len(captions) < 15 {
		p.t.Errorf("got only the tables %v", captions)
	}
}

func (t exportedTable) compare() error {
	text, hasMark := strings.CutPrefix(t.File, "\ufeff")
	if !hasMark {
		return errors.New("a spreadsheet would not know its encoding")
	}
	lines, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil {
		return err
	}
	if t.IsWhole && len(lines)-1 != len(t.Rows) {
		return fmt.Errorf("it has %d rows; the screen has %d", len(lines)-1, len(t.Rows))
	}
	for i, row := range t.Rows {
		for _, cell := range row {
			if err := cell.compare(exportedRow{lines[0], lines[i+1]}); err != nil {
				return fmt.Errorf("%s of row %d is %q on the screen: %w", cell.Label, i+1, cell.Text, err)
			}
		}
	}
	return nil
}

type exportedRow struct{ headings, cells []string }

// find returns a cell, and the unit of its column.
func (r exportedRow) find(name string) (cell, unit string, ok bool) {
	for i, heading := range r.headings {
		if unit, ok := strings.CutPrefix(heading, name); ok && (unit == "" || strings.HasPrefix(unit, " (")) {
			return r.cells[i], strings.Trim(unit, " ()"), true
		}
	}
	return "", "", false
}

var (
	gatewayLabel = regexp.MustCompile(`^(?:Managed g|G)ateway(s?)$`)
	relativeTime = regexp.MustCompile(`\bago\b|^in \d|\bleft$|just now`)
)

func (c shownCell) compare(r exportedRow) error {
	name := gatewayLabel.ReplaceAllString(c.Label, "Node$1")
	shown := strings.TrimSpace(strings.ReplaceAll(c.Text, "\u00a0", " "))
	cell, unit, ok := r.find(name)
	if !ok {
		return fmt.Errorf("the columns are %q", r.headings)
	}
	if !c.IsNumber {
		return compareText(shown, strings.TrimPrefix(cell, "'"))
	}

	certainty, _, _ := r.find(name + " certainty")
	if want := certaintyOf(shown); want != strings.TrimPrefix(certainty, "exact") {
		return fmt.Errorf("its certainty is %q; want %q", certainty, want)
	}
	if certainty == "range" { // The screen begins with one of the bounds.
		cell, _, _ = r.find(name + " min")
		if strings.HasPrefix(shown, "under") {
			cell, _, _ = r.find(name + " max")
		}
	}
	value, precision, hasValue := readNumber(shown, unit == "%")
	if !hasValue && cell == "" {
		return nil
	}
	got, err := strconv.ParseFloat(cell, 64)
	if err != nil || !hasValue || math.Abs(got-value) > precision {
		return fmt.Errorf("it is exported as %q", cell)
	}
	return nil
}

// compareText allows for a cell that has marks beside its value, or only the start of it.
func compareText(shown, exported string) error {
	_, err := time.Parse(time.RFC3339, exported)
	isAlike := strings.Contains(shown, exported) || strings.Contains(exported, shown)
	isOwnFile := exported == "0" && strings.Contains(shown, "own file")
	lacksFigure := exported == "" && strings.ContainsAny(shown, "0123456789")
	if err == nil || isOwnFile || isAlike && !lacksFigure && !relativeTime.MatchString(exported) {
		return nil
	}
	return fmt.Errorf("it is exported as %q", exported)
}

func certaintyOf(shown string) string {
	begins := func(prefix string) bool { return strings.HasPrefix(shown, prefix) }
	switch {
	case begins("≥"):
		return "at least"
	case begins("about"):
		return "about"
	case begins("unknown"):
		return "unknown"
	case slices.ContainsFunc([]string{"under", "over"}, begins), strings.Contains(shown, " to "):
		return "range"
	}
	return ""
}

var (
	// shownNumber matches a number, the other end of a range, and the unit of both.
	shownNumber = regexp.MustCompile(`(−?)([\d,]+)(\.\d+)?(?: to [\d,.]+)? ?(%|µs|ms|min|[shd]|k/s|/s|KiB|MiB)?(?:[ ,]|$)`)
	factors     = map[string]float64{
		"": 1, "%": 0.01, "µs": 1e-6, "ms": 1e-3, "s": 1, "min": 60, "h": 3600, "d": 86400,
		"/s": 1, "k/s": 1000, "KiB": 1 << 10, "MiB": 1 << 20,
	}
)

// readNumber returns the first number of a text in its base unit, and the worth of its last digit.
func readNumber(shown string, keepsPercent bool) (value, precision float64, ok bool) {
	m := shownNumber.FindStringSubmatch(shown)
	if m == nil {
		return 0, 0, false
	}
	sign, whole, fraction, unit := m[1], m[2], m[3], m[4]
	factor := factors[unit]
	if keepsPercent {
		factor = 1
	}
	value = factor * must(strconv.ParseFloat(strings.ReplaceAll(whole, ",", "")+fraction, 64))
	if sign != "" {
		value = -value
	}
	if unit == "" && fraction == "" { // A count is exact.
		return value, 0.5, true
	}
	return value, factor * math.Pow10(-max(0, len(fraction)-1)), true
}
