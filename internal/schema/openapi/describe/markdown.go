package describe

import (
	"cmp"
	"fmt"
	"strings"
)

// Markdown returns a table of the operations for each tag.
func (d *Description) Markdown() string {
	var b strings.Builder
	for _, tag := range tags {
		fmt.Fprintf(&b, "\n## %s\n\n| call | role | what it does | parameters | command |\n|---|---|---|---|---|\n", tag.Description)
		for _, rt := range d.routes {
			op := operations[rt.Pattern]
			if op.tag != tag.Name {
				continue
			}
			role := cmp.Or(rt.Role, "open")
			if rt.Right != "" {
				role += " or `" + rt.Right + "`"
			}
			var params []string
			for _, p := range op.params {
				params = append(params, "`"+p.Name+"`")
			}
			command := op.command
			if command != noCommand {
				command = "`binnacle " + command + "`"
			}
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s |\n", rt.Pattern, role, op.summary, strings.Join(params, ", "), command)
		}
	}
	return b.String()
}
