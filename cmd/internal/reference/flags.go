package reference

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Below these numbers, the reader would follow a link to save very little.
const (
	minSharing  = 3 // commands with an equal flag, for it to be listed as shared
	minRepeated = 3 // flags that equal those of an earlier command, for a link to that command
)

// A flagRow is a flag with its line in a table.
type flagRow struct{ name, line string }

// flagRows returns the flags that cmd itself declares, ordered by name.
func flagRows(cmd *cobra.Command, env string) (rows []flagRow) {
	cmd.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Name == "help" || f.Name == "version" {
			return
		}
		rows = append(rows, flagRow{f.Name, flagLine(f, env)})
	})
	return rows
}

func flagLine(f *pflag.Flag, env string) string {
	kind, usage := pflag.UnquoteUsage(f)
	name := "`" + strings.TrimSpace("--"+f.Name+" "+kind) + "`"
	if f.Shorthand != "" {
		name += ", `-" + f.Shorthand + "`"
	}

	isUnset := f.DefValue == "" || f.DefValue == "[]" || f.DefValue == "false"
	usageHasDefault := f.DefValue == "0" && f.Value.Type() == "int" && strings.Contains(usage, "default")
	def := ""
	if !isUnset && !usageHasDefault {
		def = "`" + f.DefValue + "`"
	}

	// A bar would end the cell, even within backquotes.
	name = strings.ReplaceAll(name, "|", "\\|")
	usage = strings.ReplaceAll(usage, "|", "\\|")
	if env == "" {
		return fmt.Sprintf("| %s | %s | %s |\n", name, def, usage)
	}
	variable := env + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
	return fmt.Sprintf("| %s | `%s` | %s | %s |\n", name, variable, def, usage)
}

// sharedFlags returns the rows that are equal in several commands, ordered by name.
// Of the rows with one name it takes the most frequent, so that the name identifies it.
func sharedFlags(commands []*cobra.Command, env string) []flagRow {
	uses := map[flagRow]int{}
	for _, cmd := range commands {
		for _, row := range flagRows(cmd, env) {
			uses[row]++
		}
	}
	maps.DeleteFunc(uses, func(_ flagRow, n int) bool { return n < minSharing })
	rows := slices.SortedFunc(maps.Keys(uses), func(a, b flagRow) int {
		return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(uses[b], uses[a]), cmp.Compare(a.line, b.line))
	})
	return slices.CompactFunc(rows, func(a, b flagRow) bool { return a.name == b.name })
}

// A flagWriter writes the flags of a page's commands, and links to those that the page describes elsewhere.
type flagWriter struct {
	env    string
	shared []flagRow
	tables []flagTable // those written so far
}

// A flagTable is the rows that stand in the section of a command.
type flagTable struct {
	command string
	rows    []flagRow
}

func (w *flagWriter) write(b *strings.Builder, cmd *cobra.Command) {
	shared, own := split(flagRows(cmd, w.env), w.shared)

	var links []string
	for _, earlier := range w.tables {
		same, rest := split(own, earlier.rows)
		if len(same) < minRepeated {
			continue
		}
		own = rest
		anchor := strings.ReplaceAll(earlier.command, " ", "-")
		links = append(links, fmt.Sprintf("As in [%s](#%s): %s", earlier.command, anchor, names(same)))
	}
	if len(shared) > 0 {
		links = append(links, "[Shared flags](#shared-flags): "+names(shared))
	}

	if len(own) > 0 {
		writeTable(b, own, w.env)
		w.tables = append(w.tables, flagTable{cmd.CommandPath(), own})
	}
	for _, link := range links {
		fmt.Fprintf(b, "\n%s\n", link)
	}
}

// split divides rows into those that known has, and the others.
func split(rows, known []flagRow) (same, others []flagRow) {
	for _, row := range rows {
		if slices.Contains(known, row) {
			same = append(same, row)
		} else {
			others = append(others, row)
		}
	}
	return same, others
}

func names(rows []flagRow) string {
	var all []string
	for _, row := range rows {
		all = append(all, "`--"+row.name+"`")
	}
	return strings.Join(all, ", ")
}

func writeTable(b *strings.Builder, rows []flagRow, env string) {
	if env == "" {
		b.WriteString("\n| flag | default | meaning |\n|---|---|---|\n")
	} else {
		b.WriteString("\n| flag | environment | default | meaning |\n|---|---|---|---|\n")
	}
	for _, row := range rows {
		b.WriteString(row.line)
	}
}
