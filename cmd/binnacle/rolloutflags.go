package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/findings"
)

// rolloutFlags are the flags of commands that start a rollout.
type rolloutFlags struct {
	strategy       string
	steps          string
	maxUnavailable int
	expect, accept []string
	queue          bool
	yes            bool
	timeout        time.Duration
	inconclusive   string
	wait, noWait   bool
	skipPreview    string

	// isStart is set for "rollout start", where an empty strategy is left to the manager. Elsewhere it means no rollout.
	isStart bool

	review *review // set by prepareReview
	// named has the left-out drafts that the command has named already.
	named []api.LeftOutDraft
	// keepsDrafts says that the command will apply them again.
	keepsDrafts bool
}

const expectUsage = "intended effects that must not fail the rollout (`LIST`): authentication, a reason such as rate_limit, empty, redirects, slow, failed_calls or anything"

func (r *rolloutFlags) register(f *pflag.FlagSet) {
	f.StringVar(&r.steps, "steps", "", "rollout steps with their bake times (`LIST`), e.g. 1/2m,10%/2m,50%/2m,100%/5m, which is close to the default")
	f.IntVar(&r.maxUnavailable, "max-unavailable", 0, "at most this `NUMBER` of nodes apply the revision at the same time (default a quarter of the group)")
	f.StringSliceVar(&r.expect, "expect", nil, expectUsage)
	f.BoolVar(&r.queue, "queue", false, "wait for the group's running rollout to finish instead of superseding it")
	f.BoolVarP(&r.yes, "yes", "y", false, yesUsage)
	f.StringVar(&r.skipPreview, "skip-preview", "", skipPreviewUsage)
	inconclusiveFlag(f, &r.inconclusive)
	f.DurationVar(&r.timeout, "timeout", 0, "stop waiting after this `DURATION`; the rollout continues (default 5m, in steps 2h)")
	f.BoolVar(&r.wait, "wait", true, "wait for the rollout to finish")
	f.BoolVar(&r.noWait, "no-wait", false, "the same as --wait=false")
}

// follows reports whether the command waits for its rollout.
func (r *rolloutFlags) follows() bool { return r.wait && !r.noWait }

func (r *rolloutFlags) mayGoInSteps() bool {
	return r.strategy == "steps" || r.isStart && r.strategy == ""
}

// follower returns the one that the flags ask for.
func (r *rolloutFlags) follower(cmd *cobra.Command) follower {
	f := follower{inconclusive: r.inconclusive, waitsForNodes: cmd.Flags().Changed("timeout")}
	if f.inconclusive == "" && hasTerminal(cmd) && !runsInPipeline() {
		f.inconclusive = "ask"
	}
	return f
}

// waitFor is how long to follow a rollout.
func (r *rolloutFlags) waitFor(cmd *cobra.Command) time.Duration {
	switch {
	case cmd.Flags().Changed("timeout"):
		return r.timeout
	case r.mayGoInSteps():
		return 2 * time.Hour
	}
	return 5 * time.Minute
}

// request is what the flags ask for.
func (r *rolloutFlags) request(n binnacle.Revision) (api.NewRollout, error) {
	req := api.NewRollout{Revision: n, Strategy: r.strategy, MaxUnavailable: r.maxUnavailable, Expect: r.expect, SkipPreview: r.skipPreview}
	req.Accept = r.accept
	if err := findings.CheckAcceptances(r.accept); err != nil {
		return req, usageError{fmt.Errorf("--accept: %w", err)}
	}
	if r.queue {
		req.WhenBusy = "queue"
	}
	if r.strategy != "all" && !r.mayGoInSteps() {
		return req, usageError{fmt.Errorf("unknown rollout strategy %q: want all or steps", r.strategy)}
	}
	if err := checkInconclusive(r.inconclusive); err != nil {
		return req, err
	}
	if r.steps == "" {
		return req, nil
	}
	if !r.mayGoInSteps() {
		return req, usageError{errors.New("--steps requires the strategy steps")}
	}
	req.Strategy = "steps"
	var err error
	if req.Steps, err = api.ParseSteps(r.steps); err != nil {
		return req, usageError{fmt.Errorf("--steps: %w", err)}
	}
	return req, nil
}

