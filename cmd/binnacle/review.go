package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/findings"
)

const (
	yesUsage         = "roll out without a question, even if a protection is lost, an endpoint that has traffic is removed, or a required preview finds harm"
	acceptUsage      = "accept this `LOSS` or other effect that needs consent, such as 'protection_lost:GET /orders', or all of one kind; repeatable"
	previewUsage     = "first try the change on copies of live requests, and repeat the reads that differ against backends"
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
	// liveCalls is set by --preview. The review then also happens in a script.
	liveCalls bool
	// demanded is set once the manager has refused the rollout. consented is set once harm was accepted.
	demanded, consented bool
	// accepted has the acceptances of effects, from --accept and from the answers to questions.
	accepted []string
	// target is the revision that the rollout is meant to replace. It is nil until it is known.
	target *binnacle.Revision
}

// noteTarget reads what a rollout would replace now, unless that is known. It is called before anything is
// compared, so that the manager refuses the rollout if somebody else starts one meanwhile.
func (r *review) noteTarget(ctx context.Context) {
	if r.target != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	g, _ := findGroup(ctx, r.c, r.group) // The group may be new. The calls that follow report any other failure.
	r.target = g.Target
}

// isAttended reports whether a person can see and answer a question.
func (r *review) isAttended() bool {
	return !r.yes && !runsInPipeline() && hasTerminal(r.cmd)
}

// isWanted reports whether the review comes first, even if the manager does not demand it.
func (r *review) isWanted() bool { return r.liveCalls || r.isAttended() }

