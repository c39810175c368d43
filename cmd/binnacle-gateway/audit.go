package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"text/template"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/cmd/internal/cli"
	"github.com/binnacle-project/binnacle/gateway"
	"github.com/binnacle-project/binnacle/gateway/advice"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// errAdvised ends an audit whose findings are already printed.
var errAdvised = errors.New("the audit has recommendations")

func newAudit() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "audit -c FILE",
		Short: "Recommend improvements to a configuration's security, limits and timeouts",
		Args:  noArgs,
	}
	file := config(cmd)
	f := cmd.Flags()
	ignore := f.StringP("ignore", "i", "", "`RULES` to ignore, such as 1.2.1,2.1.2")
	ignoreFile := f.StringP("ignore-file", "I", "", "`FILE` with rules to ignore, one per line")
	severity := f.StringP("severity", "s", "CRITICAL,HIGH,MEDIUM,LOW", "the severities to show")
	format := f.StringP("format", "f", `{{ range .Recommendations }}{{.Rule}}{{"\t"}}[{{.Severity}}]{{"\t"}}{{.Message}}{{"\n"}}{{ end }}`,
		"a Go template for .Recommendations, with the function marshal for JSON")
	output := cli.AddOutput(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if output.JSON() {
			*format = `{"recommendations":{{ if .Recommendations }}{{ marshal .Recommendations }}{{ else }}[]{{ end }}}` + "\n"
		}
		wanted, ok := advice.ParseSeverities(*severity)
		if !ok {
			return usageError{fmt.Errorf("--severity %q: want one or more of CRITICAL,HIGH,MEDIUM,LOW", *severity)}
		}
		tmpl, err := template.New("format").Funcs(template.FuncMap{"marshal": marshal}).Parse(*format)
		if err != nil {
			return usageError{fmt.Errorf("--format: %w", err)}
		}
		rules := strings.FieldsFunc(*ignore, isSeparator)
		if *ignoreFile != "" {
			b, err := textfile.Read(*ignoreFile)
			if err != nil {
				return usageError{fmt.Errorf("--ignore-file: %w", err)}
			}
			rules = append(rules, strings.FieldsFunc(string(b), isSeparator)...)
		}
		all, err := gateway.Audit(*file)
		if err != nil {
			return err
		}
		found := advice.Select(all, rules, wanted)
		if err := tmpl.Execute(cmd.OutOrStdout(), struct{ Recommendations []advice.Recommendation }{found}); err != nil {
			return fmt.Errorf("--format: %w", err)
		}
		if len(found) > 0 {
			return errAdvised
		}
		return nil
	}
	return cmd
}

func isSeparator(r rune) bool { return strings.ContainsRune(", \t\r\n", r) }

func marshal(v any) (string, error) {
	b, err := json.Marshal(v)
	return string(b), err
}
