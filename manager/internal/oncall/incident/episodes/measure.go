package episodes

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/observe/harmfilter"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// goesOnWithin is how long the failures after the end of an episode can hold back its all-clear.
const goesOnWithin = 3 * time.Minute

// figures are what the counted traffic shows of an episode.
type figures struct {
	// Result describes the requests that its sentence is about. It is zero if they have no course.
	failures.Result
	// sum has the requests of all kinds, and atEndpoints has them by endpoint. lost is that of its claim.
	sum         harm.Sum
	atEndpoints map[api.IncidentEndpoint]float64
	lost        float64
	// impacts has what marks ask about those endpoints. It is set while the episode lasts.
	impacts map[api.IncidentEndpoint]impact
	// selections find those requests among the traces.
	selections []harmfilter.Selection
	// usual is the share that the course was tested against.
	usual float64
	blur  time.Duration
	// isInexact says that the store has some of the requests in other steps than their own, and lacksExports that
	// it lacks some.
	isInexact, lacksExports bool
	// looksFar says that the start may be earlier than the first look.
	looksFar bool
	// hasLaterRequests and hasLaterRejections say what its endpoints have had since its end, and goesOn that their
	// last requests fail.
	hasLaterRequests, hasLaterRejections, goesOn bool
	// These are what split.go acts on.
	spread            spread
	untold, recovered program
	rise, turn        time.Time

	// The traffic of was counted at some time, for an episode with a shape.
	of    *Counted
	at    time.Time
	shape shape
}

// A view has the steps that an episode can reach, with its cells.
type view struct {
	edges []time.Time
	steps []failures.Sample
	cells []map[api.IncidentEndpoint][]failures.Cell
	kind  api.HarmKind
}

// measure returns the figures of an episode.
func (m *maker) measure(cl *claim, c *Counted) figures {
	e := cl.episode
	v := view{c.Edges, c.Steps, cl.cells, e.kind()}
	if name := e.confinement().name(); name != "" {
		v.steps = c.ConfinedSteps[name]
		v.cells = cl.confine(v.steps)
	}
	first := min(stepAt(v.edges, cl.reach.Since), len(v.steps)-1)
	v = view{v.edges[first:], v.steps[first:], v.cells[first:], v.kind}

	now := v.edges[len(v.edges)-1]
	s := e.search(now, m.LastLate)
	s.Blur = c.Blur
	for _, g := range e.gapsIn(c, failures.Period{Since: e.Since, Until: s.Bounds.Until}, movesRequests) {
		s.Pauses = append(s.Pauses, failures.Period{Since: g.Since.Truncate(tally.Step), Until: g.Until.Add(tally.Step)})
	}
	got := figures{lost: cl.lost, usual: s.Usual, blur: c.Blur, looksFar: e.figures.looksFar, of: c, at: c.At, shape: e.shape()}
	during := failures.Period{Since: e.Since, Until: cmp.Or(s.Known.Until, now)}
	got.atEndpoints = v.sumByEndpoint(during, "")
	if e.hasCourse() {
		during = v.findCourse(e, &s, &got, during)
	}
	got.sum.Kinds = v.sumByKind(during, got.atEndpoints)
	if got.Harmed > 0 {
		got.sum.Kinds[v.kind] = got.Harmed
		got.looksFar = got.looksFar || (!got.IsStartSure && v.edges[0].After(s.Bounds.Since))
	}
	e.countConsumers(&got, c)
	got.isInexact = e.hasInexactEdge(c, during) || e.hasEndedUnseen()
	got.selections = v.selections(e, &got, during)
	stepLater := failures.Period{Since: during.Since.Add(tally.Step), Until: during.Until.Add(tally.Step)}
	got.lacksExports = len(e.gapsIn(c, stepLater, losesRequests)) > 0
	if e.lasts() {
		// The share of an endpoint is that of all gateways.
		got.impacts = view{c.Edges, c.Steps, cl.cells, v.kind}.impacts(&got, during)
		got.turn = v.findTurn(e)
		v.findPartings(e, &got)
		// One export makes up for the time in which the manager was away.
		v.findSplits(e, &got, append(s.Pauses, failures.Period{Until: m.started.Add(c.Blur / 2)}))
	} else {
		v.lookBeyond(&s, &got, during.Until)
	}
	return got
}

