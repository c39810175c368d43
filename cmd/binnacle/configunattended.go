package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// errEdited stops a push that would overwrite somebody else's revision.
var errEdited = errors.New("nothing was pushed")

// errOtherLabel delays a push until the nodes that are being replaced have left.
var errOtherLabel = errors.New("a node of the group has another label")

// unattendedFlags are the flags of a push that a pipeline or a Job repeats.
type unattendedFlags struct {
	keepEdits, ifNoRevision bool
	git                     string
	labels                  map[string]string
	patience                patience
}

func (u *unattendedFlags) register(f *pflag.FlagSet) {
	f.DurationVar((*time.Duration)(&u.patience), "wait-for-manager", 0, "keep retrying for this `DURATION` while no manager responds, has a quorum or knows the token")
	f.StringToStringVar(&u.labels, "wait-for-label", nil, "push only when no live node of the group has another value for the label `KEY=VALUE`; --wait-for-manager limits the wait")
	f.BoolVar(&u.keepEdits, "keep-edits", false, "push nothing if that would undo an edit, a rollback or an abort by someone else")
	f.BoolVar(&u.ifNoRevision, "if-no-revision", false, "push nothing if the group runs a revision")
	f.StringVar(&u.git, "git", "", "after the push, mark the group as managed in git at this `URL`")
}

func (u unattendedFlags) isSet() bool {
	return u.keepEdits || u.ifNoRevision || u.patience != 0 || len(u.labels) > 0
}

// admission says whether and how a push goes ahead.
type admission struct {
	ok bool
	// first is set if the push is unattended and the group has no revision or no node, so that a
	// gate would have nothing to compare.
	first bool
	// confirms is set if somebody else has taken the group back, or has made its current revision. A
	// file that it runs already then gets a rollout too, which records that the pipeline has followed.
	confirms bool
	// ifMatch is the ETag of the current revision if the decision rests on it.
	ifMatch string
}

// admits decides whether the push should go ahead.
func (u unattendedFlags) admits(ctx context.Context, w io.Writer, c *api.Client, name binnacle.Group, push api.NewRevision) (a admission, err error) {
	if !u.isSet() {
		return admission{ok: true}, nil
	}
	groups, err := c.Groups(ctx)
	if err != nil {
		return a, err
	}
	var g api.Group
	if i := slices.IndexFunc(groups, func(g api.Group) bool { return g.Name == name }); i >= 0 {
		g = groups[i]
	}
	a.first = g.Desired == 0 || g.Nodes == 0
	if u.ifNoRevision && g.Desired != 0 {
		printf(w, "group %s runs revision %d: nothing was pushed\n", name, g.Desired)
		return a, nil
	}
	var me string
	var rollouts []api.Rollout
	if u.keepEdits && g.Revisions > 0 {
		caller, err := c.Me(ctx)
		if err != nil {
			return a, err
		}
		if rollouts, err = c.Rollouts(ctx); err != nil {
			return a, err
		}
		o := overruledIn(rollouts, g, caller.Name)
		if why, err := o.undoneBy(ctx, c, g, push.Config); err != nil {
			return a, err
		} else if why != "" {
			printf(w, "warning: the file was not rolled out: %s\n", why)
			return a, nil
		}
		me, a.confirms = caller.Name, o.wentBack
		a.ifMatch = api.RevisionETag(g.Current)
	}
	// New nodes may be waiting for the first revision, and old ones stay until then.
	if len(u.labels) > 0 && !a.first {
		if err := checkLabels(ctx, c, name, u.labels); err != nil {
			return a, err
		}
	}
	if a.ok = !u.keepEdits || g.Desired == 0 || u.git != "" && g.Git == u.git; !a.ok {
		var takesOver bool
		a.ok, takesOver, err = checkEdits(ctx, w, c, g, me, rollouts, push)
		a.confirms = a.confirms || takesOver && u.git == "" // the mark of --git records that too
	}
	return a, err
}

