package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// draftChoice says what a push does about the drafts whose changes its file lacks.
type draftChoice struct {
	// keep applies them again on top of the file.
	keep bool
}

// ask lets the operator choose if push would leave out somebody else's draft. It ties push to the
// revision that the manager has compared it with.
func (choice *draftChoice) ask(r *review, push *api.NewRevision) error {
	ctx, cancel := context.WithTimeout(r.cmd.Context(), editTimeout)
	defer cancel()
	trial := *push
	trial.DryRun = true
	plan, err := r.c.CreateRevision(ctx, r.group, trial)
	if push.Sources != nil {
		withoutLines(nil, err)
	}
	if err != nil {
		return err
	}
	if plan.Replaces != 0 {
		push.IfMatch = api.RevisionETag(plan.Replaces)
	}
	if !slices.ContainsFunc(plan.LeftOut, func(d api.LeftOutDraft) bool { return !d.Own }) {
		return nil
	}

	w := r.cmd.ErrOrStderr()
	printLeftOut(w, "the push would leave out", plan.LeftOut)
	printf(w, "Keep that work on top of your file (k), leave it out (l), or stop (S)? ")
	var answer string
	err = awaitConsent(r.cmd.Context(), r.timeout, func() (err error) {
		answer, err = bufio.NewReader(r.cmd.InOrStdin()).ReadString('\n')
		return err
	})
	if err != nil {
		return err
	}
	switch strings.ToLower(strings.TrimSpace(answer)) {
	case "k", "keep":
		choice.keep = true
	case "l", "leave":
	default:
		return errEdited
	}
	return nil
}

// settle keeps the drafts that a push has left out, or says how to. A draft that does not fit stays left out.
func (choice draftChoice) settle(ctx context.Context, w io.Writer, c *api.Client, pushed api.CreatedRevision) {
	if len(pushed.LeftOut) == 0 {
		return
	}
	revisions, err := c.Revisions(ctx, pushed.Group)
	if err != nil {
		printf(w, "warning: could not read what has become of the drafts: %v\n", err)
	}
	for _, rev := range revisions {
		if rev.State != api.RevisionLeftOut || !hasDraft(pushed.LeftOut, rev.Number) {
			continue
		}
		if !choice.keep {
			printApplyAdvice(w, pushed.Group, rev.Number)
			return
		}
		kept, err := c.ApplyDraft(ctx, pushed.Group, rev.Number, api.EditOptions{})
		if err != nil {
			printf(w, "warning: revision %d stays left out: %v\n", rev.Number, err)
			continue
		}
		printf(w, "the change of revision %d is kept in revision %d\n", rev.Number, kept.Number)
	}
}

func hasDraft(drafts []api.LeftOutDraft, n binnacle.Revision) bool {
	return slices.ContainsFunc(drafts, func(d api.LeftOutDraft) bool { return d.Revision == n })
}

// askBeforeUndoing lets the operator decide if a rollout of revision n would go back over somebody else's change.
func (r *rolloutFlags) askBeforeUndoing(ctx context.Context, n binnacle.Revision) error {
	if !r.review.isAttended() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	plan, err := r.review.c.RolloutPlan(ctx, r.review.group, n)
	if p, refused := errors.AsType[*api.Problem](err); refused && p.Status == http.StatusNotFound { // by a manager of 0.10
		return nil
	}
	drafts := slices.DeleteFunc(plan.LeftOut, func(d api.LeftOutDraft) bool { return d.Own || hasDraft(r.named, d.Revision) })
	plan.Undoes = slices.DeleteFunc(plan.Undoes, func(d api.LeftOutDraft) bool { return hasDraft(r.named, d.Revision) })
	if err != nil || len(plan.Undoes)+len(drafts) == 0 {
		return err
	}
	printLeftOut(r.review.cmd.ErrOrStderr(), "! the rollout would undo", plan.Undoes)
	printLeftOut(r.review.cmd.ErrOrStderr(), "! the rollout would leave out", drafts)
	r.named = slices.Concat(r.named, plan.Undoes, drafts)
	return r.review.ask(nil)
}

// printLeftOut names each change in a line that begins with lead.
func printLeftOut(w io.Writer, lead string, drafts []api.LeftOutDraft) {
	for _, d := range drafts {
		what := "a draft"
		if d.Live {
			what = "a live change"
		}
		printf(w, "%s revision %d, %s by %s: %s\n", lead, d.Revision, what, cmp.Or(d.Author, "somebody"), cmp.Or(d.Message, "no message"))
		if d.Loses != "" {
			printf(w, "! going on without revision %d %s\n", d.Revision, d.Loses)
		}
	}
}

// printLeftOutBy names the changes that a rollout undoes or has left out, except for those that are named already.
func printLeftOutBy(w io.Writer, ro api.Rollout, named []api.LeftOutDraft) {
	isNamed := func(d api.LeftOutDraft) bool { return hasDraft(named, d.Revision) }
	printLeftOut(w, fmt.Sprintf("rollout %s undoes", ro.ID), slices.DeleteFunc(slices.Clone(ro.Undoes), isNamed))
	waiting := slices.DeleteFunc(slices.Clone(ro.LeftOut), isNamed)
	if len(waiting) == 0 {
		return
	}
	first := waiting[0].Revision
	printLeftOut(w, fmt.Sprintf("rollout %s has left out", ro.ID), slices.DeleteFunc(waiting, func(d api.LeftOutDraft) bool { return d.Live }))
	printApplyAdvice(w, ro.Group, first)
}

func printApplyAdvice(w io.Writer, g binnacle.Group, n binnacle.Revision) {
	printf(w, "apply a change again with `binnacle config apply %d --group %s`, or drop it with `binnacle config drop %d --group %s`\n", n, g, n, g)
}
