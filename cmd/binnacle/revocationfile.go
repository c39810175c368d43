package main

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/internal/report/words"
)

// separators are those with which spreadsheets save a table as text.
const separators = ",;\t"

var (
	// separatorLine is the first line with which Excel names the separator.
	separatorLine = regexp.MustCompile(`(?i)^\s*"?sep=[,;\t]"?\n`)
	blankLines    = regexp.MustCompile(`(?m)^[ \t]+$`)
)

// A valuesFile has the flags that name a file with values of a claim.
type valuesFile struct{ name, column string }

func (v *valuesFile) register(f *pflag.FlagSet) {
	f.StringVar(&v.name, "from-file", "", "`FILE` with one value per line; - is standard input")
	f.StringVar(&v.column, "column", "", "read --from-file as CSV, and take the `COLUMN` with this name in the first row, or with this number from 1")
}

// appendTo adds the values of the file to some others.
func (v valuesFile) appendTo(cmd *cobra.Command, values []string) ([]string, error) {
	switch {
	case v.name == "" && v.column != "":
		return nil, usageError{errors.New("--column requires --from-file")}
	case v.name == "":
		return values, nil
	}
	text, err := readText(cmd, v.name)
	if err != nil {
		return nil, err
	}
	more, err := valuesOf(text, v.column)
	if err != nil {
		return nil, usageError{fmt.Errorf("%s: %w", v.name, err)}
	}
	return append(values, more...), nil
}

// valuesOf returns the values in the lines of a file: a column of a table, or without one each line. A row of a table
// is refused then, because its revocation would match no token.
func valuesOf(text, column string) ([]string, error) {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	if column != "" {
		return columnOf(text, column)
	}
	var values []string
	for i, line := range slices.Collect(strings.Lines(text)) {
		line = strings.TrimSpace(line)
		if strings.ContainsAny(line, separators) || strings.HasPrefix(line, `"`) {
			return nil, fmt.Errorf("line %d looks like a row of a CSV file: name the column with --column, or give a value that has such characters as an argument", i+1)
		}
		if line != "" {
			values = append(values, line)
		}
	}
	return values, nil
}

// columnOf returns the cells of a column that are not empty. column is its name in the first row, or its number from 1.
func columnOf(text, column string) (values []string, _ error) {
	text = blankLines.ReplaceAllString(text, "")
	header, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	r := csv.NewReader(strings.NewReader(separatorLine.ReplaceAllString(text, "\n")))
	if i := strings.IndexAny(header, separators); i >= 0 {
		r.Comma = rune(header[i])
	}
	r.TrimLeadingSpace = r.Comma != '\t'
	rows, err := r.ReadAll()
	if err != nil || len(rows) == 0 {
		return nil, cmp.Or(err, errNoValues)
	}
	at := slices.IndexFunc(rows[0], func(name string) bool { return strings.EqualFold(strings.TrimSpace(name), column) })
	number, _ := strconv.Atoi(column)
	switch {
	case at >= 0:
		rows = rows[1:]
	case number >= 1 && number <= len(rows[0]):
		at = number - 1
	default:
		return nil, fmt.Errorf("it has no column %q: want a number up to %d, or a name from its first row, %q", column, len(rows[0]), words.Clip(strings.Join(rows[0], ", "), maxHeaderBytes))
	}
	for _, row := range rows {
		if value := strings.TrimSpace(row[at]); value != "" {
			values = append(values, value)
		}
	}
	if len(values) == 0 {
		return nil, errNoValues
	}
	return values, nil
}

const maxHeaderBytes = 200

var errNoValues = errors.New("that column has no values")
