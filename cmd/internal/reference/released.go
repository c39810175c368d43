package reference

import (
	"cmp"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/testing/released"
)

// helpLine matches a flag in a command's help: shorthand, name, argument and default.
var helpLine = regexp.MustCompile(`(?m)^ +(?:(-\w), )?(--[\w-]+)(?: (\S+))?  +.*?(?:\(default ([^()]*)\))?$`)

// checkReleased requires each released command and flag of a program, with its default.
func checkReleased(t *testing.T, root *cobra.Command) {
	t.Helper()
	present := map[string]bool{}
	root.InitDefaultVersionFlag()
	walk(root, func(cmd *cobra.Command) {
		present[cmd.CommandPath()] = true
		for _, m := range helpLine.FindAllStringSubmatch(cmd.LocalFlags().FlagUsages(), -1) {
			flag := m[2] + " " + cmp.Or(m[3], "bool")
			if m[4] != "" {
				flag += " = " + byValue(m[4])
			}
			present[cmd.CommandPath()+" "+flag] = true
			present[cmd.CommandPath()+" "+m[1]+" "+flag] = true
		}
	})
	released.Require(t, "flags", func(entry string) bool {
		program, _, _ := strings.Cut(entry, " ")
		if flag, def, hasDefault := strings.Cut(entry, " = "); hasDefault {
			entry = flag + " = " + byValue(def)
		}
		return program != root.Name() || present[entry]
	})
}

// byValue gives all spellings of a default duration, such as 1d and 24h0m0s, the same text.
func byValue(def string) string {
	if d, err := timerange.ParseDuration(def); err == nil {
		return d.String()
	}
	return def
}
