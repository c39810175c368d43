package deploys

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

const (
	// warmUp is how long the slow requests of a new process do not count.
	warmUp = 30 * time.Second
	// minTimed is how many requests an endpoint needs before the deploy for its latency to be compared.
	minTimed = 20
	// maxEndpoints bounds the endpoints of a trial.
	maxEndpoints = 2000
	// unrouted stands for the requests that matched no endpoint.
	unrouted = ""
	// preflights stands for all requests with the method OPTIONS. Those with a route also count at their endpoint,
	// and the refused ones without a route as unrouted.
	preflights = http.MethodOptions
)

func isEndpoint(key string) bool { return key != unrouted && key != preflights }

// A symptom is one way in which a request can go badly.
type symptom int

const (
	failed symptom = iota // with an error or an incomplete response
	rejected
	slow     // beyond the threshold that follows from the usual median
	verySlow // beyond the one that follows from the 99th percentile
	symptoms
)

type counts struct {
	requests float64
	bad      [symptoms]float64
	// denied is the part of the rejected ones that got 401 or 403.
	denied float64
}

func (c counts) plus(other counts) counts {
	c.requests += other.requests
	c.denied += other.denied
	for s, n := range other.bad {
		c.bad[s] += n
	}
	return c
}

func (c counts) share(s symptom) float64 { return c.bad[s] / max(c.requests, 1) }

func (c counts) sample(s symptom) api.Sample { return api.Sample{Requests: c.requests, Bad: c.bad[s]} }

// traffic is what some processes have served, by the route.Identity of each endpoint.
type traffic map[string]counts

func (t traffic) add(other traffic) {
	for endpoint, c := range other {
		t[endpoint] = t[endpoint].plus(c)
	}
}

// routed returns the sum of all endpoints.
func (t traffic) routed() (all counts) {
	for endpoint, c := range t {
		if isEndpoint(endpoint) {
			all = all.plus(c)
		}
	}
	return all
}

// everything counts the requests with and without a route, apart from the answered preflights without one.
func (t traffic) everything() float64 { return t.routed().requests + t[unrouted].requests }

func sum(looks []traffic) traffic {
	all := traffic{}
	for _, look := range looks {
		all.add(look)
	}
	return all
}

// A trial is the evidence about one deploy. Its lists have an element for each look, which covers one interval.
type trial struct {
	// deploy has the verdict of this trial. That of a follow-up is only a part of the report.
	deploy api.Deploy
	since  time.Time // that of its course
	look   time.Duration
	read   time.Time // the end of the last look
	// groups has those in which the traffic of the service is stored.
	groups []binnacle.Group
	// baseline says with which processes the new ones are compared, and past what happened before the deploy.
	baseline baseline
	past     past
	// failed is the recorded verdict that this trial follows up, or zero. laterHarm has what it has found since.
	failed    api.Deploy
	laterHarm []api.DeployFinding
	// unguarded has the endpoints whose denials have stopped with an earlier deploy.
	unguarded map[string]formerDenials
	// known has the failures for which earlier deploys have failed. lacksBackend marks the endpoints among them that
	// now fail because their backend has gone.
	known        []knownHarm
	lacksBackend map[string]bool
	// month has the traffic of the 30 days before the deploy in a few steps. It is nil until the verdict needs it.
	month []traffic
	// presence says whether the service still reports.
	presence func() api.Presence

	// before is the traffic of the old processes before the deploy. old and new cover the same times since.
	before, old, new []traffic
	names            map[string]string     // of the endpoints
	thresholds       map[string][2]float64 // of slow and verySlow
	opinion          api.VerdictResult     // as of the last look
	// hasOutage says that only an earlier outage excuses some failures, as of the last look.
	hasOutage bool
	// lastUnanswered is the end of the last look in which a steady endpoint had still no answer.
	lastUnanswered time.Time
	// isConcluded says that the verdict is complete, and only waits to be recorded.
	isConcluded bool
	// served and serving are the sums of before and of new, with their latencies.
	served, serving side
	// servedVersion is the version of the processes in before.
	servedVersion string
}

