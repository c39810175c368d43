package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// This file has the layout of the help. It is cobra's, but no line is wider than HelpWidth.

// describeLastKey is the annotation that DescribeLast sets.
const describeLastKey = "describe-last"

// DescribeLast moves the long description of cmd to the end of its help, so that the first
// screen has its commands or flags.
func DescribeLast(cmd *cobra.Command) {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[describeLastKey] = "true"
}

func printHelp(cmd *cobra.Command, _ []string) {
	out, description := cmd.OutOrStdout(), fitProse(cmp.Or(cmd.Long, cmd.Short))
	if cmd.Annotations[describeLastKey] != "" {
		fmt.Fprintf(out, "%s.\n\n%s\n%s\n", cmd.Short, cmd.UsageString(), description)
		return
	}
	fmt.Fprintf(out, "%s\n\n%s", description, cmd.UsageString())
}

func printUsage(cmd *cobra.Command) error {
	var forms []string
	if cmd.Runnable() {
		forms = append(forms, "  "+cmd.UseLine())
	}
	if cmd.HasAvailableSubCommands() {
		forms = append(forms, "  "+cmd.CommandPath()+" [command]")
	}
	sections := []string{"Usage:\n" + strings.Join(forms, "\n")}
	if len(cmd.Aliases) > 0 {
		sections = append(sections, "Aliases:\n  "+cmd.NameAndAliases())
	}
	if cmd.HasExample() {
		sections = append(sections, "Examples:\n"+cmd.Example)
	}
	if cmd.HasAvailableSubCommands() {
		sections = append(sections, commandSections(cmd)...)
	}
	if cmd.HasAvailableLocalFlags() {
		sections = append(sections, "Flags:\n"+FlagTable(cmd.LocalFlags()))
	}
	if cmd.HasAvailableInheritedFlags() {
		sections = append(sections, "Global Flags:\n"+FlagTable(cmd.InheritedFlags()))
	}
	if cmd.HasAvailableSubCommands() {
		sections = append(sections, fmt.Sprintf(`Use "%s [command] --help" for more information about a command.`, cmd.CommandPath()))
	}
	_, err := fmt.Fprintln(cmd.OutOrStderr(), strings.Join(sections, "\n\n"))
	return err
}

// commandSections returns a table for each group of the subcommands of cmd, and one for those without a group.
func commandSections(cmd *cobra.Command) (sections []string) {
	var all []row
	byGroup := map[string][]row{}
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() || sub.Name() == "help" {
			r := row{"  " + sub.Name(), sub.Short}
			all = append(all, r)
			byGroup[sub.GroupID] = append(byGroup[sub.GroupID], r)
		}
	}
	others := &cobra.Group{Title: "Available Commands:"}
	if len(cmd.Groups()) > 0 {
		others.Title = "Additional Commands:"
	}
	for _, group := range append(slices.Clone(cmd.Groups()), others) {
		if rows := byGroup[group.ID]; len(rows) > 0 {
			sections = append(sections, group.Title+"\n"+table(rows, textColumn(all)))
		}
	}
	return sections
}

// FlagTable returns the help of flags, without a final newline.
func FlagTable(flags *pflag.FlagSet) string {
	var rows []row
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			rows = append(rows, flagRow(f))
		}
	})
	return table(rows, textColumn(rows))
}

// flagRow splits the line that pflag writes for f, because only pflag knows which defaults it shows.
func flagRow(f *pflag.Flag) row {
	var alone pflag.FlagSet
	alone.AddFlag(f)
	indent, rest, _ := strings.Cut(alone.FlagUsages(), "-")
	name, text, _ := strings.Cut(rest, gap)
	return row{indent + "-" + name, text}
}
