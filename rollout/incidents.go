package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// FailHarmful rolls back each rollout in steps whose revision alone has the harm of one of the
// current incidents. It does nothing at a manager that does not lead.
func (s *Service) FailHarmful(ctx context.Context, incidents []api.Incident) error {
	if !s.db.kv.Leads() {
		return nil
	}
	var errs []error
	for _, ro := range s.Running() {
		for i := range incidents {
			if blames(&incidents[i], ro) && !s.isIntended(ctx, &incidents[i], ro) {
				errs = append(errs, s.failFor(ctx, &incidents[i], ro))
			}
		}
	}
	return errors.Join(errs...)
}

// blames reports whether an incident lasts, began with a rollout, and is confined to its revision.
func blames(in *api.Incident, ro api.Rollout) bool {
	isHarm := in.Until.IsZero() && in.Severity != api.Info
	return isHarm && in.Rollout == ro.ID && in.Revision == ro.To && ro.From != ro.To
}

// isIntended reports whether the operator has asked for the harm. As at a gate, that includes the
// rejection of a removed key. The controls have no new endpoint, so its rejections prove nothing.
func (s *Service) isIntended(ctx context.Context, in *api.Incident, ro api.Rollout) bool {
	if measure.Intent(ro.Expect).Excuses(in) || ro.WayBack && s.isOfDenials(ctx, in, ro) {
		return true
	}
	changes, removedKeys := s.differ.changes(ctx, ro.Group, ro.From, ro.To)
	why := reason.Reason(in.Reason)
	if why == reason.APIKeyInvalid && len(removedKeys) > 0 {
		return true
	}
	isOld := func(e api.IncidentEndpoint) bool { return !slices.Contains(changes.Added, e.Method+" "+e.Route) }
	onlyAdded := len(in.Endpoints) > 0 && !slices.ContainsFunc(in.Endpoints, isOld)
	return onlyAdded && (in.Kind == api.IncidentSlow || why.Describe().Kind == reason.Rejected)
}

// isOfDenials reports whether the requests of an incident got 401 or 403. It also does so while the
// traffic cannot be read, because the next round asks again.
func (s *Service) isOfDenials(ctx context.Context, in *api.Incident, ro api.Rollout) bool {
	why := reason.Reason(in.Reason)
	if in.Kind != api.IncidentFailing {
		return false
	}
	if blocks.Rejects(why) || s.differ.telemetry == nil {
		return blocks.Rejects(why)
	}
	ctx, cancel := context.WithTimeout(ctx, collapseTimeout)
	defer cancel()
	canary := measure.Cohort{Group: ro.Group, Revision: ro.To}
	areDenials, err := measure.AreDenials(ctx, s.differ.telemetry, canary, why, ro.Started, now())
	return areDenials || err != nil
}

// failFor rolls a rollout back if it has control nodes, and is no rollback itself.
func (s *Service) failFor(ctx context.Context, in *api.Incident, ro api.Rollout) error {
	alive := s.fleet.alive(ro.Group)
	s.db.writeMu.Lock()
	defer s.db.writeMu.Unlock()
	return s.db.commit(ctx, "rollout "+ro.ID, func(c *change) error {
		r := c.rolloutLocked(ro.ID)
		if r == nil || !r.active() || r.rec.Strategy != StrategySteps || r.rec.Rollback || r.rec.State == api.RolloutRollingBack {
			return nil
		}
		ahead := c.groupLocked(ro.Group).ahead
		if !slices.ContainsFunc(alive, func(id binnacle.NodeID) bool { return !ahead[id] }) {
			return nil
		}
		return (&stepsStrategy{db: s.db}).rollBack(c, r, describeHarm(in), now())
	})
}

// describeHarm does not quote the incident, because a stored rollout holds no names of consumers.
func describeHarm(in *api.Incident) string {
	harm, expect := "failed requests", api.ExpectAnything
	if in.Kind == api.IncidentSlow {
		harm, expect = "slow requests", api.ExpectSlow
	} else if in.Reason != "" {
		harm, expect = reason.Reason(in.Reason).Describe().Text, in.Reason
	}
	if len(in.Endpoints) > 0 {
		harm += " at " + in.Endpoints[0].Method + " " + in.Endpoints[0].Route
	}
	return fmt.Sprintf("an incident affects only the nodes with revision %d: %s; if that is intended, add --expect %s", in.Revision, harm, expect)
}
