package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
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

// printLeftOut names each draft in a line that begins with lead.
func printLeftOut(w io.Writer, lead string, drafts []api.LeftOutDraft) {
	for _, d := range drafts {
		printf(w, "%s revision %d, a draft by %s: %s\n", lead, d.Revision, cmp.Or(d.Author, "somebody"), cmp.Or(d.Message, "no message"))
	}
}

// printLeftOutBy names the drafts that a rollout has left out, except for those that are named already.
func printLeftOutBy(w io.Writer, ro api.Rollout, named []api.LeftOutDraft) {
	drafts := slices.DeleteFunc(slices.Clone(ro.LeftOut), func(d api.LeftOutDraft) bool { return hasDraft(named, d.Revision) })
	if len(drafts) == 0 {
		return
	}
	printLeftOut(w, fmt.Sprintf("rollout %s has left out", ro.ID), drafts)
	printApplyAdvice(w, ro.Group, drafts[0].Revision)
}

func printApplyAdvice(w io.Writer, g binnacle.Group, n binnacle.Revision) {
	printf(w, "apply a draft again with `binnacle config apply %d --group %s`, or drop it with `binnacle config drop %d --group %s`\n", n, g, n, g)
}