// prepareReview must be called before start.
func (r *rolloutFlags) prepareReview(cmd *cobra.Command, c *api.Client, g binnacle.Group) {
	r.review = &review{cmd: cmd, c: c, group: g, yes: r.yes, timeout: r.waitFor(cmd), skip: r.skipPreview != "", accepted: r.accept}
}

// start shows what changes, and starts the rollout. It sets a revision aside if it refuses it.
func (r *rolloutFlags) start(ctx context.Context, w io.Writer, c *api.Client, g binnacle.Group, n binnacle.Revision) (api.Rollout, error) {
	ro, err := r.startReviewed(ctx, w, c, g, n)
	printWaiver(w, ro)
	printLeftOutBy(w, ro, r.named)
	return ro, r.review.setAside(n, err)
}

func (r *rolloutFlags) startReviewed(ctx context.Context, w io.Writer, c *api.Client, g binnacle.Group, n binnacle.Revision) (api.Rollout, error) {
	req, err := r.request(n)
	if err != nil {
		return api.Rollout{}, err
	}
	r.review.noteTarget(ctx)
	if !r.queue { // A rollout that queues is meant to follow whatever comes before it.
		req.From = r.review.target
	}
	d, err := c.Diff(ctx, g, 0, n)
	if err != nil {
		return api.Rollout{}, err
	}
	if d.From != n {
		printDiff(w, d)
	}
	if err := r.review.ofRemovals(d); err != nil {
		return api.Rollout{}, err
	}
	if err := r.askBeforeUndoing(ctx, n); err != nil {
		return api.Rollout{}, err
	}
	// The first try has no consent, so that the manager says what needs it.
	ro, err := c.StartRollout(ctx, g, req)
	if refusal := lostProtection(err); refusal != nil {
		if err := r.review.ofLosses(refusal); err != nil {
			return ro, err
		}
		req.Consent = true
		return c.StartRollout(ctx, g, req)
	}
	if !r.review.isDemanded(ctx, err) {
		return ro, err
	}
	hasAccepted := r.review.skip // as by --preview with --accept
	if err := r.review.ofRevision(n); err != nil {
		return ro, err
	}
	req.Consent = r.review.consented || hasAccepted || r.yes
	return c.StartRollout(ctx, g, req)
}

var atOnceReasons = map[api.AtOnceReason]string{
	api.AtOnceWayBack:       "it is a way back",
	api.AtOnceRestore:       "it is a choice after a restore",
	api.AtOnceFirstRevision: "it is the group's first",
	api.AtOnceUnchanged:     "the group has it already",
	api.AtOnceNoNodes:       "the group has no node that could be a canary",
	api.AtOnceNoRequests:    "the group has had no requests in the last hour, which a gate would need",
}

// printWaiver says which of the usual checks are waived for a rollout, and why.
func printWaiver(w io.Writer, ro api.Rollout) {
	if ro.PreviewWaived != "" {
		printf(w, "the required preview was waived, because %s\n", ro.PreviewWaived)
	}
	if why := atOnceReasons[ro.AtOnce]; why != "" {
		printf(w, "all nodes get the revision at once, because %s\n", why)
	}
	if ro.WayBack {
		printf(w, "this is a way back, because a rollback leads to the same content: new 401s and 403s do not fail it\n")
	}
}

// printStarted reports a rollout that the command does not follow.
func printStarted(w io.Writer, ro api.Rollout) {
	printf(w, "rollout %s is %s: follow it with `binnacle rollout watch %s`\n", ro.ID, ro.State, ro.ID)
	if ro.State == api.RolloutQueued {
		printf(w, "it is %s\n", ro.Reason)
	}
}
