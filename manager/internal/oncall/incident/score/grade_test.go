//go:build slow

package score

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

const (
	// look is the time between two verdicts.
	look = 2 * time.Second
	// grace is the time after its end in which a fault can still be named.
	grace = time.Minute
	// lingers is the time after its fault's end from which an open incident is reported.
	lingers = 5 * time.Minute
)

// identity tells incidents apart. One that is reopened keeps it.
type identity struct {
	key   string
	since int64
}

// episode is an unbroken time in which the first screen shows an incident.
type episode struct {
	identity
	span
	shown    []*api.Incident // one for each look
	critical bool
}

// at returns what was shown at the moment that is nearest to a time.
func (e *episode) at(t time.Duration) *api.Incident {
	return e.shown[min(max(int((t-e.from)/look), 0), len(e.shown)-1)]
}

// verdict is how one fault was reported.
type verdict struct {
	family                               string
	harmed                               int
	counts, timed                        bool
	named, right, one, critical, lingers bool
	after                                time.Duration // never if it was not named
}

// result sums up some worlds.
type result struct {
	verdicts []verdict
	// These are of healthy worlds.
	healthy, restless            time.Duration
	falseCritical, falseWarnings int
	// beside counts the false incidents of worlds with faults, which last for faulty.
	beside int
	faulty time.Duration
	notes  []string
}

// touches reports whether all that an incident lists has to do with the harmed requests.
func (f *fault) touches(in *api.Incident, stock bool) bool {
	var consumers []string
	for _, c := range in.Consumers {
		consumers = append(consumers, c.Name)
	}
	endpoints := slices.DeleteFunc(slices.Clone(in.Endpoints), func(e api.IncidentEndpoint) bool { return e.Route == "" })
	return anyHarmed(f, in.Backends) && anyHarmed(f, in.Nodes) && anyHarmed(f, endpoints) && anyHarmed(f, consumers) &&
		(stock || in.Reason == "" || f.shared[reason.Reason(in.Reason)] > 0)
}

func anyHarmed[T any](f *fault, list []T) bool {
	return len(list) == 0 || slices.ContainsFunc(list, func(x T) bool { return f.shared[x] > 0 })
}

// mistake returns what is wrong with an incident as the explanation of f, or "". A backend that
// is not the cause may be listed only if nine in ten harmed requests were meant for it.
func (w *world) mistake(f *fault, in *api.Incident) string {
	var nodes []binnacle.NodeID
	for _, node := range f.nodes {
		nodes = append(nodes, w.Nodes[node])
	}
	named := len(in.Consumers) > 0 && f.shared[in.Consumers[0].Name] > 0
	switch {
	case f.kind != "" && in.Kind != f.kind:
		return "kind"
	case f.reason != "" && !w.stock && in.Reason != string(f.reason):
		return "reason"
	case f.backend != nil && !slices.Contains(in.Backends, binnacle.BackendID(f.backend.Host)):
		return "backend"
	case f.endpoint != nil && (len(in.Endpoints) == 0 || in.Endpoints[0] != endpointOf(f.endpoint)):
		return "endpoint"
	case f.callers != nil && !named:
		return "consumer"
	case nodes != nil && f.deployed && in.Revision != f.revision:
		return "revision"
	case nodes != nil && !f.deployed && len(in.Nodes) == 0:
		return "node"
	case slices.ContainsFunc(in.Nodes, func(n binnacle.NodeID) bool { return !slices.Contains(nodes, n) }):
		return "bystander node"
	case f.backend != nil && len(in.Backends) > 1,
		slices.ContainsFunc(in.Backends, func(b binnacle.BackendID) bool { return 10*f.shared[b] < 9*f.harmed }):
		return "bystander backend"
	}
	return ""
}

// owners returns the faults that an episode reports: those that it explains rightly at their end,
// or else those during which it began and which it touches.
func (w *world) owners(e *episode) []*fault {
	var right, touched []*fault
	for _, f := range w.faults {
		switch {
		case e.to < f.from || e.from > f.to+grace:
		case w.mistake(f, e.at(f.to)) == "" && f.touches(e.at(f.to), w.stock):
			right = append(right, f)
		case e.from >= f.from && (f.touches(e.at(e.from), w.stock) || f.touches(e.at(f.to), w.stock)):
			touched = append(touched, f)
		}
	}
	if right != nil {
		return right
	}
	return touched
}

