package deploys

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// The gate needs only the counts of the baseline's last minutes. This file reads more of what came before a deploy:
// how requests and calls failed, the last requests of quiet endpoints, and the processes that the baseline skips.

// The past is the traffic before a deploy, by the processes that served it.
type past struct {
	// old has the processes of the baseline, and their predecessors.
	old stage
	// between has those that ran after the baseline and before the new ones, the oldest first.
	between []stage
	// until is the end of what has been read.
	until time.Time
}

// A stage is the traffic of processes that ran the same configuration, as far as the manager can tell.
type stage struct {
	// deploy is the ID of the deploy that started them. It is 0 for a baseline without one.
	deploy  uint64
	version string
	steps   []step
}

// A step is the traffic of a stage in one range of time.
type step struct {
	from, to time.Time
	traffic  traffic
	// requests has the rows by endpoint, and calls those by backend.
	requests map[string]*tally.Row
	calls    map[binnacle.BackendID]*tally.Row
}

func (s stage) looks() (all []traffic) {
	for _, one := range s.steps {
		all = append(all, one.traffic)
	}
	return all
}

// stageOf returns the last processes of a skipped deploy.
func (p past) stageOf(d api.Deploy) (found stage) {
	for _, s := range p.between {
		if s.deploy == d.ID {
			found = s
		}
	}
	return found
}

// readPast reads the past if the verdict depends on it, and again while earlier processes go on exporting.
func (t *trial) readPast(ctx context.Context, r tally.Reader, f *fleet) error {
	isNeeded := len(t.baseline.skipped) > 0 || len(t.recentHarm()) > 0 || sum(t.new).routed().bad[failed] >= minSuspicious
	isOutdated := f.has(func(p *process) bool { return !t.isNew(p) && p.Newest.After(t.past.until) })
	if !isNeeded || !isOutdated {
		return nil
	}
	edges := t.pastEdges()
	base := t.baseline
	replaced := base.replacedOnes(f)
	old := f.where(func(p *process) bool {
		isPredecessor := p.overdueAt().Before(base.successor.Started) && !isOld(p, base.soundSince)
		return isPredecessor || slices.Contains(replaced, p)
	})
	read := past{old: stage{deploy: base.deploy, version: t.servedVersion}, until: t.read}
	var err error
	read.old.steps, err = t.readSteps(ctx, r, f, old, edges)
	if err != nil {
		return err
	}
	starts := t.startsSinceBaseline()
	for i, start := range starts[:len(starts)-1] {
		processes := f.where(func(p *process) bool {
			return p.Version == start.version && !isOld(p, start.at) && isOld(p, starts[i+1].at)
		})
		steps, err := t.readSteps(ctx, r, f, processes, edges)
		if err != nil {
			return err
		}
		read.between = append(read.between, stage{start.deploy, start.version, steps})
	}
	t.past = read
	return nil
}

// A start is the beginning of a deploy, or its renewal.
type start struct {
	deploy  uint64
	version string
	at      time.Time
}

// startsSinceBaseline returns the starts in order. The last is that of the new processes.
func (t *trial) startsSinceBaseline() (all []start) {
	for _, d := range append(slices.Clone(t.baseline.skipped), t.deploy) {
		all = append(all, start{d.ID, d.Version, d.Started})
		if !d.Renewed.IsZero() {
			all = append(all, start{d.ID, d.Version, d.Renewed})
		}
	}
	return all
}

// pastEdges divides the day before the deploy. Older steps are longer, because only quiet endpoints need them.
func (t *trial) pastEdges() []time.Time {
	began := t.baseline.successor.Started
	edges := []time.Time{t.read}
	at := t.read
	for at.After(began.Add(-measure.BaselineFor)) {
		at = at.Add(-t.look)
		edges = append(edges, at)
	}
	for at.After(began.Add(-day)) {
		length := 5 * time.Minute
		if began.Sub(at) > time.Hour {
			length = time.Hour
		}
		at = at.Add(-time.Nanosecond).Truncate(length)
		edges = append(edges, at)
	}
	slices.Reverse(edges)
	return edges
}

// readSteps reads the steps in which some processes can be told from all others.
func (t *trial) readSteps(ctx context.Context, r tally.Reader, f *fleet, some []*process, edges []time.Time) (all []step, _ error) {
	namesAt := func(i int) []binnacle.NodeID { return f.namesOf(some, edges[i], edges[i+1]) }
	for first, end := 0, 0; first < len(edges)-1; first = end {
		// Steps with the same names share one query.
		names := namesAt(first)
		end = first + 1
		for end < len(edges)-1 && slices.Equal(names, namesAt(end)) {
			end++
		}
		if len(names) == 0 {
			continue
		}
		steps, err := t.readStepsOf(ctx, r, names, edges[first:end+1])
		if err != nil {
			return nil, fmt.Errorf("read the traffic of %s before its deploy: %w", t.deploy.Service, err)
		}
		all = append(all, steps...)
	}
	return all, nil
}

func (t *trial) readStepsOf(ctx context.Context, r tally.Reader, names []binnacle.NodeID, edges []time.Time) ([]step, error) {
	// Only the processes after the baseline are asked whether they were slow.
	isTimed := edges[len(edges)-1].After(t.baseline.successor.Started.Add(t.look))
	requests, err := r.ReadSteps(ctx, tally.Query{Scope: t.scopeOf(names), By: tally.ByEndpoint, Reasons: true, Latency: isTimed}, edges)
	if err != nil {
		return nil, err
	}
	ofCalls := t.scopeOf(names)
	ofCalls.Calls = true
	calls, err := r.ReadSteps(ctx, tally.Query{Scope: ofCalls, By: tally.ByBackend, Reasons: true}, edges)
	if err != nil {
		return nil, err
	}
	steps := make([]step, len(requests))
	for i := range steps {
		rows := t.byEndpoint(requests[i])
		steps[i] = step{edges[i], edges[i+1], t.count(rows, isTimed), rows, map[binnacle.BackendID]*tally.Row{}}
		for k, row := range calls[i].Rows {
			steps[i].calls[k.Backend] = addRows(steps[i].calls[k.Backend], row)
		}
	}
	return steps, nil
}