// isDemanded reports whether err may be the refusal of a group that requires a review.
func (r *review) isDemanded(ctx context.Context, err error) bool {
	p, refused := errors.AsType[*api.Problem](err)
	if !refused || p.Status != http.StatusConflict || p.Type == api.ProblemHarmfulDraft || p.Type == api.ProblemOtherRevision {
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
		return r.c.StartPreview(ctx, r.group, config, api.PreviewOptions{NoLiveCalls: !r.allowsLiveCalls(ctx)})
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
	if err != nil || tried.Diff == nil || isBlocked(tried) {
		return err
	}
	if r.isAttended() { // A script gets them with the result.
		printDrafts(r.cmd.ErrOrStderr(), tried.Drafts)
	}
	return r.run(*tried.Diff, func() (api.Preview, error) {
		o.Diff, o.Preview, o.LiveCalls = false, true, r.allowsLiveCalls(ctx)
		tried, err := send(ctx, r.c, o)
		return *cmp.Or(tried.Preview, &api.Preview{}), err
	})
}

// run previews the change d, and returns nil if it is harmless or has the operator's consent.
func (r *review) run(d api.Diff, start func() (api.Preview, error)) (err error) {
	var p api.Preview
	changes := len(d.Endpoints)+len(d.Service) > 0
	if !r.skip && d.From != 0 && (changes || r.demanded) {
		if !r.demanded && !r.liveCalls {
			printf(r.cmd.ErrOrStderr(), "previewing the change first; in an emergency, press Ctrl-C and add --yes\n")
		}
		if p, err = r.preview(start); err != nil {
			return err
		}
		r.skip = true
	}
	effects := findings.Unaccepted(findings.NeedingConsent(d), r.accepted)
	harms := findings.Harms(effects, p.Verdict)
	if len(harms) == 0 || r.yes || r.consented {
		r.consented = r.consented || len(harms) > 0
		return nil
	}
	for _, harm := range harms {
		printf(r.cmd.ErrOrStderr(), "! the change %s\n", harm)
	}
	if findings.LacksLiveCalls(&p) {
		printf(r.cmd.ErrOrStderr(), "Calls that differ were not sent. With --preview, the reads among them are sent and compared. `binnacle config require-preview --live-calls` allows that for the group.\n")
	}
	if !r.isAttended() {
		return r.refusal(p, effects)
	}
	if err := r.ask(effects); err != nil {
		return err
	}
	r.consented = true
	return nil
}

// ofRemovals refuses a change that removes an endpoint in use without consent. The refusal also names the losses, for
// which the manager would refuse it next.
func (r *review) ofRemovals(d api.Diff) error {
	isRemoval := func(i api.Impact) bool { return i.Kind == api.ImpactEndpointRemoved }
	effects := findings.Unaccepted(findings.NeedingConsent(d), r.accepted)
	if r.yes || r.consented || !slices.ContainsFunc(effects, isRemoval) {
		return nil
	}
	effects = slices.DeleteFunc(effects, func(i api.Impact) bool { return !isRemoval(i) && !findings.IsLoss(i) })
	return fmt.Errorf("%w, because the change %s; if that is intended, add %s, or --yes",
		errNoConsent, findings.DescribeLosses(effects), findings.AcceptFlags(effects))
}

// ask returns nil once the operator has consented to what was printed, which includes some effects.
func (r *review) ask(effects []api.Impact) error {
	ask := func() error { return confirm(r.cmd, "Roll it out to group "+string(r.group)+"?") }
	if err := awaitConsent(r.cmd.Context(), r.timeout, ask); err != nil {
		return err
	}
	r.accepted = append(r.accepted, findings.Acceptances(effects)...)
	return nil
}

// lostProtection returns the problem in err if the manager has refused a rollout for its losses, and otherwise nil.
func lostProtection(err error) *api.Problem {
	if p, refused := errors.AsType[*api.Problem](err); refused && p.Type == api.ProblemLostProtection {
		return p
	}
	return nil
}

// ofLosses returns nil if all the losses that the manager has refused have the operator's consent.
func (r *review) ofLosses(refusal *api.Problem) error {
	isAnswered := len(refusal.Losses) > 0 && len(findings.Unaccepted(refusal.Losses, r.accepted)) == 0
	switch {
	case r.yes || isAnswered:
		return nil
	case !r.isAttended():
		return fmt.Errorf("%w: %s", errNoConsent, refusal.Error())
	}
	for _, loss := range refusal.Losses {
		printf(r.cmd.ErrOrStderr(), "! the change %s\n", loss.Text)
	}
	return r.ask(refusal.Losses)
}

// refusal returns the error for a preview and some effects that nobody can be asked about.
func (r *review) refusal(p api.Preview, effects []api.Impact) error {
	why := "the change needs consent"
	if r.demanded {
		why = fmt.Sprintf("group %s requires consent to that", r.group)
	}
	switch {
	case p.Verdict != api.PreviewBreaking:
		return fmt.Errorf("%w, because %s; if it is intended, add %s, or --yes", errNoConsent, why, findings.AcceptFlags(effects))
	case findings.LacksLiveCalls(&p):
		return fmt.Errorf("%w, because %s; to compare the calls that differ, add --preview; to accept the change untested, add --yes", errNoConsent, why)
	}
	return fmt.Errorf("%w, because %s; if it is intended, add --yes", errNoConsent, why)
}

// allowsLiveCalls reports whether the preview may repeat reads against backends.
func (r *review) allowsLiveCalls(ctx context.Context) bool {
	if r.liveCalls {
		return true
	}
	g, err := findGroup(ctx, r.c, r.group)
	return err == nil && g.PreviewLiveCalls
}

// setAside tells the manager if err has refused revision n, so that no later edit carries it. It returns err.
func (r *review) setAside(n binnacle.Revision, err error) error {
	isBehind := r.target != nil && n < *r.target // Edits build on the newer one in any case.
	if !errors.Is(err, errNoConsent) || isBehind {
		return err
	}
	ctx, cancel := context.WithTimeout(r.cmd.Context(), callTimeout)
	defer cancel()
	if failure := r.c.SetAside(ctx, r.group, n); failure != nil {
		printf(r.cmd.ErrOrStderr(), "warning: could not set revision %d aside, so later edits may carry it: %v\n", n, failure)
	} else {
		printf(r.cmd.ErrOrStderr(), "revision %d is set aside: edits do not build on it\n", n)
	}
	return err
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
	var off, liveCalls bool
	cmd := &cobra.Command{
		Use: "require-preview", Short: "Require a preview before each rollout of a group", Args: noArgs,
		Long: `Require-preview makes the manager refuse a rollout that had no preview, or that breaks something
without consent. Pushes and edits then run the preview by themselves, also in scripts, where
--yes gives the consent. That of an edit does not cover the drafts that the edit carries. While the nodes
are away or serve nothing, the preview is waived, but consent is not. A push of what a rollback would choose
needs no preview, and consent only if it loses a protection or a check. Rollbacks, first revisions and groups
whose nodes never could preview are otherwise exempt.

With --live-calls, that preview sends the reads that differ to the backends, so that a moved path or a renamed
host needs no consent.`,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			if off && liveCalls {
				return usageError{errors.New("specify --off or --live-calls, not both")}
			}
			if liveCalls {
				if err := c.RequireLivePreview(ctx, group); err != nil {
					return err
				}
				return conn.done(cmd, result{"group": group, "require_preview": true, "preview_live_calls": true}, "group %s requires a preview with live calls before each rollout\n", group)
			}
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
	cmd.Flags().BoolVar(&liveCalls, "live-calls", false, "let the required preview send a GET or HEAD to a backend if its call differs from the running revision's")
	return cmd
}
