package detector

import (
	"maps"

	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// A spool brings minutes in one round. A short outage among them would look like a small share for a long time,
// so a tracker tests only the time from the first to the last late report that clearly has its harm.

// A burst is that time.
type burst struct {
	lateHarm
	// outside has the requests of the round's other late reports.
	outside harm.Ratio
}

// findBursts returns the bursts of the round.
func (g *group) findBursts() map[*tracker]burst {
	if len(g.late) == 0 {
		return nil
	}
	bursts := map[*tracker]burst{}
	g.eachLateStep(func(p *report, t *tracker, r harm.Ratio) {
		if r.Above(t.expected()) >= harm.PartEvidence/2 {
			bursts[t] = burst{lateHarm: bursts[t].with(p)}
		}
	})
	g.eachLateStep(func(p *report, t *tracker, r harm.Ratio) {
		if b, found := bursts[t]; found && !b.hasEndOf(p) {
			b.outside = b.outside.Plus(r)
			bursts[t] = b
		}
	})
	// In thin traffic, few reports are clear by themselves.
	maps.DeleteFunc(bursts, func(t *tracker, b burst) bool { return b.outside.Harmed > (1-harm.NearlyAll)*t.step })
	return bursts
}

// eachLateStep calls do with what each late report of the round has given to each tracker with harm. It leaves
// out the symptoms of strangers, which are judged by the whole flow.
func (g *group) eachLateStep(do func(*report, *tracker, harm.Ratio)) {
	requests := map[*profile]float64{}
	harmed := map[*tracker]float64{}
	for _, p := range g.lateReports {
		for i := range p.rows {
			r := &p.rows[i]
			if r.unmatched() || r.excused {
				continue
			}
			p.each(r, func(s *profile, isHarmed bool) {
				requests[s] += r.n
				if isHarmed && r.symptom != nil && r.owner == nil {
					harmed[s.tracker(r.symptom)] += r.n
				}
			})
		}
		for s, n := range requests {
			for _, t := range s.Trackers {
				if t.step > 0 && !t.Symptom.Class.MayBeStrangers() {
					do(p, t, harm.Ratio{Requests: n, Harmed: harmed[t]})
				}
			}
		}
		clear(requests)
		clear(harmed)
	}
}
