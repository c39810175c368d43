// Package cli gives the three programs the same conventions: a mistyped subcommand fails with a
// suggestion, flags take units, the help fits a terminal, and results can be JSON.
package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// Apply gives the conventions to root and all its commands. Call it after root has its output.
func Apply(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	root.SetHelpFunc(printHelp)
	root.SetUsageFunc(printUsage)
	apply(root)
	refuseUnknownTopics(root)
}

// refuseUnknownTopics makes "help" fail for a mistyped command, for which cobra prints the usage and succeeds.
func refuseUnknownTopics(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	for _, help := range root.Commands() {
		if help.Name() != "help" {
			continue
		}
		help.Args = func(_ *cobra.Command, args []string) error {
			cmd, rest, err := root.Find(args)
			if err == nil && cmd.HasSubCommands() {
				return cmd.ValidateArgs(rest)
			}
			return err
		}
	}
}

func apply(cmd *cobra.Command) {
	AcceptUnits(cmd.Flags())
	AcceptUnits(cmd.PersistentFlags())
	for _, sub := range cmd.Commands() {
		apply(sub)
	}
	if cmd.HasParent() && cmd.HasSubCommands() { // cobra checks the root by itself
		refuseUnknownCommands(cmd)
	}
}

// refuseUnknownCommands makes it an error to follow cmd with a word that is neither a subcommand
// nor an argument. Its message begins with "unknown command", like cobra's own.
func refuseUnknownCommands(cmd *cobra.Command) {
	if !cmd.Runnable() { // else cobra prints the help and succeeds
		cmd.Args, cmd.RunE = cobra.NoArgs, func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	}
	own, flagError := cmd.Args, cmd.FlagErrorFunc()
	if own == nil {
		return
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 && own(cmd, args[:1]) != nil && own(cmd, args) != nil {
			return unknownCommand(cmd, args[0])
		}
		return own(cmd, args)
	}
	// The flags of the intended command are unknown here, and are parsed first.
	cmd.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		if args := c.Flags().Args(); c == cmd && len(args) > 0 && own(c, args[:1]) != nil {
			return unknownCommand(c, args[0])
		}
		return flagError(c, err)
	})
}

func unknownCommand(cmd *cobra.Command, word string) error {
	cmd.SuggestionsMinimumDistance = 2
	hint := fmt.Sprintf("Run '%s --help' for its commands.", cmd.CommandPath())
	if similar := cmd.SuggestionsFor(word); len(similar) > 0 {
		hint = "Did you mean this?\n\t" + strings.Join(similar, "\n\t")
	}
	return fmt.Errorf("unknown command %q for %q\n\n%s", word, cmd.CommandPath(), hint)
}

// Output is the value of the flag --output: text or json.
type Output string

// AddOutput adds the flag --output, or -o, to cmd.
func AddOutput(cmd *cobra.Command) *Output {
	o := Output("text")
	cmd.Flags().VarP(&o, "output", "o", "output `FORMAT`: text or json")
	return &o
}

// Set implements pflag.Value.
func (o *Output) Set(text string) error {
	if text = strings.ToLower(text); text != "text" && text != "json" {
		return errors.New("want text or json")
	}
	*o = Output(text)
	return nil
}

// String implements pflag.Value.
func (o *Output) String() string { return string(*o) }

// Type implements pflag.Value.
func (o *Output) Type() string { return "string" }

// JSON reports whether the user asked for JSON.
func (o *Output) JSON() bool { return *o == "json" }

// Print writes a command's result: v as JSON, or else the formatted text.
func (o *Output) Print(cmd *cobra.Command, v any, format string, args ...any) error {
	if o.JSON() {
		return json.NewEncoder(cmd.OutOrStdout()).Encode(v)
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), format, args...)
	return err
}
