package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/etag"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

func newConfigPull(conn *connection) *cobra.Command {
	var group binnacle.Group
	var revision binnacle.Revision
	var dir string
	cmd := &cobra.Command{
		Use: "pull [FILE]", Short: "Write the current revision to a file, with its original formatting", Args: maxArgs(1),
		Long: `Pull writes the current revision into FILE, or to standard output. Order, spacing and comments
are as they were pushed, also in YAML and TOML, so git shows only what was edited since.
For a flexible configuration it writes the rendered text, or with --sources the templates.`,
		Example: "  binnacle config pull krakend.json && git diff",
		RunE: func(cmd *cobra.Command, args []string) error {
			if dir != "" && len(args) > 0 {
				return usageError{errors.New("specify either FILE or --sources")}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				if dir != "" {
					sources, err := c.Sources(ctx, group, revision)
					if err != nil {
						return err
					}
					if err := writeSources(conn.progress(cmd), dir, sources); err != nil {
						return err
					}
					return conn.done(cmd, result{"dir": dir, "files": slices.Sorted(maps.Keys(sources.Files)), "env": slices.Sorted(maps.Keys(sources.Env))}, "")
				}
				text, tag, err := c.GroupConfig(ctx, group, revision)
				if err != nil {
					return err
				}
				if len(args) == 0 || args[0] == "-" {
					return show(cmd.OutOrStdout(), text)
				}
				if err := os.WriteFile(args[0], text, 0o600); err != nil { // a file that exists keeps its mode
					return err
				}
				return conn.done(cmd, result{"file": args[0], "group": group, "etag": tag}, "wrote revision %s of group %s to %s\n", etag.Parse(tag)[0], group, args[0])
			})
		},
	}
	groupFlag(cmd, &group)
	cmd.Flags().Uint64Var((*uint64)(&revision), "revision", 0, "`REVISION` to write (default: the current one)")
	cmd.Flags().StringVar(&dir, "sources", "", "write the main template and the folders settings, partials and templates into `DIR`")
	return cmd
}

// writeSources writes the files of a flexible configuration, and none outside dir.
// The values of its variables are not written: they do not belong in git.
func writeSources(w io.Writer, dir string, s api.Sources) error {
	if err := krakendfile.CheckSources(s); err != nil {
		return fmt.Errorf("write the sources: %w", err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for _, name := range slices.Sorted(maps.Keys(s.Files)) {
		if err := root.MkdirAll(path.Dir(name), 0o700); err != nil {
			return err
		}
		if err := root.WriteFile(name, []byte(s.Files[name]), 0o600); err != nil {
			return err
		}
		printf(w, "wrote %s\n", path.Join(dir, name))
	}
	if len(s.Env) > 0 {
		printf(w, "the templates read these environment variables: %s\n", strings.Join(slices.Sorted(maps.Keys(s.Env)), ", "))
	}
	return nil
}

func newConfigGit(conn *connection) *cobra.Command {
	var group binnacle.Group
	var off bool
	cmd := &cobra.Command{
		Use: "git [URL]", Short: "Mark a group as managed in git, or show whether it is", Args: maxArgs(1),
		Long: `A group that is managed in git accepts pushes, rollouts and rollbacks, but rejects edits. The web UI
shows its configuration with a link to URL, the web address where it is changed.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			address := cmp.Or(args...)
			if off && address != "" {
				return usageError{errors.New("specify either URL or --off")}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) (err error) {
				if off || address != "" {
					err = c.SetGit(ctx, group, address)
				} else {
					var g api.Group
					g, err = findGroup(ctx, c, group)
					address = g.Git
				}
				if err != nil {
					return err
				}
				if done, err := conn.encode(cmd.OutOrStdout(), api.GitLink{URL: address}); done {
					return err
				}
				if address == "" {
					printf(cmd.OutOrStdout(), "group %s is not managed in git: it can be edited\n", group)
				} else {
					printf(cmd.OutOrStdout(), "group %s is managed in git at %s\n", group, address)
				}
				return nil
			})
		},
	}
	groupFlag(cmd, &group)
	cmd.Flags().BoolVar(&off, "off", false, "stop treating the group as managed in git")
	return cmd
}

func findGroup(ctx context.Context, c *api.Client, name binnacle.Group) (api.Group, error) {
	groups, err := c.Groups(ctx)
	if i := slices.IndexFunc(groups, func(g api.Group) bool { return g.Name == name }); i >= 0 {
		return groups[i], nil
	}
	if err == nil { // the manager says why it is not listed
		_, err = c.Revisions(ctx, name)
	}
	return api.Group{Name: name}, err
}
