package cli

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// HelpWidth is the number of columns that a line of help may fill.
const HelpWidth = 100

// maxTextColumn is where the texts of a table begin at the latest. A longer name pushes only
// its own text aside, so that one long flag does not squeeze all others.
const maxTextColumn = 43

func width(text string) int { return utf8.RuneCountInString(text) }

func isTooWide(line string) bool { return width(line) > HelpWidth }

// wrap returns lines with the words of text. The first line begins with head, and the others
// with indent spaces.
func wrap(head, text string, indent int) []string {
	var lines []string
	line, space := head, ""
	for _, word := range unbreakable(text) {
		if space != "" && isTooWide(line+space+word) {
			lines = append(lines, line)
			line, space = strings.Repeat(" ", indent), ""
		}
		line += space + word
		space = " "
	}
	return append(lines, line)
}

// unbreakable splits text where a line may end. No line may begin with a flag, because readers
// and scripts would take it for the next row. A default stays with its value.
func unbreakable(text string) (words []string) {
	for _, word := range strings.Fields(text) {
		last := len(words) - 1
		staysWithLast := last >= 0 && (strings.HasPrefix(word, "-") || words[last] == "(default")
		if staysWithLast {
			words[last] += " " + word
			continue
		}
		words = append(words, word)
	}
	return words
}

// fitProse wraps the paragraphs and list items of text that are too wide. It leaves indented
// lines alone, because they are commands or tables.
func fitProse(text string) string {
	var fitted []string
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	for len(lines) > 0 {
		length := 1
		for isProse(lines[0]) && length < len(lines) && isProse(lines[length]) {
			length++
		}
		fitted = append(fitted, fitParagraph(lines[:length])...)
		lines = lines[length:]
	}
	return strings.Join(fitted, "\n")
}

const bullet = "- "

func isProse(line string) bool {
	isIndented := strings.TrimLeft(line, " \t") != line
	return line != "" && !isIndented && !strings.HasPrefix(line, bullet)
}

func fitParagraph(lines []string) []string {
	item, isItem := strings.CutPrefix(lines[0], bullet)
	switch {
	case !slices.ContainsFunc(lines, isTooWide):
		return lines
	case isItem:
		return wrap(bullet, item, len(bullet))
	case isProse(lines[0]):
		return wrap("", strings.Join(lines, " "), 0)
	}
	return lines
}

// A row is a command or a flag with its description.
type row struct{ name, text string }

// gap is the least space between a name and its text.
const gap = "  "

// textColumn returns the column in which the texts of rows begin.
func textColumn(rows []row) (column int) {
	for _, r := range rows {
		column = max(column, width(r.name+gap))
	}
	return min(column, maxTextColumn)
}

// table returns rows as lines whose texts begin in a column.
func table(rows []row, column int) string {
	var lines []string
	for _, r := range rows {
		head := r.name + gap
		head += strings.Repeat(" ", max(0, column-width(head)))
		lines = append(lines, wrap(head, r.text, column)...)
	}
	return strings.Join(lines, "\n")
}