func newTrial(r recorded, c course, interval time.Duration) *trial {
	t := &trial{
		deploy: r.Deploy, since: c.since, look: max(interval.Round(tally.Step), tally.Step), read: c.since.Truncate(tally.Step),
		baseline: r.baseline(), servedVersion: r.PreviousVersion, unguarded: r.unguarded,
		known: r.known, lacksBackend: map[string]bool{},
		names: map[string]string{}, thresholds: map[string][2]float64{},
	}
	if r.Result != "" {
		t.failed = r.Deploy
		t.deploy.Result = ""
		t.deploy.Harm = nil
	}
	if c.renewals > 0 {
		t.deploy.Renewed = c.since.UTC()
	}
	t.deploy.Reason = "the new processes have reported no requests"
	return t
}

// isAbout reports whether the trial is the one that a recorded deploy needs.
func (t *trial) isAbout(d api.Deploy, c course) bool {
	return t.deploy.ID == d.ID && t.since.Equal(c.since) && t.failed.Result == d.Result
}

func (t *trial) isNew(p *process) bool { return p.Version == t.deploy.Version && !isOld(p, t.since) }

// namesOf returns the names whose requests in a range are only those of some processes.
func (f *fleet) namesOf(some []*process, from, to time.Time) (names []binnacle.NodeID) {
	overlaps := func(p *process) bool { return p.Start.Before(to) && p.Newest.After(from) }
	for _, p := range some {
		isMixed := f.has(func(other *process) bool {
			return other.Node == p.Node && overlaps(other) && !slices.Contains(some, other)
		})
		if overlaps(p) && !isMixed {
			names = append(names, p.Node)
		}
	}
	return names
}

// readBefore reads the baseline. If the manager no longer knows its processes, the replaced ones stand in.
func (t *trial) readBefore(ctx context.Context, r tally.Reader, f *fleet) error {
	looks, err := t.readBaseline(ctx, r, f)
	hasRequests := slices.ContainsFunc(looks, func(l look) bool { return len(l.rows) > 0 })
	if err == nil && !hasRequests && len(t.baseline.skipped) > 0 {
		t.baseline = t.baseline.withoutSkipping(t.deploy)
		return t.readBefore(ctx, r, f)
	}
	if err == nil {
		t.setBefore(looks)
	}
	return err
}

// readBaseline reads the last minutes of the baseline, without the warm-up of its processes if enough is left.
func (t *trial) readBaseline(ctx context.Context, r tally.Reader, f *fleet) ([]look, error) {
	base := t.baseline
	old := base.replacedOnes(f)
	// The manager has restarted since these took the names of old processes.
	heirs := f.where(func(p *process) bool { return p.IsRestored && t.isNew(p) })
	end := base.successor.Started.Truncate(tally.Step)
	var lastServed time.Time
	for _, p := range old {
		lastServed = timerange.Later(lastServed, p.Newest)
		t.servedVersion = p.Version
	}
	followsOutage := len(old) > 0 && len(heirs) == 0 && end.Sub(lastServed) > handover+t.look
	if followsOutage {
		end = lastServed.Truncate(tally.Step).Add(tally.Step)
	}
	var looks, warmLooks []look
	for from := end.Add(-measure.BaselineFor.Truncate(t.look)); from.Before(end); from = from.Add(t.look) {
		names := f.namesOf(old, from, from.Add(t.look))
		for _, p := range heirs {
			names = append(names, p.Node)
		}
		if from.Before(base.began) {
			names = slices.DeleteFunc(names, func(name binnacle.NodeID) bool { return f.hidesDeploy(name, base.began) })
		}
		rows, err := t.readRows(ctx, r, names, from)
		if err != nil {
			return nil, err
		}
		if len(names) == 0 {
			continue
		}
		l := look{from, rows, reportedTime(slices.Concat(old, heirs), names, from, from.Add(t.look))}
		looks = append(looks, l)
		isCold := func(p *process) bool { return p.Start.Before(from.Add(t.look)) && from.Sub(p.Start) < warmUp }
		isLast := end.Sub(from) <= lastLooks*t.look // These show the faults that the old processes share.
		if isLast || !slices.ContainsFunc(old, isCold) {
			warmLooks = append(warmLooks, l)
		}
	}
	if len(warmLooks) > lastLooks {
		return warmLooks, nil
	}
	return looks, nil
}

