package describe

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
)

// Markdown returns a table of the operations for each tag.
func (d *Description) Markdown() string {
	var b strings.Builder
	for _, tag := range tags {
		fmt.Fprintf(&b, "\n## %s\n\n| call | role | what it does | parameters | command |\n|---|---|---|---|---|\n", tag.Description)
		for _, op := range d.routes {
			if op.Tag != tag.Name {
				continue
			}
			role := cmp.Or(op.Role, "open")
			if op.Right != "" {
				role += " or `" + op.Right + "`"
			}
			var params []string
			for _, p := range op.Params {
				if p.In != "path" {
					params = append(params, "`"+p.Name+"`")
				}
			}
			command := op.Command
			if command != spec.NoCommand {
				command = "`binnacle " + command + "`"
			}
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s |\n", op.Pattern, role, op.Summary, strings.Join(params, ", "), command)
		}
	}
	return b.String()
}
