// Package reference generates Markdown and man pages from a command tree. Only tests
// import it, so no binary carries the generators. Those tests keep docs/reference
// current and serve `make man`.
package reference

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/cmd/internal/cli"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

var (
	update = flag.Bool("update", false, "rewrite the file of docs/reference")
	manDir = flag.String("man", "", "write man pages into this `DIR`")
)

// Check compares docs/reference/NAME.md with root and checks its help, or writes man pages on request.
// env is the prefix of the flags' environment variables, if any. replace holds pairs
// of machine-specific text and its placeholder.
func Check(t *testing.T, root *cobra.Command, env string, replace ...string) {
	t.Helper()
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	walk(root, func(cmd *cobra.Command) { cli.AcceptUnits(cmd.LocalFlags()) })
	if *manDir != "" {
		if err := os.MkdirAll(*manDir, 0o755); err != nil {
			t.Fatal(err)
		}
		root.DisableAutoGenTag = true
		err := doc.GenManTree(root, &doc.GenManHeader{Title: strings.ToUpper(root.Name()), Section: "1", Source: "Binnacle " + binnacle.Version, Manual: "Binnacle"}, *manDir)
		if err != nil {
			t.Fatal(err)
		}
		return // the generator changed the commands
	}
	checkReleased(t, root)
	file := filepath.Join("..", "..", "docs", "reference", root.Name()+".md")
	got := strings.NewReplacer(replace...).Replace(Markdown(root, env))
	testkit.Golden(t, file, got, *update)
	checkHelp(t, root)
}
