package deploys

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// An endpoint with known harm can also fail because its backend has gone. A wrong path gets responses, and a wrong
// host is another backend. This file finds the backends that used to respond, and now respond to no call at all.

// unreachable lists the reasons of the calls that have reached no backend. A timeout can be the file's fault.
var unreachable = []reason.Reason{reason.NoResponse, reason.ConnectionRefused, reason.ConnectionLost, reason.DNS}

// readLostBackends finds the endpoints with recent harm that fail for lack of their backend.
func (t *trial) readLostBackends(ctx context.Context, r tally.Reader, f *fleet) error {
	clear(t.lacksBackend)
	for _, k := range t.recentHarm() {
		endpoint := t.complaintOf(k.DeployFinding).endpoint
		backend := mostBlamed(failuresOf(t.serving.rows[endpoint]))
		if backend == "" {
			continue
		}
		// Without versions, no rollback can show that an outage has failed the deploy. So the time before it counts too.
		witnesses, since := f.processes, k.began.Add(-measure.BaselineFor)
		if k.hasVersions() {
			witnesses = f.where(func(p *process) bool { return p.Version == k.failed.Version })
			since = k.failed.Started
		}
		hasResponded, err := t.readResponded(ctx, r, backend, f.namesOf(witnesses, since, k.failed.Decided), since, k.failed.Decided)
		if err != nil {
			return err
		}
		responds, err := t.readResponded(ctx, r, backend, f.namesOf(f.processes, t.since, t.read), t.since, t.read)
		if err != nil {
			return err
		}
		t.lacksBackend[endpoint] = hasResponded && !responds
	}
	return nil
}

// readResponded reports whether a backend has responded to a call of some senders within a range.
func (t *trial) readResponded(ctx context.Context, r tally.Reader, backend binnacle.BackendID, names []binnacle.NodeID, since, until time.Time) (bool, error) {
	if len(names) == 0 {
		return false, nil
	}
	// The step in which the range begins can have the calls of earlier processes.
	q := tally.Query{By: tally.ByBackend, Since: since.Truncate(tally.Step).Add(tally.Step), Until: until.Truncate(tally.Step), Reasons: true}
	q.Scope = t.scopeOf(names)
	q.Calls = true
	calls, err := r.Read(ctx, q)
	if err != nil {
		return false, fmt.Errorf("read the calls of %s: %w", t.deploy.Service, err)
	}
	var responses float64
	for key, row := range calls.Rows {
		if key.Backend != backend {
			continue
		}
		responses += row.Requests()
		for _, c := range row.Failures {
			if slices.Contains(unreachable, c.Reason) {
				responses -= c.N
			}
		}
	}
	return responses >= 1, nil
}
