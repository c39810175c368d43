package main

import (
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
)

func newTokenGenerate(conn *connection) *cobra.Command {
	type result struct {
		File    string `json:"file"`
		Created bool   `json:"created"`
	}
	return &cobra.Command{
		Use: "generate FILE...", Short: "Write a random secret into each file that is missing, for --credentials-dir",
		Long: `Generate prepares declared credentials. It needs no manager, and keeps files that exist.
New files are readable only by their owner. It exits with 1 if a file cannot be written.`,
		Example: "  binnacle token generate credentials/admin credentials/reader credentials/join.default",
		RunE: func(cmd *cobra.Command, files []string) error {
			if len(files) == 0 {
				return exactArgs(1)(cmd, files)
			}
			var results []result
			for _, file := range files {
				_, err := os.Stat(file)
				missing := errors.Is(err, fs.ErrNotExist)
				if missing {
					if err = os.MkdirAll(filepath.Dir(file), 0o700); err == nil {
						err = atomicfile.Write(file, []byte(rand.Text()+rand.Text()+"\n"), 0o600)
					}
				}
				if err != nil {
					return err
				}
				results = append(results, result{file, missing})
			}
			return conn.print(cmd.OutOrStdout(), results, func(w io.Writer) {
				for _, r := range results {
					if r.Created {
						printf(w, "created %s\n", r.File)
					} else {
						printf(w, "kept %s\n", r.File)
					}
				}
			})
		},
	}
}
