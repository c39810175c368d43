package detector

import (
	"context"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// Traffic that does not begin in the morning has no rate from which it could fall. This file compares such a group with earlier days.

const (
	// lateAfter is how long the usual traffic must be missing. It begins earlier on some days than on others.
	lateAfter = daySlack
	// idleShare is the part of the usual rate that probes and early users may have.
	idleShare = 0.1
	// minStartRate is the lowest usual rate that is missed. Thinner traffic pauses for half an hour.
	minStartRate = 0.1
	// minStartDays is how many earlier days must show the traffic.
	minStartDays = 2
	// startStep is the length of the times that are compared, and the time between two comparisons.
	startStep = 5 * time.Minute
)

// idleness is the time for which a group has reported far fewer requests than earlier days had in those hours.
type idleness struct {
	pace
	compared time.Time
}

// countIdle adds a group's step to its idleness, or ends that.
func (g *group) countIdle() {
	e := g.earlier
	g.idle.Count += g.step.admitted + g.step.owned
	g.idle.Seconds += g.seconds
	isExpected := e.days >= minStartDays && e.rate >= minStartRate
	isMissedAlready := slices.ContainsFunc(g.causes, func(c *cause) bool { return c.Rate > 0 && (c.Place.IsGroup() || c.Rate >= harm.Majority*e.rate) })
	if !isExpected || isMissedAlready || g.idle.Count > idleShare*e.rate*max(g.idle.Seconds, startStep.Seconds()) {
		g.idle.pace = pace{}
	}
}

// findLateStart begins an absence in a group that is idle, although earlier days were busy all through the last lateAfter.
func (d *Detector) findLateStart(ctx context.Context, g *group, now time.Time) error {
	d.mu.Lock()
	idle, began := g.idle, timerange.Later(g.First, g.Changed)
	isDue := idle.Seconds >= lateAfter.Seconds() && now.Sub(idle.compared) >= startStep
	if isDue {
		g.idle.compared = now
	}
	d.mu.Unlock()
	if !isDue {
		return nil
	}
	rate, err := d.earlierRate(ctx, g, began, now)
	if err != nil || rate < minStartRate || idle.perSecond() > idleShare*rate {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.judge.beginLateStart(g, rate, idle.perSecond(), now)
	return nil
}

// earlierRate returns the rate that a group had both lateAfter ago and now, on most like days since it began. It is 0 if they are too few.
func (d *Detector) earlierRate(ctx context.Context, g *group, began, now time.Time) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, ReadWithin)
	defer cancel()
	store, group := d.reader().Store(), g.Subject.Group
	var rates []float64
	for ago := 1; ago <= lookBack && len(rates) < likeDays; ago++ {
		end := now.AddDate(0, 0, -ago).Truncate(startStep)
		start := end.Add(-lateAfter)
		if !sameKind(end, now) || start.Before(timerange.Later(began, store.Since())) || store.Resolution(start) > startStep {
			continue
		}
		edges := []time.Time{start, start.Add(startStep), end.Add(-startStep), end}
		steps, err := d.reader().ReadSteps(ctx, tally.Query{Scope: tally.OfGroup(group), By: tally.ByGroup}, edges)
		if err != nil {
			return 0, err
		}
		served := func(t tally.Tally) float64 {
			if row := t.Rows[tally.Key{Group: group}]; row != nil {
				return row.Outcomes[binnacle.OK]
			}
			return 0
		}
		rates = append(rates, min(served(steps[0]), served(steps[len(steps)-1]))/startStep.Seconds())
	}
	if len(rates) < minStartDays {
		return 0, nil
	}
	slices.Sort(rates)
	return rates[(len(rates)-1)/2], nil
}

// beginLateStart adds the absence of a group that has the rate left, and would usually have the other.
func (j *judge) beginLateStart(g *group, usual, left float64, now time.Time) {
	if len(g.causes) >= maxCauses {
		return
	}
	j.causes++
	seconds := lateAfter.Seconds()
	c := &cause{id: j.causes, harmed: (usual - left) * seconds}
	c.Cause = harm.Cause{Place: g.Subject, Symptom: harm.Symptom{Class: harm.Missing}, Onset: now.Add(-lateAfter), NeverBegan: true, Rate: usual, Share: 1 - left/usual}
	c.begin(j.intern(c.Symptom), now)
	c.recentSeconds = harm.ExportInterval.Seconds()
	c.recent = harm.Ratio{Requests: left * c.recentSeconds}
	c.resumeAbsence(g, now)
	g.causes = append(g.causes, c)
}