// hasCourse reports whether the steps of an episode's endpoints show when it began and ended.
func (e *episode) hasCourse() bool {
	isLockout := slices.ContainsFunc(e.findings, func(f harm.Finding) bool { return f.Rate > 0 }) || e.isEverywhere()
	return !isLockout && e.consumers() == 0 && e.Kind != api.IncidentBurn
}

// findCourse finds the course at the endpoints that findings have named, and then at all that the counts show to be
// harmed in that time. It returns the time of all harm.
func (v view) findCourse(e *episode, s *failures.Search, got *figures, known failures.Period) (during failures.Period) {
	during = known
	harmed := maps.Clone(got.atEndpoints)
	maps.DeleteFunc(harmed, func(at api.IncidentEndpoint, _ float64) bool { return !e.endpoints.has(at) })
	for range 2 {
		named := v.worstOf(during, harmed)
		counts := make([]failures.Counts, len(v.steps))
		for i, sample := range v.steps {
			counts[i] = sample.Of(named, v.cells[i], v.kind)
		}
		got.Result = s.Describe(v.edges, counts)
		got.Endpoints = named
		got.atEndpoints = harmed
		if got.Harmed == 0 {
			return during
		}
		during = failures.Period{Since: timerange.Earlier(known.Since, got.Since), Until: timerange.Later(known.Until, got.Until)}
		found := v.harmedEndpoints(e, got, during)
		isSame := len(found) == len(harmed) && !slices.ContainsFunc(named, func(at api.IncidentEndpoint) bool { return found[at] == 0 })
		harmed = found
		if isSame {
			break
		}
	}
	got.atEndpoints = harmed
	return during
}

// harmedEndpoints counts the harm at each endpoint that has a fair part of it. That includes the rare ones of a harmed
// backend, and leaves out those that only have the rejections which they had before.
func (v view) harmedEndpoints(e *episode, got *figures, during failures.Period) map[api.IncidentEndpoint]float64 {
	// A few requests before the harm prove little, so that many served ones are added.
	const benefit = 2

	all := v.sumByEndpoint(during, "")
	harmed := maps.Clone(all)
	maps.DeleteFunc(harmed, func(at api.IncidentEndpoint, _ float64) bool {
		is := v.ratioIn(got.Period, at)
		was := v.ratioIn(failures.Period{Since: v.edges[0], Until: during.Since.Add(-got.blur / 2)}, at)
		was.Requests += benefit
		hasRisen := is.Share() > 2*was.Share() || is.Share() >= harm.NearlyAll || was.Harmed == 0
		if e.endpoints.has(at) {
			return !hasRisen && e.hasClass(harm.Rejected)
		}
		return !hasRisen || is.Share() < got.Ratio.Share()/harm.ClearRatio
	})
	if len(harmed) == 0 {
		return all
	}
	return harmed
}

// within returns the indexes of the first step that overlaps a period, and of the one after the last.
func (v view) within(p failures.Period) (from, to int) {
	from = stepAt(v.edges, p.Since)
	return from, max(from, min(stepAt(v.edges, p.Until.Add(-1))+1, len(v.steps)))
}

// ratio returns the requests of a step at an endpoint, and those of them that the episode has got.
func (v view) ratio(i int, at api.IncidentEndpoint) (r harm.Ratio) {
	if c := v.steps[i].Traffic[at]; c != nil {
		r.Requests = c.All
		if v.kind == api.HarmFailed {
			r.Requests -= c.Rejected
		}
	}
	for _, cell := range v.cells[i][at] {
		r.Harmed += cell.N
	}
	return r
}