// checkLabels returns errOtherLabel if a live node of g has one of the labels with another value.
func checkLabels(ctx context.Context, c *api.Client, g binnacle.Group, labels map[string]string) error {
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		for key, want := range labels {
			if got, has := n.Labels[key]; has && got != want && n.Group == g && n.State == api.Alive {
				return fmt.Errorf("%w: %s has %s=%s", errOtherLabel, n.Name, key, got)
			}
		}
	}
	return nil
}

// checkEdits reports whether the caller may replace the current revision of g: if the caller
// made it, rolled it out or replaced it before, or if the file says the same and so takes the group
// over. Otherwise it returns errEdited for a file that has changed since the caller's last push, so
// that no change is dropped silently.
func checkEdits(ctx context.Context, w io.Writer, c *api.Client, g api.Group, me string, rollouts []api.Rollout, push api.NewRevision) (ok, takesOver bool, err error) {
	revisions, err := c.Revisions(ctx, g.Name)
	if err != nil {
		return false, false, err
	}
	var current, mine api.Revision
	var pushed time.Time
	for _, r := range revisions { // newest last
		if r.Number == g.Current {
			current = r
		}
		if r.Author == me {
			mine, pushed = r, r.Created
		}
	}
	for _, r := range rollouts { // a push of an earlier file makes no revision
		i := slices.IndexFunc(revisions, func(rev api.Revision) bool { return rev.Number == r.To })
		if r.Group == g.Name && r.Author == me && r.Strategy != "restart" && r.Started.After(pushed) && i >= 0 {
			mine = revisions[i]
		}
	}
	if current.Author == me || slices.ContainsFunc(rollouts, func(r api.Rollout) bool {
		return r.Group == g.Name && r.Author == me && (r.To == g.Current || r.From == g.Current && r.State != api.RolloutFailed)
	}) {
		return true, false, nil
	}

	trial := push
	trial.DryRun = true
	file, err := c.CreateRevision(ctx, g.Name, trial)
	if err != nil {
		return false, false, err
	}
	d, err := c.DiffConfig(ctx, g.Name, push.Config)
	if err != nil {
		return false, false, err
	}
	if d.From == g.Current && len(d.Endpoints)+len(d.Service) == 0 && d.Lines == "" {
		return true, true, nil
	}
	edited := fmt.Sprintf("group %s has revision %d by %s. To keep it, update your file with `binnacle config pull`; to overwrite it, push without --keep-edits",
		g.Name, g.Current, cmp.Or(current.Author, "somebody else"))
	switch {
	case mine.Number == 0: // remember the file, so that its next change is noticed
		push.KeepCurrent = true
		if _, err := c.CreateRevision(ctx, g.Name, push); err != nil {
			return false, false, err
		}
	case mine.SHA256 != file.SHA256:
		if last, err := c.ConfigBytes(ctx, mine.SHA256); err != nil {
			return false, false, err
		} else if !sameConfig(g.Format, last, push.Config) {
			return false, false, fmt.Errorf("%w: the file has changed, but %s", errEdited, edited)
		}
	}
	printf(w, "warning: the file was not rolled out: %s\n", edited)
	return false, false, nil
}

// patience is how long a call is repeated while the managers cannot take it.
type patience time.Duration

// retryEvery is the pause between two such calls.
const retryEvery = 2 * time.Second

// do calls f until it succeeds or fails for good, and prints each new reason for waiting.
func (p patience) do(ctx context.Context, w io.Writer, f func() error) error {
	var last string
	for deadline := time.Now().Add(time.Duration(p)); ; {
		err := f()
		problem, refused := errors.AsType[*api.Problem](err)
		passing := errors.Is(err, api.ErrUnreachable) || errors.Is(err, errOtherLabel) ||
			refused && (problem.Status == http.StatusUnauthorized || problem.Status >= http.StatusBadGateway)
		if !passing || !time.Now().Before(deadline) {
			return err
		}
		if err.Error() != last {
			last = err.Error()
			if errors.Is(err, errOtherLabel) {
				printf(w, "waiting: %s\n", last)
			} else {
				printf(w, "waiting for the manager: %s\n", last)
			}
		}
		if sleep.For(ctx, retryEvery) != nil {
			return err
		}
	}
}
