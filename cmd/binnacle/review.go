package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/findings"
)

const (
	yesUsage         = "roll out without a question, even if an endpoint that has traffic is removed or a required preview finds harm"
	skipPreviewUsage = "roll out without a preview, even if the group requires one; the audit log keeps this `TEXT` as the reason"
)

var errNoConsent = errors.New("nothing was rolled out")

// review is the preview and the question before a rollout. It happens in a terminal, and in a group
// that requires it.
type review struct {
	cmd   *cobra.Command
	c     *api.Client
	group binnacle.Group
	yes   bool
	// timeout bounds the wait for an answer.
	timeout time.Duration
	// skip leaves out the preview, because it has run or is not wanted.
	skip bool
	// demanded is set once the manager has refused the rollout. consented is set once harm was accepted.
	demanded, consented bool
}

// isAttended reports whether a person can see and answer a question.
func (r *review) isAttended() bool {
	return !r.yes && !runsInPipeline() && hasTerminal(r.cmd)
}

// isDemanded reports whether err may be the refusal of a group that requires a review.
func (r *review) isDemanded(ctx context.Context, err error) bool {
	p, refused := errors.AsType[*api.Problem](err)
	if !refused || p.Status != http.StatusConflict {
		return false
	}
	g, err := findGroup(ctx, r.c, r.group)
	r.demanded = err == nil && g.RequirePreview
	return r.demanded
}

// ofConfig reviews a whole configuration.
func (r *review) ofConfig(config []byte) error {
	ctx, cancel := context.WithTimeout(r.cmd.Context(), editTimeout)
	defer cancel()
	d, err := r.c.DiffConfig(ctx, r.group, config)
	if p, ok := errors.AsType[*api.Problem](err); ok && p.Status == http.StatusNotFound { // the push creates or refuses the group
		return nil
	}
	if err != nil {
		return err
	}
	return r.run(d, func() (api.Preview, error) {
		return r.c.StartPreview(ctx, r.group, config, api.PreviewOptions{NoLiveCalls: true})
	})
}

// ofRevision reviews a stored revision.
func (r *review) ofRevision(n binnacle.Revision) error {
	ctx, cancel := context.WithTimeout(r.cmd.Context(), callTimeout)
	defer cancel()
	rev, err := r.c.Revision(ctx, r.group, n)
	if err != nil {
		return err
	}
	config, err := r.c.ConfigBytes(ctx, rev.SHA256)
	if err != nil {
		return err
	}
	return r.ofConfig(config)
}

// ofEdit reviews the result of an edit.
func (r *review) ofEdit(send sendEdit, o api.EditOptions) error {
	ctx, cancel := context.WithTimeout(r.cmd.Context(), editTimeout)
	defer cancel()
	o.DryRun, o.Diff = true, true
	tried, err := send(ctx, r.c, o)
	if err != nil || tried.Diff == nil {
		return err
	}
	return r.run(*tried.Diff, func() (api.Preview, error) {
		o.Diff, o.Preview = false, true
		tried, err := send(ctx, r.c, o)
		if p, ok := errors.AsType[*api.Problem](err); ok && p.Status == http.StatusBadRequest {
			printf(r.cmd.ErrOrStderr(), "warning: this manager is too old to preview an edit without live calls\n")
			err = nil
		}
		return *cmp.Or(tried.Preview, &api.Preview{}), err
	})
}

// run previews the change d, and returns nil if it is harmless or has the operator's consent.
func (r *review) run(d api.Diff, start func() (api.Preview, error)) (err error) {
	var p api.Preview
	changes := len(d.Endpoints)+len(d.Service) > 0
	if !r.skip && d.From != 0 && (changes || r.demanded) {
		if p, err = r.preview(start); err != nil {
			return err
		}
		r.skip = true
	}
	harms := findings.Harms(d, p.Verdict)
	if len(harms) == 0 || r.yes || r.consented {
		r.consented = r.consented || len(harms) > 0
		return nil
	}
	for _, harm := range harms {
		printf(r.cmd.ErrOrStderr(), "! the change %s\n", harm)
	}
	if hasUnsentCalls(p) {
		printf(r.cmd.ErrOrStderr(), "Calls that differ were not sent. With --preview, the reads among them are sent and compared.\n")
	}
	if !r.isAttended() {
		return fmt.Errorf("%w, because group %s requires consent to that; if it is intended, add --yes", errNoConsent, r.group)
	}
	ask := func() error { return confirm(r.cmd, "Roll it out to group "+string(r.group)+"?") }
	if err := awaitConsent(r.cmd.Context(), r.timeout, ask); err != nil {
		return err
	}
	r.consented = true
	return nil
}

func hasUnsentCalls(p api.Preview) bool {
	for _, e := range p.Endpoints {
		for _, d := range e.Differences {
			if d.Unsent {
				return true
			}
		}
	}
	return false
}

func (r *review) preview(start func() (api.Preview, error)) (api.Preview, error) {
	p, err := start()
	if err != nil || p.ID == "" {
		return p, err
	}
	ctx, cancel := context.WithTimeout(r.cmd.Context(), editTimeout)
	defer cancel()
	p, err = awaitOrStop(ctx, r.cmd, r.c, p)
	if err != nil {
		return p, err
	}
	return p, new(previewFlags).print(r.cmd.ErrOrStderr(), p)
}

func newConfigRequirePreview(conn *connection) *cobra.Command {
	var group binnacle.Group
	var off bool
	cmd := &cobra.Command{
		Use: "require-preview", Short: "Require a preview before each rollout of a group", Args: noArgs,
		Long: `Require-preview makes the manager refuse a rollout that had no preview, or that breaks something or removes
a protection without consent. Pushes and edits then run the preview by themselves, also in scripts, where
--yes gives the consent. Rollbacks, first revisions and groups whose nodes cannot preview are exempt.`,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			if err := c.RequirePreview(ctx, group, !off); err != nil {
				return err
			}
			verb := "requires"
			if off {
				verb = "does not require"
			}
			return conn.done(cmd, result{"group": group, "require_preview": !off}, "group %s %s a preview before each rollout\n", group, verb)
		}),
	}
	groupFlag(cmd, &group)
	cmd.Flags().BoolVar(&off, "off", false, "allow rollouts without a preview again")
	return cmd
}
