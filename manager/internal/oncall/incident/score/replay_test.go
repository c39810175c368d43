//go:build slow

package score

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
)

var recordingsFlag = flag.String("score.recordings", "", "a folder of recordings, or one of its files")

const (
	// An injection lasts injectFor, and counts if it harms a request in ten seconds.
	injectFor, injectedFloor = 10 * time.Minute, 60
	// labelSlack allows for labels that are as coarse as their source.
	labelSlack  = 10 * time.Minute
	deadBackend = "dead backend"
)

// An injection is a fault that is added to a recording, at the endpoint that is busiest then.
type injection struct {
	span
	name   string
	kind   api.IncidentKind
	hits   func(target, e *fleet.Endpoint) bool
	share  float64
	change func(*fleet.Request)

	target *fleet.Endpoint
	harmed int
}

func sameBackend(a, b *fleet.Endpoint) bool  { return a.Backends[0] == b.Backends[0] }
func sameEndpoint(a, b *fleet.Endpoint) bool { return a == b }
func anyEndpoint(_, _ *fleet.Endpoint) bool  { return true }

var injections = []injection{
	{name: deadBackend, kind: api.IncidentFailing, hits: sameBackend, share: 1, change: new(fault).breakCalls(reason.ConnectionRefused)},
	{name: "slow backend", kind: api.IncidentSlow, hits: sameBackend, share: 1, change: func(r *fleet.Request) { r.Calls[0].Latency = 4*r.Calls[0].Latency + time.Second/2 }},
	{name: "403", kind: api.IncidentFailing, hits: sameEndpoint, share: 1, change: new(fault).answer(http.StatusForbidden)},
	{name: "silence", kind: api.IncidentNoTraffic, hits: anyEndpoint, share: 1, change: func(r *fleet.Request) { r.Node = lost }},
	{name: "a third fails", kind: api.IncidentFailing, hits: sameBackend, share: 1. / 3, change: new(fault).answer(http.StatusServiceUnavailable)},
}

func (r *recording) labelled(s span) bool {
	return slices.ContainsFunc(r.labels, func(l label) bool { return l.near(s, labelSlack) })
}

// within returns the entries that overlap a span.
func (r *recording) within(s span) (list []entry) {
	for _, e := range r.entries {
		if e.near(s, 0) {
			list = append(list, e)
		}
	}
	return list
}

// plan spreads about 50 injections over the time without labels, at least an hour apart.
func (r *recording) plan() (list []*injection) {
	d, gap := newDice(1, 2), max(r.length/70, time.Hour)
	for at := 40 * time.Minute; at+injectFor < r.length; at += between(d, gap, 2*gap) {
		in := injections[len(list)%len(injections)]
		in.span = span{at, at + injectFor}
		requests := map[*fleet.Endpoint]int{}
		for _, e := range r.within(in.span) {
			if e.endpoint != nil {
				if requests[e.endpoint] += e.count; requests[e.endpoint] > requests[in.target] {
					in.target = e.endpoint
				}
			}
		}
		if in.target != nil && !r.labelled(in.span) {
			list = append(list, &in)
		}
	}
	return list
}

// A replay sums up some recordings.
type replay struct {
	length, unlabelled, restless time.Duration
	pages, falsePages, warnings  int
	anomalies, anomaliesFound    int
	faults, faultsFound          int
	dead                         []time.Duration // until each dead backend was found
}

// firstShown returns when an incident that fits was first shown within a span, or never.
func firstShown(seen []*episode, s span, fits func(*api.Incident) bool) time.Duration {
	first := never
	for _, e := range seen {
		for at := max(e.from, s.from); at <= min(e.to, s.to+grace, first); at += look {
			if fits(e.at(at)) {
				first = at
			}
		}
	}
	return first
}

func concerns(in *api.Incident, route string) bool {
	return route == "" || len(in.Endpoints) == 0 || slices.ContainsFunc(in.Endpoints, func(e api.IncidentEndpoint) bool { return e.Route == route })
}