// grade adds a played world.
func (r *result) grade(w *world, seen []*episode) {
	reports, falses := map[*fault][]*episode{}, map[identity]bool{}
	var shownUntil time.Duration
	for _, e := range seen {
		owners := w.owners(e)
		for _, f := range owners {
			reports[f] = append(reports[f], e)
		}
		if !slices.ContainsFunc(owners, func(f *fault) bool { return f.from <= e.from }) {
			falses[e.identity] = falses[e.identity] || e.critical
			r.note(w, e.from, "FALSE", "during "+w.during(e.from), e.from, e)
		}
		if end := e.to + look; w.faults == nil && end > shownUntil {
			r.restless, shownUntil = r.restless+end-max(e.from, shownUntil), end
		}
	}
	for _, f := range w.faults {
		r.judge(w, f, reports[f])
	}
	if w.faults != nil {
		r.beside, r.faulty = r.beside+len(falses), r.faulty+w.length
		return
	}
	r.healthy += w.length
	for _, critical := range falses {
		if critical {
			r.falseCritical++
		} else {
			r.falseWarnings++
		}
	}
}

// judge adds the verdict on a fault. It counts if it harms enough, and at least doubles the failures of its subject.
func (r *result) judge(w *world, f *fault, reports []*episode) {
	v := verdict{family: f.family, harmed: f.harmed, counts: f.harmed >= max(floor, f.usual), named: reports != nil, one: reports != nil, after: never}
	v.timed = v.counts && f.ramp == 0 && float64(f.harmed) >= (f.to-f.from).Seconds()
	mistake := ""
	for _, e := range reports {
		v.after, v.one = min(v.after, max(e.from-f.from, 0)), v.one && e.identity == reports[0].identity
		v.critical, v.lingers = v.critical || e.critical, v.lingers || e.to > f.to+lingers
		if last := !slices.ContainsFunc(reports, func(o *episode) bool { return o.identity == e.identity && o.from > e.from && o.from <= f.to }); last {
			mistake = w.mistake(f, e.at(f.to))
			v.right = v.right || mistake == ""
		}
	}
	r.verdicts = append(r.verdicts, v)
	var what string
	switch {
	case !v.counts:
		return
	case !v.named:
		what = "MISSED"
	case !v.right:
		what = "WRONG " + mistake
	case !v.one:
		what = "SPLIT"
	case v.timed && v.after > 40*time.Second:
		what = "LATE"
	case v.lingers:
		what = "LINGERS"
	default:
		return
	}
	r.note(w, f.from, what, w.describe(f)+"; during "+w.during(f.from), f.to, reports...)
}

func (r *result) note(w *world, at time.Duration, what, truth string, shownAt time.Duration, episodes ...*episode) {
	line := fmt.Sprintf("%s: seed %d at %v: %s", what, w.seed, at.Round(time.Second), truth)
	for _, e := range episodes[:min(len(episodes), 4)] {
		in := e.at(shownAt)
		line += fmt.Sprintf(" || %v for %v, %s %s %v %v %v: %s", e.from.Round(time.Second), e.to-e.from, in.Severity, in.Key, in.Backends, in.Nodes, in.Consumers,
			in.Sentence(func(t time.Time) string { return t.Sub(w.begin).Round(time.Second).String() }))
	}
	r.notes = append(r.notes, line)
}

func (w *world) describe(f *fault) string {
	s := fmt.Sprintf("#%d %s", f.number, f.family)
	if f.backend != nil {
		s += " " + f.backend.Host
	}
	if f.endpoint != nil {
		s += " " + f.endpoint.Method + " " + f.endpoint.Route
	}
	for _, node := range f.nodes {
		s += " " + string(w.Nodes[node])
	}
	if f.callers != nil {
		s += fmt.Sprintf(" %s (of %d)", f.callers[0].Name, len(f.callers))
	}
	return s + fmt.Sprintf(", share %.2f for %v, ramp %v, %d harmed, %d usual", f.share, (f.to-f.from).Round(time.Second), f.ramp.Round(time.Second), f.harmed, f.usual)
}

// during lists what happens at a time, or has just ended.
func (w *world) during(at time.Duration) string {
	var names []string
	add := func(name string, s span) {
		if s.from < at && at < s.to+3*time.Minute {
			names = append(names, fmt.Sprintf("%s %v..%v", name, (s.from-at).Round(time.Second), (s.to-at).Round(time.Second)))
		}
	}
	for _, f := range w.flows {
		add(f.name, f.span)
	}
	for _, f := range w.faults {
		add(fmt.Sprintf("#%d %s", f.number, f.family), f.span)
	}
	return fmt.Sprintf("load %.1f [%s]", w.Load(at), strings.Join(names, ", "))
}
