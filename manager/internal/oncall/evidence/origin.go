package evidence

import (
	"cmp"
	"context"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/observe/origin"
)

const (
	// MaxHarms bounds those of an Inquiry. Each takes up to four scans.
	MaxHarms = 6
	// sampleSize is how many whole traces of each sort an analysis wants, and scanned how many it reads to find them.
	sampleSize, scanned = 25, 300
	// Harmed requests are sought in the last recently, and healthy ones in the hour before the incident.
	recently = 15 * time.Minute
	// onsetWithin is how much earlier than its recorded start an incident may have begun.
	onsetWithin = 20 * time.Second
	// A version that no harmed request has reached in the firstHarm is not what began it.
	firstHarm = 30 * time.Second
)

// Traces reads requests with their traces; see requests.Scanner.
type Traces interface {
	Scan(context.Context, api.RequestQuery, func(api.KeptRequest, ptrace.Traces) bool) error
	Visible(context.Context, api.KeptRequest) (ptrace.Traces, error)
}

// A Harm selects the harmed requests of one endpoint. Those of slowness have a MinDuration.
type Harm struct {
	api.RequestQuery
	// Blamed is the backend that has failed, and CallStatus its response. Each may be zero.
	Blamed     binnacle.BackendID
	CallStatus int
	// NoCallStatus says that the call has failed without an error status, as one to a dead backend does.
	NoCallStatus bool
}

// An Inquiry asks where some harm begins.
type Inquiry struct {
	// Harms are all of errors or all of slowness, the worst first.
	Harms []Harm
	// Since is the start of this harm, and HealthyUntil that of its incident.
	Since, HealthyUntil time.Time
}

// Origins answers an inquiry from the newest traces. It also returns the time of the newest harmed request.
func (s Sources) Origins(ctx context.Context, in Inquiry, now time.Time) (found []api.IncidentOrigin, newest time.Time, err error) {
	r := sampler{traces: s.Traces, nameOf: s.NameOf, until: now.Add(-origin.SpansWithin), size: max(sampleSize/len(in.Harms), 2*origin.MinTraces)}
	var sample origin.Sample
	for _, h := range in.Harms {
		harmed := r.read(ctx, h, timerange.Later(in.Since, now.Add(-recently)), r.until)
		if len(harmed) == 0 {
			continue
		}
		first, last := slices.MinFunc(harmed, byStart).Start(), slices.MaxFunc(harmed, byStart).Start()
		if last.After(newest) {
			newest = last
		}
		served := Harm{RequestQuery: api.RequestQuery{Group: h.Group, Method: h.Method, Route: h.Route, Kind: "served", MaxDuration: h.MinDuration}}
		sample.Harmed = append(sample.Harmed, harmed...)
		// Later requests may be those of the recovery, perhaps on a new instance.
		sample.Spared = append(sample.Spared, r.read(ctx, served, first, last)...)
		sample.Healthy = append(sample.Healthy, r.read(ctx, served, in.HealthyUntil.Add(-time.Hour), in.HealthyUntil)...)
		if h.MinDuration == 0 {
			sample.Failed = append(sample.Failed, r.read(ctx, h, in.HealthyUntil.Add(-recently), in.HealthyUntil.Add(-onsetWithin))...)
		}
	}
	if r.err != nil {
		return nil, newest, r.err
	}
	analyze := origin.OfErrors
	if in.Harms[0].MinDuration > 0 {
		analyze = origin.OfDelay
	}
	found = analyze(sample)
	if slices.ContainsFunc(found, func(o api.IncidentOrigin) bool { return o.Only.Version != "" }) {
		origin.ClearLaterVersions(found, r.read(ctx, in.Harms[0], in.Since, timerange.Earlier(in.Since.Add(firstHarm), r.until)))
	}
	return found, newest, r.err
}

func byStart(a, b *origin.Request) int { return a.Start().Compare(b.Start()) }

// A sampler reads requests that had ended at until. After an error it reads nothing.
type sampler struct {
	traces Traces
	nameOf origin.Namer
	until  time.Time
	size   int
	err    error
}

// read returns up to size whole traces, and as many of the others.
func (s *sampler) read(ctx context.Context, h Harm, since, until time.Time) []*origin.Request {
	if s.err != nil {
		return nil
	}
	var whole, others []*origin.Request
	h.Since, h.Until, h.Limit = since, until, scanned
	s.err = s.traces.Scan(ctx, h.RequestQuery, func(k api.KeptRequest, td ptrace.Traces) bool {
		isUnderWay := s.until.Sub(k.Time).Seconds() < k.Duration
		isOfOtherBackend := h.Blamed != "" && k.Backend != "" && k.Backend != h.Blamed
		if isUnderWay || isOfOtherBackend {
			return true
		}
		switch r := origin.Read(td, k, s.nameOf); {
		case r == nil, h.CallStatus != 0 && !r.Got(h.CallStatus), h.NoCallStatus && r.FailedOnlyByStatus():
		case r.Whole():
			whole = append(whole, r)
		case len(others) < s.size:
			others = append(others, r)
		}
		return len(whole) < s.size
	})
	return append(whole, others...)
}

// wholeExamples returns requests whose traces go beyond the gateway, beginning with one for each origin.
func (s Sources) wholeExamples(ctx context.Context, q api.RequestQuery, in *api.Incident) (list []api.KeptRequest, err error) {
	q.Until, q.Limit = cmp.Or(q.Until, time.Now().Add(-origin.SpansWithin)), scanned
	unseen := slices.Clone(in.Origins)
	err = s.Traces.Scan(ctx, q, func(k api.KeptRequest, td ptrace.Traces) bool {
		r, before := origin.Read(td, k, s.NameOf), len(unseen)
		if r == nil || !r.Whole() {
			return true
		}
		unseen = slices.DeleteFunc(unseen, func(o api.IncidentOrigin) bool {
			_, shows := r.Shows(o)
			return shows
		})
		if len(unseen) < before {
			list = slices.Insert(list, 0, k)
		} else {
			list = append(list, k)
		}
		return len(list) < maxExamples || len(unseen) > 0
	})
	return list, err
}

// Illustrate adds to the origins of an incident what is never stored: advice, and a trace with the text of
// its error. Those come from the example requests, as far as the caller of ctx may see their traces.
func (s Sources) Illustrate(ctx context.Context, d *api.IncidentDetail) {
	d.Origins = slices.Clone(d.Origins)
	for i, o := range d.Origins {
		d.Origins[i].Advice = origin.Advice(o)
	}
	lacksTrace := func(o api.IncidentOrigin) bool { return o.TraceID == "" && !o.EndsAtGateway() }
	for _, k := range d.ExampleRequests {
		if s.Traces == nil || !slices.ContainsFunc(d.Origins, lacksTrace) {
			return
		}
		td, err := s.Traces.Visible(ctx, k)
		if err != nil {
			d.Warnings = append(d.Warnings, clip("The traces could not be read: "+err.Error()))
			return
		}
		r := origin.Read(td, k, s.NameOf)
		if r == nil {
			continue
		}
		for i, o := range d.Origins {
			if text, ok := r.Shows(o); ok && lacksTrace(o) {
				d.Origins[i].TraceID, d.Origins[i].ErrorText = k.TraceID, text
			}
		}
	}
}