// addPlain grades what was shown for a recording as it is. A page is false if it has neither a label nor
// failures behind it.
func (p *replay) addPlain(r *recording, seen []*episode) (notes []string) {
	restless, pages, justified := map[time.Duration]bool{}, map[identity]bool{}, map[identity]bool{}
	for _, e := range seen {
		failures, in := 0, e.at(e.to)
		for _, entry := range r.within(span{e.from - time.Minute, e.to}) {
			if entry.status >= http.StatusInternalServerError && in.Kind == api.IncidentFailing {
				failures += entry.count
			}
		}
		pages[e.identity] = pages[e.identity] || e.critical
		justified[e.identity] = justified[e.identity] || r.labelled(e.span) || failures >= floor/2
		for at := e.from; at <= e.to; at += look {
			restless[at.Truncate(look)] = true
		}
		if !r.labelled(span{e.from, e.from}) || !r.labelled(span{e.to, e.to}) {
			notes = append(notes, fmt.Sprintf("UNLABELLED %s at %v for %v: %s: %s", in.Severity, e.from.Round(time.Second), e.to-e.from, in.Summary[0].Text, in.Cause))
		}
	}
	for id, paged := range pages {
		if !paged {
			p.warnings++
		} else {
			p.pages++
			if !justified[id] {
				p.falsePages++
			}
		}
	}
	for at := time.Duration(0); at < r.length; at += look {
		p.length += look
		if !r.labelled(span{at, at}) {
			p.unlabelled += look
			if restless[at] {
				p.restless += look
			}
		}
	}
	for _, l := range r.labels {
		if l.what == "slight" {
			continue
		}
		p.anomalies++
		if firstShown(seen, l.span, func(in *api.Incident) bool { return concerns(in, l.route) }) != never {
			p.anomaliesFound++
		} else {
			notes = append(notes, fmt.Sprintf("MISSED label %s %s at %v", l.what, l.route, l.from))
		}
	}
	return notes
}

func (p *replay) addInjected(faults []*injection, seen []*episode) (notes []string) {
	for _, f := range faults {
		if f.harmed < injectedFloor {
			continue
		}
		at := firstShown(seen, f.span, func(in *api.Incident) bool { return in.Kind == f.kind && concerns(in, f.target.Route) })
		p.faults++
		if at != never {
			p.faultsFound++
		} else {
			notes = append(notes, fmt.Sprintf("MISSED %s at %v, %s, %d harmed", f.name, f.from.Round(time.Second), f.target.Route, f.harmed))
		}
		if f.name == deadBackend {
			p.dead = append(p.dead, at-f.from)
		}
	}
	return notes
}

func (p *replay) print(to io.Writer, name string) {
	median := "-"
	slices.Sort(p.dead)
	if p.dead != nil {
		median = fmt.Sprintf("%.0f s", p.dead[len(p.dead)/2].Seconds())
	}
	fmt.Fprintf(to, "%s\t%.1f\t%d\t%d\t%d\t%.1f %%\t%d of %d\t%d of %d\t%s\n", name, p.length.Hours()/24, p.pages, p.falsePages, p.warnings,
		100-100*p.restless.Seconds()/p.unlabelled.Seconds(), p.anomaliesFound, p.anomalies, p.faultsFound, p.faults, median)
}

// TestRecordings plays each recording as it is, and again with injected faults.
func TestRecordings(t *testing.T) {
	pattern := *recordingsFlag
	if pattern == "" {
		t.Skip("it needs -score.recordings")
	} else if !strings.HasSuffix(pattern, ".csv.gz") {
		pattern = filepath.Join(pattern, "*.csv.gz")
	}
	paths, _ := filepath.Glob(pattern) // A malformed pattern finds nothing.
	if paths == nil {
		t.Fatalf("-score.recordings: no file matches %s", pattern)
	}
	out := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer out.Flush()
	fmt.Fprintln(out, "recording\tdays\tpages\tfalse\twarnings\tcalm\tanomalies\tinjected\tdead backend")
	var all replay
	for _, path := range paths {
		r, d := readRecording(t, path), newDice(1, 3)
		faults := r.plan()
		plain := watch(t, r.world(func(*fleet.Request) {}), viaDirect)
		injected := watch(t, r.world(func(req *fleet.Request) {
			for _, f := range faults {
				if f.from <= req.At && req.At < f.to && req.Refusal.Status == 0 && f.hits(f.target, req.Endpoint) && d.chance(f.share) {
					f.change(req)
					f.harmed++
				}
			}
		}), viaDirect)
		var one replay
		for _, note := range append(one.addPlain(r, plain), one.addInjected(faults, injected)...) {
			if *verboseFlag {
				fmt.Println(r.name, note)
			}
		}
		one.print(out, r.name)
		all.addPlain(r, plain)
		all.addInjected(faults, injected)
	}
	all.print(out, "all")
	all.checkFloor(t)
}

// checkFloor fails if the detector does worse than it has done on the public recordings.
func (p *replay) checkFloor(t *testing.T) {
	const maxMissed, maxFalsePages = 1, 2

	if missed := p.faults - p.faultsFound; missed > maxMissed {
		t.Errorf("missed %d of %d injected faults; want at most %d", missed, p.faults, maxMissed)
	}
	if p.falsePages > maxFalsePages {
		t.Errorf("got %d false critical incidents; want at most %d", p.falsePages, maxFalsePages)
	}
}
