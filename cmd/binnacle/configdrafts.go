package main

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

func newConfigDrop(conn *connection) *cobra.Command {
	var group binnacle.Group
	cmd := &cobra.Command{
		Use: "drop REVISION", Short: "Keep a draft out of later edits", Args: exactArgs(1),
		Long: `A draft is a revision that was stored without a rollout, and that the next edit carries. Drop sets it
aside together with the edits on top of it, so that the next edit builds on the revision before it.
They stay in the history, and "binnacle rollout start" can still roll them out.

Drop also takes a draft that was left out off the status.`,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			n, err := parseRevision(args[0])
			if err != nil {
				return err
			}
			if err := c.DropDraft(ctx, group, n); err != nil {
				return err
			}
			g, err := findGroup(ctx, c, group)
			if err != nil {
				return err
			}
			return conn.done(cmd, result{"group": group, "set_aside": n, "current": g.Current},
				"revision %d is set aside: the next edit builds on revision %d\n", n, g.Current)
		}),
	}
	groupFlag(cmd, &group)
	return cmd
}

func newConfigApply(conn *connection) *cobra.Command {
	var edit editFlags
	cmd := &cobra.Command{
		Use: "apply REVISION", Short: "Apply a change again that a push, a rollout or a rollback has left out", Args: exactArgs(1),
		Long: `Apply makes the draft's own change in the current revision, without the changes of the revisions that
the draft was based on. It is an edit like any other, and its rollout needs consent anew. If both
have changed the same value, nothing is stored.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			n, err := parseRevision(args[0])
			if err != nil {
				return err
			}
			return edit.run(cmd, conn, func(ctx context.Context, c *api.Client, o api.EditOptions) (api.Edited, error) {
				return c.ApplyDraft(ctx, edit.group, n, o)
			})
		},
	}
	return edit.register(cmd)
}

// maxHarmlessDrafts is how many of the newest drafts an edit names even if they are harmless.
const maxHarmlessDrafts = 10

// printDrafts names the drafts that an edit carries, and their harms.
func printDrafts(w io.Writer, drafts []api.Draft) {
	earlier := max(len(drafts)-maxHarmlessDrafts, 0)
	if earlier > 0 {
		printf(w, "the edit carries %s from revision %d to %d, and these:\n", words.Count(earlier, "draft"), drafts[0].Revision, drafts[earlier-1].Revision)
	}
	for i, d := range drafts {
		verb := "carries"
		if d.Undone {
			verb = "lacks all or part of"
		}
		if i >= earlier {
			printf(w, "the edit %s revision %d, a draft by %s: %s\n", verb, d.Revision, cmp.Or(d.Author, "somebody"), cmp.Or(d.Message, "no message"))
		}
		for _, harm := range d.Harms {
			printf(w, "! revision %d %s\n", d.Revision, harm)
		}
	}
}

// isBlocked reports whether the manager will refuse the rollout of an edit for a draft, so that no question can help.
func isBlocked(tried api.Edited) bool {
	return slices.ContainsFunc(tried.Drafts, func(d api.Draft) bool { return d.Blocks })
}