func (v view) ratioIn(p failures.Period, at api.IncidentEndpoint) (r harm.Ratio) {
	for i, to := v.within(p); i < to && p.Until.After(v.edges[0]); i++ {
		r = r.Plus(v.ratio(i, at))
	}
	return r
}

// each calls do for the cells of a period.
func (v view) each(p failures.Period, do func(api.IncidentEndpoint, failures.Cell)) {
	from, to := v.within(p)
	for _, cells := range v.cells[from:to] {
		for at, list := range cells {
			for _, cell := range list {
				do(at, cell)
			}
		}
	}
}

// sumByEndpoint counts the requests of one kind, or of all for "".
func (v view) sumByEndpoint(p failures.Period, kind api.HarmKind) map[api.IncidentEndpoint]float64 {
	sums := map[api.IncidentEndpoint]float64{}
	v.each(p, func(at api.IncidentEndpoint, cell failures.Cell) {
		if cell.N > 0 && (kind == "" || cell.Kind == kind) {
			sums[at] += cell.N
		}
	})
	return sums
}

func (v view) sumByKind(p failures.Period, harmed map[api.IncidentEndpoint]float64) map[api.HarmKind]float64 {
	sums := map[api.HarmKind]float64{}
	v.each(p, func(at api.IncidentEndpoint, cell failures.Cell) {
		if harmed[at] > 0 {
			sums[cell.Kind] += cell.N
		}
	})
	return sums
}

// worstOf returns those of some endpoints that have the kind of the sentence, the worst first.
func (v view) worstOf(p failures.Period, harmed map[api.IncidentEndpoint]float64) []api.IncidentEndpoint {
	sums := v.sumByEndpoint(p, v.kind)
	maps.DeleteFunc(sums, func(at api.IncidentEndpoint, _ float64) bool { return harmed[at] == 0 })
	return worstFirst(sums)
}

func worstFirst(sums map[api.IncidentEndpoint]float64) []api.IncidentEndpoint {
	return slices.SortedFunc(maps.Keys(sums), func(a, b api.IncidentEndpoint) int {
		return cmp.Or(cmp.Compare(sums[b], sums[a]), compareEndpoints(a, b))
	})
}

// lookBeyond reads what the endpoints of an episode have got since its end, whoever counts that.
func (v view) lookBeyond(s *failures.Search, got *figures, end time.Time) {
	// One failure is enough if it is the last request, and is not after a few more.
	const goesOnEvidence, calmEvidence, highestShare = 6, 12, 0.9

	counts := make([]failures.Counts, len(v.steps))
	for i, sample := range v.steps {
		cells := map[api.IncidentEndpoint][]failures.Cell{}
		for _, at := range got.Endpoints {
			if c := sample.Traffic[at]; c != nil {
				cells[at] = c.Harmed
			}
		}
		counts[i] = sample.Of(got.Endpoints, cells, v.kind)
		got.hasLaterRejections = got.hasLaterRejections || (counts[i].Rejected > 0 && !v.edges[i].Before(end))
	}
	var before, latest harm.Ratio
	steps := s.StepsOf(v.edges, counts)
	for _, step := range steps {
		if step.Until.Before(got.Since) {
			before = before.Plus(harm.Ratio{Requests: step.Requests, Harmed: step.Unusual})
		}
	}
	usual := max(s.Usual, before.Share(), harm.BaseShare)
	for _, step := range slices.Backward(steps) {
		if step.Since.Before(end) {
			return
		}
		got.hasLaterRequests = got.hasLaterRequests || step.Requests > step.Harmed
		latest = latest.Plus(harm.Ratio{Requests: max(step.Requests, step.Unusual), Harmed: step.Unusual})
		isOld := v.edges[len(v.edges)-1].Sub(step.Since) > goesOnWithin
		if got.hasLaterRequests && (isOld || -latest.Evidence(min(got.Share, highestShare), usual) >= calmEvidence) {
			return
		}
		got.goesOn = got.goesOn || (v.kind == api.HarmFailed && latest.Above(usual) >= goesOnEvidence)
	}
}
