package main

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// editTimeout bounds one edit, which waits for the validation of those before it.
const editTimeout = 5 * time.Minute

// editFlags are the flags of all commands that edit the current revision.
type editFlags struct {
	api.EditOptions
	group          binnacle.Group
	expect, accept []string
	yes, wait      bool
	preview        bool
	inconclusive   string
}

func groupFlag(cmd *cobra.Command, g *binnacle.Group) {
	cmd.Flags().StringVar((*string)(g), "group", string(binnacle.DefaultGroup), "`GROUP` that the configuration belongs to")
}

func (e *editFlags) register(cmd *cobra.Command) *cobra.Command {
	groupFlag(cmd, &e.group)
	f := cmd.Flags()
	f.StringVarP(&e.Message, "message", "m", "", "description of the change, stored with the revision (`TEXT`)")
	f.BoolVar(&e.DryRun, "dry-run", false, "validate and compare, but store nothing")
	f.StringVar(&e.Rollout, "rollout", "", "roll out the edit, together with other pending edits: `STRATEGY` all or steps")
	f.StringVar(&e.Steps, "steps", "", "rollout steps with their bake times (`LIST`), e.g. 1/2m,50%/2m,100%/5m")
	f.StringSliceVar(&e.expect, "expect", nil, expectUsage)
	f.BoolVar(&e.SkipQueue, "skip-queue", false, "in an emergency: edit the revision that the group runs, and roll it out now, replacing running and queued rollouts")
	f.BoolVar(&e.wait, "wait", false, "wait for the rollout to finish")
	inconclusiveFlag(f, &e.inconclusive)
	f.BoolVarP(&e.yes, "yes", "y", false, yesUsage)
	f.StringArrayVar(&e.accept, "accept", nil, acceptUsage)
	f.StringVar(&e.SkipPreview, "skip-preview", "", skipPreviewUsage)
	f.BoolVar(&e.preview, "preview", false, previewUsage)
	cmd.PreRunE = func(*cobra.Command, []string) error {
		e.Expect = strings.Join(e.expect, ",")
		if e.Rollout == "" && (e.Expect != "" || e.SkipQueue) {
			return usageError{errors.New("--expect and --skip-queue require --rollout")}
		}
		if e.Rollout == "" && (e.Steps != "" || e.wait) {
			return usageError{errors.New("--steps and --wait require --rollout")}
		}
		e.Accept = strings.Join(e.accept, "\n")
		if e.Rollout == "" && e.Accept != "" {
			return usageError{errors.New("--accept requires --rollout")}
		}
		if e.Rollout == "" && e.preview {
			return usageError{errors.New("--preview requires --rollout")}
		}
		_, err := (&rolloutFlags{strategy: cmp.Or(e.Rollout, "all"), steps: e.Steps, accept: e.accept, inconclusive: e.inconclusive}).request(0)
		return err
	}
	return cmd
}

// sendEdit makes one call that edits.
type sendEdit func(context.Context, *api.Client, api.EditOptions) (api.Edited, error)

// run makes an edit and reports on it.
func (e *editFlags) run(cmd *cobra.Command, conn *connection, send sendEdit) error {
	c, err := conn.client()
	if err != nil {
		return err
	}
	edited, err := e.submit(cmd, c, send)
	if err != nil {
		return err
	}
	return e.report(cmd, conn, c, edited)
}

// submit makes an edit, after the review of its rollout if one is due.
func (e *editFlags) submit(cmd *cobra.Command, c *api.Client, send sendEdit) (api.Edited, error) {
	r := &review{cmd: cmd, c: c, group: e.group, yes: e.yes, timeout: editTimeout, liveCalls: e.preview, skip: e.SkipPreview != "", accepted: e.accept}
	rollsOut := e.Rollout != "" && !e.DryRun
	if rollsOut && (e.preview || !e.SkipQueue && r.isAttended()) {
		if err := r.ofEdit(send, e.EditOptions); err != nil {
			return api.Edited{}, err
		}
	}
	reviewed := *e
	reviewed.yes = e.yes || r.consented
	edited, err := reviewed.sendChecked(cmd, c, send)
	if refusal := lostProtection(err); refusal != nil {
		if err := r.ofLosses(refusal); err != nil {
			return api.Edited{}, err
		}
		reviewed.Consent = true
		return reviewed.sendChecked(cmd, c, send)
	}
	if !rollsOut || !r.isDemanded(cmd.Context(), err) {
		return edited, err
	}
	if err := r.ofEdit(send, e.EditOptions); err != nil {
		return api.Edited{}, err
	}
	reviewed.Consent = r.consented
	return reviewed.sendChecked(cmd, c, send)
}

// sendChecked makes an edit, unless its rollout would take traffic away unasked.
func (e *editFlags) sendChecked(cmd *cobra.Command, c *api.Client, send sendEdit) (api.Edited, error) {
	ctx, cancel := context.WithTimeout(cmd.Context(), editTimeout)
	defer cancel()
	if e.DryRun || e.Rollout != "" && !e.yes {
		o := e.EditOptions
		o.DryRun, o.Diff = true, true
		tried, err := send(ctx, c, o)
		if err != nil || e.DryRun {
			return tried, err
		}
		if tried.Diff != nil && !isBlocked(tried) {
			if err := (&review{accepted: e.accept}).ofRemovals(*tried.Diff); err != nil {
				printDiff(cmd.ErrOrStderr(), *tried.Diff)
				printDrafts(cmd.ErrOrStderr(), tried.Drafts)
				return tried, err
			}
		}
	}
	return send(ctx, c, e.EditOptions)
}

// report prints what came of an edit, and follows its rollout if asked to.
func (e *editFlags) report(cmd *cobra.Command, conn *connection, c *api.Client, edited api.Edited) error {
	for _, f := range edited.Warnings {
		printf(cmd.ErrOrStderr(), "warning: %s\n", f)
	}
	out := cmd.OutOrStdout()
	if done, err := conn.encode(out, edited); err != nil {
		return err
	} else if done {
		out = io.Discard
	}
	if edited.Diff != nil {
		printDiff(out, *edited.Diff)
	}
	printImpacts(out, edited.ImpactList)
	printDrafts(conn.progress(cmd), edited.Drafts)
	for _, loss := range edited.Drops {
		printf(conn.progress(cmd), "! compared with the drafts, the edit %s\n", loss.Text)
	}
	switch {
	case e.DryRun:
		printf(out, "the edit is valid; nothing was stored\n")
		return nil
	case edited.Unchanged:
		printf(out, "nothing changed: group %s stays at revision %d\n", edited.Group, edited.Number)
	default:
		printf(out, "revision %d of group %s: %s\n", edited.Number, edited.Group, edited.Message)
	}
	if edited.Rollout != nil {
		printWaiver(out, *edited.Rollout)
		printLeftOutBy(conn.progress(cmd), *edited.Rollout, nil)
	}
	switch ro := edited.Rollout; {
	case ro != nil && e.wait:
		_, err := (&rolloutFlags{inconclusive: e.inconclusive}).follower(cmd).follow(cmd.Context(), out, c, *ro)
		return err
	case ro != nil:
		printStarted(out, *ro)
	case !edited.Unchanged:
		printf(out, "no node was changed: start a rollout with `binnacle rollout start %d --group %s`\n", edited.Number, edited.Group)
	}
	return nil
}