// A look is the rows of one interval, by endpoint.
type look struct {
	from time.Time
	rows map[string]*tally.Row
	// seen is the part of it in which its processes have reported.
	seen time.Duration
}

// hidesDeploy reports whether the process of a name may be two, one on either side of a deploy. A restarted manager
// takes all that a name has served for one process.
func (f *fleet) hidesDeploy(name binnacle.NodeID, started time.Time) bool {
	return f.has(func(p *process) bool { return p.Node == name && p.IsRestored && p.Newest.After(started) })
}

// setBefore derives the thresholds of latency from the looks before the deploy, and counts those by them.
func (t *trial) setBefore(looks []look) {
	for _, l := range looks {
		t.served.add(l.rows, l.from, l.from.Add(t.look))
		t.served.seen += l.seen
	}
	for endpoint, row := range t.served.rows {
		if isEndpoint(endpoint) && row.Latency != nil && row.Requests() >= minTimed && !t.wasBroken(row) {
			t.thresholds[endpoint] = measure.SlowAfter(quantile(0.5, row.Latency), quantile(0.99, row.Latency), true)
		}
	}
	t.before = make([]traffic, len(looks))
	for i, l := range looks {
		t.before[i] = t.count(l.rows, true)
	}
}

// wasBroken reports whether a failed deploy has left most requests of an endpoint unserved. Errors can be much faster
// than responses, so its repair would look slow beside them.
func (t *trial) wasBroken(before *tally.Row) bool {
	c := countsOf(before)
	return t.baseline.hasFailed && c.bad[failed]+c.bad[rejected] > c.requests/2
}

// awaitsFirstLook reports whether the store still holds back the first requests of the new processes. It does so for
// one more export if a restart has left out an export of their name.
func (t *trial) awaitsFirstLook(ctx context.Context, r tally.Reader, f *fleet) (bool, error) {
	to := t.read.Add(t.look)
	names := f.namesOf(f.where(t.isNew), t.read, to)
	if len(t.new) > 0 || len(names) == 0 || f.now.Sub(to) > 2*t.look {
		return false, nil
	}
	result, err := r.Read(ctx, tally.Query{Scope: t.scopeOf(names), Since: t.read, Until: to})
	if err != nil {
		return false, fmt.Errorf("read the traffic of %s: %w", t.deploy.Service, err)
	}
	return !result.IncompleteSince.IsZero(), nil
}

// readLook reads the next look.
func (t *trial) readLook(ctx context.Context, r tally.Reader, f *fleet) error {
	from, to := t.read, t.read.Add(t.look)
	warm := f.where(func(p *process) bool { return t.isNew(p) && from.Sub(p.Start) >= warmUp })
	cold := f.where(func(p *process) bool { return t.isNew(p) && from.Sub(p.Start) < warmUp })
	old, fresh := traffic{}, traffic{}
	var newRows []map[string]*tally.Row
	for _, cohort := range []struct {
		processes []*process
		into      traffic
		isTimed   bool
		isNew     bool
	}{{t.baseline.oldOnes(f), old, true, false}, {warm, fresh, true, true}, {cold, fresh, false, true}} {
		rows, err := t.readRows(ctx, r, f.namesOf(cohort.processes, from, to), from)
		if err != nil {
			return err
		}
		cohort.into.add(t.count(rows, cohort.isTimed))
		if cohort.isNew {
			newRows = append(newRows, rows)
		}
	}
	for _, rows := range newRows {
		t.serving.add(rows, from, to)
	}
	t.serving.seen += reportedTime(slices.Concat(warm, cold), slices.Concat(f.namesOf(warm, from, to), f.namesOf(cold, from, to)), from, to)
	t.old = append(t.old, old)
	t.new = append(t.new, fresh)
	t.read = to
	return nil
}

