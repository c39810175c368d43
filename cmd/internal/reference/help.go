package reference

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/cmd/internal/cli"
)

// machineDuration matches a duration with the empty units that Go prints, such as 24h0m0s.
var machineDuration = regexp.MustCompile(`\dh0m|\dm0s`)

// checkHelp reads the help of each command as the program prints it. It changes the commands.
func checkHelp(t *testing.T, root *cobra.Command) {
	t.Helper()
	var help strings.Builder
	root.SetOut(&help)
	cli.Apply(root)
	walk(root, func(cmd *cobra.Command) {
		help.Reset()
		cmd.InitDefaultHelpFlag()
		cmd.HelpFunc()(cmd, nil)
		for line := range strings.SplitSeq(help.String(), "\n") {
			if utf8.RuneCountInString(line) > cli.HelpWidth {
				t.Errorf("%s --help has a line of more than %d columns; examples and indented lines are not wrapped, so break it:\n%s", cmd.CommandPath(), cli.HelpWidth, line)
			}
			if machineDuration.MatchString(line) {
				t.Errorf("%s --help has a duration that nobody would type:\n%s", cmd.CommandPath(), line)
			}
		}
	})
}

// walk calls visit for cmd and all commands below it.
func walk(cmd *cobra.Command, visit func(*cobra.Command)) {
	visit(cmd)
	for _, sub := range cmd.Commands() {
		walk(sub, visit)
	}
}
