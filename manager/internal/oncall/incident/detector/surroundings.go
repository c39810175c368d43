package detector

import (
	"math"
	"time"

	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// A period is a part of the time around an onset.
type period int

const (
	earlier period = iota
	// lately is the time before the onset that is as long as each half, and at least a block. It lacks the
	// last reports, which may already have some harm.
	lately
	firstHalf
	secondHalf
)

// halves divides the time since an onset.
var halves = [...]period{firstHalf, secondHalf}

// counts holds requests or seconds by period.
type counts [secondHalf + 1]float64

func (c counts) before() float64 { return c[earlier] + c[lately] }
func (c counts) after() float64  { return c[firstHalf] + c[secondHalf] }

type byEndpoint map[*profile]counts

func (b byEndpoint) add(r *row, in period) {
	n := b[r.endpoint]
	n[in] += r.n
	b[r.endpoint] = n
}

func (b byEndpoint) sum() (sum counts) {
	for _, n := range b {
		for in := range n {
			sum[in] += n[in]
		}
	}
	return sum
}

// surroundings holds the reports of a group before and after an onset.
type surroundings struct {
	reports [len(counts{})][]*report
	seconds counts
}

func (j *judge) around(g *group, onset, now time.Time) *surroundings {
	a := new(surroundings)
	since := onset.Add(-(2*time.Minute + now.Sub(onset)))
	onset = onset.Add(-harm.Tick + harm.TickDelay)
	for _, p := range j.window(g, nil, since).reports {
		in := earlier
		switch d := p.at.Sub(onset); {
		case d >= now.Sub(onset)/2:
			in = secondHalf
		case d >= 0:
			in = firstHalf
		case d > -max(harm.BlockLength, now.Sub(onset)/2) && d <= -harm.ExportInterval:
			in = lately
		}
		a.reports[in] = append(a.reports[in], p)
		a.seconds[in] += p.seconds
	}
	return a
}

func (a *surroundings) each(do func(*row, period)) {
	for in, reports := range a.reports {
		for _, p := range reports {
			for i := range p.rows {
				do(&p.rows[i], period(in))
			}
		}
	}
}

// hasPast reports whether each node has a report before the onset.
func (a *surroundings) hasPast() bool { return a.seconds.before() >= harm.ExportInterval.Seconds()-1 }

// rateBefore returns the rate of some requests before the onset. It allows for a stranger who had just come.
func (a *surroundings) rateBefore(n counts) float64 {
	return max(n.before()/max(a.seconds.before(), 1), (n[lately]-2*math.Sqrt(n[lately]))/max(a.seconds[lately], 1))
}
