package main

import (
	"cmp"
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
)

// result is the JSON of a command that has no response of the API to show.
type result map[string]any

// pushResult is the JSON of config push. It has the fields of the steps that took place.
type pushResult struct {
	// Pushed is false for a dry run, and if a preview, --keep-edits or --if-no-revision stopped the push.
	Pushed bool `json:"pushed"`
	*api.CreatedRevision
	Diff    *api.Diff    `json:"diff,omitempty"`
	Preview *api.Preview `json:"preview,omitempty"`
	Rollout *api.Rollout `json:"rollout,omitempty"`
}

// done prints the result of a command: v for programs, or a message for people.
func (c *connection) done(cmd *cobra.Command, v any, format string, args ...any) error {
	encoded, err := c.encode(cmd.OutOrStdout(), v)
	if !encoded {
		_, err = printf(cmd.OutOrStdout(), format, args...)
	}
	return err
}

// progress returns where messages for people go. With JSON or YAML that is standard error, so
// that standard output holds one document.
func (c *connection) progress(cmd *cobra.Command) io.Writer {
	if c.output == "table" {
		return cmd.OutOrStdout()
	}
	return cmd.ErrOrStderr()
}

// follow follows a rollout to its end. For programs it then prints the rollout, also a failed one.
func (c *connection) follow(ctx context.Context, cmd *cobra.Command, client *api.Client, f follower, ro api.Rollout) error {
	ro, failure := f.follow(ctx, c.progress(cmd), client, ro)
	_, err := c.encode(cmd.OutOrStdout(), ro)
	return cmp.Or(failure, err)
}
