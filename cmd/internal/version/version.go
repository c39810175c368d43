// Package version gives the three programs the same version command and --version flag.
// Package buildinfo finds the commit that they print.
package version

import (
	"encoding/json"
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
)

const prefixKey = "version-prefix"

func init() {
	// A template is cobra's only hook into --version.
	cobra.AddTemplateFunc("printVersion", func(cmd *cobra.Command) (string, error) { return "", printText(cmd) })
}

// Add adds the command and the flag to root, and returns the command. prefix is printed
// before the version, and noArgs is the program's way to refuse arguments.
func Add(root *cobra.Command, prefix string, noArgs cobra.PositionalArgs) *cobra.Command {
	root.Version, root.Annotations = binnacle.Version, map[string]string{prefixKey: prefix}
	root.SetVersionTemplate("{{printVersion .}}")
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version and the commit of this program",
		Long:  "The version goes to standard output, and the commit to standard error. Use -o json to read both in a script.",
		Args:  noArgs,
	}
	format := cmd.Flags().StringP("output", "o", "text", "output `FORMAT`: text or json")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		switch *format {
		case "text":
			return printText(cmd)
		case "json":
			return json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]string{
				"version": binnacle.Version, "commit": buildinfo.Commit(), "go_version": runtime.Version(),
			})
		}
		return cmd.FlagErrorFunc()(cmd, fmt.Errorf("--output %q: want text or json", *format))
	}
	root.AddCommand(cmd)
	return cmd
}

// printText keeps standard output to one line that ends with the version, which is what
// scripts parse.
func printText(cmd *cobra.Command) error {
	_, err := fmt.Fprintln(cmd.OutOrStdout(), cmd.Root().Annotations[prefixKey], binnacle.Version)
	cmd.PrintErrf("commit %s, %s %s/%s\n", buildinfo.Commit(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return err
}
