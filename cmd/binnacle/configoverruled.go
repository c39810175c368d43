package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// overruled is what others have decided about a group since a pipeline last completed a rollout.
// A push with --keep-edits must not undo it.
type overruled struct {
	// by holds the revisions that were replaced or stopped, each with the rollout that did it.
	by map[binnacle.Revision]api.Rollout
	// target is the revision that the group runs, or that a rollout by somebody else is taking it to.
	target binnacle.Revision
	// wentBack is set if one of these decisions was to return to an earlier revision.
	wentBack bool
}

// overruledIn reads the rollouts, newest last, for the pipeline with the name me. A rollout that a
// gate or the pipeline itself has stopped is nobody's decision, so its file can be tried again.
func overruledIn(rollouts []api.Rollout, g api.Group, me string) overruled {
	o := overruled{by: map[binnacle.Revision]api.Rollout{}, target: g.Desired}
	var later *api.Rollout // by somebody else
	note := func(n binnacle.Revision, r api.Rollout) {
		if _, ok := o.by[n]; !ok {
			o.by[n] = r
		}
	}
	for _, r := range slices.Backward(rollouts) {
		switch {
		case r.Group != g.Name || r.Strategy == "restart":
		case r.State == api.RolloutAborted && !strings.HasPrefix(r.Reason, "aborted by "+me+";"):
			note(r.To, r)
			o.wentBack = o.wentBack || r.Author == me
		case r.Author == me:
			if r.State == api.RolloutPaused {
				note(r.To, r)
			} else if later != nil {
				note(r.To, *later)
			}
			if r.State == api.RolloutCompleted {
				return o
			}
		case r.State != api.RolloutFailed && r.State != api.RolloutAborted && r.State != api.RolloutRollingBack:
			if later == nil && !r.State.Ended() {
				o.target = r.To
			}
			later = &r
			if r.To < r.From {
				note(r.From, r)
				o.wentBack = true
			}
		}
	}
	return o
}

// undoneBy says which decision a rollout of config would undo, or returns "".
func (o overruled) undoneBy(ctx context.Context, c *api.Client, g api.Group, config []byte) (string, error) {
	if len(o.by) == 0 {
		return "", nil
	}
	revisions, err := c.Revisions(ctx, g.Name)
	if err != nil {
		return "", err
	}
	// The target comes first, because a file that says what the group runs undoes nothing.
	for _, n := range append([]binnacle.Revision{o.target}, slices.Sorted(maps.Keys(o.by))...) {
		i := slices.IndexFunc(revisions, func(r api.Revision) bool { return r.Number == n })
		if i < 0 {
			continue
		}
		stored, err := c.ConfigBytes(ctx, revisions[i].SHA256)
		switch {
		case err != nil:
			return "", err
		case !sameConfig(g.Format, stored, config):
		case n == o.target:
			return "", nil
		default:
			return fmt.Sprintf("it is revision %d, and %s. To roll it out anyway, run `binnacle rollout start %d --group %s`", n, decision(o.by[n], n), n, g.Name), nil
		}
	}
	return "", nil
}

// decision says what r has done to revision n.
func decision(r api.Rollout, n binnacle.Revision) string {
	if r.To == n {
		return fmt.Sprintf("its rollout %s was %s", r.ID, binnacle.Line(r.Reason))
	}
	return fmt.Sprintf("%s has replaced it with revision %d in rollout %s", cmp.Or(r.Author, "somebody else"), r.To, r.ID)
}

// sameConfig reports whether a file says the same as a stored revision, in whatever language,
// layout and order of keys.
func sameConfig(format string, stored, file []byte) bool {
	if format == "opaque" {
		return bytes.Equal(bytes.TrimSpace(stored), bytes.TrimSpace(file))
	}
	var a, b any
	source, err := krakendfile.NewSource("", file)
	return err == nil && json.Unmarshal(stored, &a) == nil && json.Unmarshal(source.JSON, &b) == nil && reflect.DeepEqual(a, b)
}
