package incident

import (
	"context"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// Reading reasons costs in proportion to the series with failures, so it would cost most when
// a whole fleet fails. This file bounds that cost in two ways: it reads a sample of the nodes,
// and it pauses between the reads that can wait.

const (
	// maxFresh is the number of nodes times endpoints up to which a group is read from the nodes'
	// own series. Larger groups are read from the roll-ups, which are up to ten seconds older.
	maxFresh = 2000
	// sampleNodes is how many nodes stand for a group in which many nodes fail.
	sampleNodes = 32
	// sampleFailures is how many failures of an alarm a sample must be expected to have.
	sampleFailures = 30
	// pauseFactor limits the reads that can wait to 2 % of the time.
	pauseFactor = 50
	// sampledCountEvery is how often the requests of a sampled group are counted at most. A read
	// costs by its series, and hardly by its range.
	sampledCountEvery = 30 * time.Second
)

// A census describes the nodes of a group that serve requests.
type census struct {
	nodes     []binnacle.NodeID // sorted
	calm      int               // nodes without unusual failures
	endpoints int
}

func (d *detector) census(g binnacle.Group) (c census) {
	for sub, t := range d.trackers {
		switch {
		case sub.Group != g || t.window.requests == 0:
		case sub.isEndpoint():
			c.endpoints++
		case sub.Node != "":
			c.nodes = append(c.nodes, sub.Node)
			if !t.suspect() {
				c.calm++
			}
		}
	}
	slices.Sort(c.nodes)
	return c
}

func (c census) large() bool { return len(c.nodes)*c.endpoints > maxFresh }

// sample returns evenly spaced nodes of a group of many nodes, at least a quarter of which
// have unusual failures. Otherwise it returns nil, because a sample could miss the failures.
func (c census) sample() (sample []binnacle.NodeID) {
	if len(c.nodes) < 2*sampleNodes || 4*c.calm > 3*len(c.nodes) {
		return nil
	}
	for i := range sampleNodes {
		sample = append(sample, c.nodes[i*len(c.nodes)/sampleNodes])
	}
	return sample
}

// mayMiss reports whether an alarm has so few failures that a sample may lack them.
func (c census) mayMiss(a alarm) bool {
	return a.share*a.requests*sampleNodes < sampleFailures*float64(len(c.nodes))
}

// requestsOf returns the recent requests of some nodes of a group.
func (d *detector) requestsOf(g binnacle.Group, nodes []binnacle.NodeID) (n float64) {
	for _, id := range nodes {
		n += d.trackers[subject{Group: g, Node: id}].window.requests
	}
	return n
}

// A tally holds the rows from which affected requests are counted.
type tally struct {
	rows map[subject]api.TrafficRow
	// scale is the number of the group's requests for each request in rows.
	scale float64
}

// readTally reads the traffic of a group by endpoint, from a sample if there is one.
func (w *Watcher) readTally(ctx context.Context, now time.Time, q api.TrafficQuery) (tally, error) {
	c := w.detector.census(q.Group)
	sample := c.sample()
	if sample == nil {
		list, err := w.o.Traffic.Read(ctx, q)
		return tally{byEndpoint(list, q.Group), 1}, err
	}
	w.counting.next = latest(w.counting.next, now.Add(sampledCountEvery))
	list, err := w.o.Traffic.ReadNodes(ctx, q, sample)
	return tally{byEndpoint(list, q.Group), w.detector.requestsOf(q.Group, c.nodes) / w.detector.requestsOf(q.Group, sample)}, err
}

// A pacer spaces one kind of reads by their duration.
type pacer struct{ next time.Time }

func (p *pacer) due(now time.Time) bool { return !now.Before(p.next) }

// spent records that reading at the tick now took d.
func (p *pacer) spent(now time.Time, d time.Duration) {
	p.next = latest(p.next, now).Add(pauseFactor * d)
}
