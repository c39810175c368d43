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

// minSharing is the number of commands from which a flag is described only once.
// Below it, the reader would follow a link to save a single row.
const minSharing = 3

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

// writeFlags writes a table of a command's own flags, and names those that it shares.
func writeFlags(b *strings.Builder, rows, shared []flagRow, env string) {
	var own []flagRow
	var names []string
	for _, row := range rows {
		if slices.Contains(shared, row) {
			names = append(names, "`--"+row.name+"`")
		} else {
			own = append(own, row)
		}
	}
	if len(own) > 0 {
		writeTable(b, own, env)
	}
	if len(names) > 0 {
		fmt.Fprintf(b, "\n[Shared flags](#shared-flags): %s\n", strings.Join(names, ", "))
	}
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