// readRows reads one look of some senders, by endpoint.
func (t *trial) readRows(ctx context.Context, r tally.Reader, names []binnacle.NodeID, from time.Time) (map[string]*tally.Row, error) {
	if len(names) == 0 {
		return nil, nil
	}
	q := tally.Query{By: tally.ByEndpoint, Since: from, Until: from.Add(t.look), Reasons: true, Latency: true}
	q.Scope = t.scopeOf(names)
	result, err := r.Read(ctx, q)
	if err != nil {
		return nil, fmt.Errorf("read the traffic of %s: %w", t.deploy.Service, err)
	}
	return t.byEndpoint(result), nil
}

func (t *trial) scopeOf(names []binnacle.NodeID) (s tally.Scope) {
	s.Group.Only = t.groups
	s.Node.Only = names
	return s
}

// byEndpoint adds up the rows of endpoints that clients cannot tell apart, and notes their names.
func (t *trial) byEndpoint(result tally.Tally) map[string]*tally.Row {
	rows := map[string]*tally.Row{}
	for k, row := range result.Rows {
		if k.Method == http.MethodOptions {
			rows[preflights] = addRows(rows[preflights], row)
		}
		if k.Method == http.MethodOptions && k.Route == "" {
			row = withoutAnswered(row)
		}
		endpoint := unrouted
		if k.Route != "" {
			name := k.Method + " " + k.Route
			if t.names[route.Identity(name)] == "" && len(t.names) >= maxEndpoints {
				name = tally.Others
			}
			endpoint = route.Identity(name)
			t.names[endpoint] = name
		}
		rows[endpoint] = addRows(rows[endpoint], row)
	}
	return rows
}

// withoutAnswered returns the refused requests of a row. A gateway that begins to answer preflights itself has lost no route.
func withoutAnswered(row *tally.Row) *tally.Row {
	refused := *row
	refused.Outcomes[binnacle.OK] = 0
	return &refused
}

// addRows returns the sum of two rows, of which a may be nil.
func addRows(a, b *tally.Row) *tally.Row {
	if a == nil {
		return b
	}
	return tally.Total([]tally.Tally{{Rows: map[tally.Key]*tally.Row{{}: a}}, {Rows: map[tally.Key]*tally.Row{{}: b}}})
}

// countsOf returns all counts of a row but the slow requests.
func countsOf(row *tally.Row) counts {
	c := counts{requests: row.Requests(), denied: row.Statuses[http.StatusUnauthorized] + row.Statuses[http.StatusForbidden]}
	c.bad[failed] = row.Outcomes[binnacle.Error]
	// Clients that leave because they wait too long show in the latency.
	c.bad[rejected] = max(0, row.Outcomes[binnacle.ClientError]+row.Outcomes[binnacle.Limited]-row.Statuses[krakend.StatusClientLeft])
	for _, f := range row.Failures {
		if isIncomplete(f.Key) {
			c.bad[failed] = min(c.bad[failed]+f.N, c.requests)
		}
	}
	return c
}

// isIncomplete reports whether a failed request has got a part of its response.
func isIncomplete(failure tally.Key) bool {
	return failure.Status >= http.StatusOK && failure.Status < http.StatusMultipleChoices
}

func (t *trial) count(rows map[string]*tally.Row, isTimed bool) traffic {
	all := make(traffic, len(rows))
	for endpoint, row := range rows {
		c := countsOf(row)
		if after, ok := t.thresholds[endpoint]; ok && isTimed && row.Latency != nil && row.Latency.Count > 0 {
			c.bad[slow] = math.Round(row.Slower(after[0]))
			c.bad[verySlow] = math.Round(row.Slower(after[1]))
		}
		all[endpoint] = c
	}
	return all
}
