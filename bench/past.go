package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/etcd"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// This file gives a manager a past: months of traffic, with incidents.

const (
	day, month = 24 * time.Hour, 30 * day
	// beat is the longest export interval that leaves no unreported time. Incidents begin and end on a beat.
	beat = 5 * time.Minute
	// serviceRate is the requests a second of each service.
	serviceRate = 10
)

// A team has services, which divide its endpoints among them. All follows from its seed and its scale.
type team struct {
	seed                                 uint64
	services, endpoints, incidents, days int
	// end is that of its past, and is on a beat.
	end time.Time
}

func newTeam(seed uint64, scale int, end time.Time) team {
	return team{seed: seed, services: 3 * scale, endpoints: 100 * scale, incidents: 100 * scale, days: 30 * scale, end: end}
}

// serviceName returns the name of a service. The recorded spans are of the first.
func serviceName(service int) string {
	if service == 0 {
		return stockService
	}
	return fmt.Sprint("service-", service)
}

// serviceGroup returns the group that a manager gives a service, if they report in their order.
func serviceGroup(service int) binnacle.Group {
	if service == 0 {
		return ""
	}
	return binnacle.Group(serviceName(service))
}

// endpointsOf returns the number of a service's first endpoint, and how many it has.
func (t team) endpointsOf(service int) (first, count int) {
	first = t.endpoints * service / t.services
	return first, t.endpoints*(service+1)/t.services - first
}

// gatewayOf returns a replica of a service, with the given metrics or else all.
func (t team) gatewayOf(service, replica int, start time.Time, only ...string) *stockGateway {
	first, count := t.endpointsOf(service)
	n := replica*t.services + service
	return newGatewayOf(serviceName(service), n, first, count, start, only...)
}

// An outage fails all requests to some endpoints of a service.
type outage struct {
	service      int
	endpoints    []int
	since, until time.Time
}

// outageRequests fail at each endpoint of an outage in a beat.
const outageRequests = 200

// outages returns one for each incident, the oldest first. None is in the last hour.
func (t team) outages() (all []outage) {
	rng := rand.New(rand.NewPCG(t.seed, 1))
	const lastHours = 2 * time.Hour
	for range t.incidents {
		o := outage{service: rng.IntN(t.services)}
		o.since = t.end.Add(-lastHours - time.Duration(rng.Int64N(int64(time.Duration(t.days)*day-lastHours)))).Truncate(beat)
		o.until = o.since.Add(beat * time.Duration(1+rng.IntN(6)))
		first, count := t.endpointsOf(o.service)
		for _, e := range rng.Perm(count)[:1+rng.IntN(3)] {
			o.endpoints = append(o.endpoints, first+e)
		}
		all = append(all, o)
	}
	slices.SortFunc(all, func(a, b outage) int { return a.since.Compare(b.since) })
	return all
}

// playPast is the verb that writes a team's traffic into a data directory. A store expires and downsamples by the clock,
// so this takes virtual time, which only a test can have.
func playPast(_ context.Context, o options) error {
	t := newTeam(o.team.seed, o.team.scale, time.Unix(o.team.end, 0))
	play := func(test *testing.T) {
		if err := t.play(test.Context(), filepath.Join(o.dir, "metrics")); err != nil {
			test.Fatal(err)
		}
		os.Exit(0) // A library has left a goroutine in the bubble.
	}
	os.Args = os.Args[:1]
	all := func(string, string) (bool, error) { return true, nil }
	testing.Main(all, []testing.InternalTest{{Name: "past", F: func(test *testing.T) { synctest.Test(test, play) }}}, nil, nil)
	return nil
}

// A pastService has a replica that serves, and one that only exports on each beat.
type pastService struct {
	number      int
	busy, quiet *stockGateway
}

// play plays each day. An open store wakes ten times a second, so a day passes first, and its exports arrive late.
func (t team) play(ctx context.Context, dir string) error {
	at := t.end.Add(-time.Duration(t.days) * day)
	time.Sleep(time.Until(at))
	var services []pastService
	for s := range t.services {
		first, _ := t.endpointsOf(s)
		quiet := newGatewayOf(serviceName(s), t.services+s, first, 1, at, countingMetrics[0])
		services = append(services, pastService{s, t.gatewayOf(s, 0, at, countingMetrics...), quiet})
	}
	outages := t.outages()
	for until := at; !until.After(t.end); until = until.Add(day) {
		time.Sleep(time.Until(until))
		store, err := metrics.Open(metrics.Options{Dir: dir, History: 400 * day})
		if err != nil {
			return err
		}
		for ; !at.After(until) && err == nil; at = at.Add(beat) {
			isOver := func(o outage) bool { return o.until.Before(at) }
			outages = slices.DeleteFunc(outages, isOver)
			for _, s := range services {
				err = errors.Join(err, s.playBeat(ctx, store, at, outages, t.end.Sub(at)))
			}
		}
		if until.Before(t.end) {
			time.Sleep(3 * time.Minute) // Periods wait for late exports.
		}
		maintained := store.Traffic().(interface{ Maintain(context.Context) error }).Maintain(ctx)
		if err := errors.Join(err, maintained, store.Close()); err != nil {
			return err
		}
	}
	return nil
}

// playBeat exports the beat that ends at a time. Only the last hour has the exports of a real gateway. Before it, the
// requests of a beat lie in one step, before the last day those of an hour, and before the last month those of a day,
// without exports between. That fills the tiers that long ranges read, at a fraction of the cost.
func (s pastService) playBeat(ctx context.Context, store *metrics.Store, at time.Time, outages []outage, age time.Duration) error {
	export := func(g *stockGateway, at time.Time) error {
		batch, err := wire.FromPdata(g.stamped(at))
		if err != nil {
			return err
		}
		batch.Resources[0].Role, batch.Resources[0].Group = string(dialect.Gateway), serviceGroup(s.number)
		rejected, why, err := store.WriteMetrics(ctx, binnacle.Origin{Peer: netip.MustParseAddr("127.0.0.1")}, batch)
		if rejected > 0 {
			return fmt.Errorf("%d %w: %s", rejected, errRejected, why)
		}
		return err
	}
	if age < time.Hour {
		for before := beat - stockInterval; before >= 0; before -= stockInterval {
			s.busy.serveMany(serviceRate * stockInterval.Seconds())
			if err := export(s.busy, at.Add(-before)); err != nil {
				return err
			}
		}
		return export(s.quiet, at)
	}
	bundled := beat
	switch {
	case age > month:
		bundled = day
	case age > day:
		bundled = time.Hour
	}
	serves := at.Truncate(bundled).Equal(at)
	exports := serves
	for _, o := range outages {
		if o.since.After(at) {
			break
		}
		if o.service != s.number {
			continue
		}
		exports = true
		for _, e := range o.endpoints {
			if o.since.Before(at) {
				s.busy.serve(e, http.StatusInternalServerError, outageRequests)
			}
		}
	}
	var err error
	if exports || age <= month {
		err = export(s.quiet, at)
	}
	if exports {
		err = errors.Join(err, export(s.busy, at))
	}
	if serves {
		s.busy.serveMany(serviceRate * bundled.Seconds())
		err = errors.Join(err, export(s.busy, at.Add(tally.Step)))
	}
	return err
}

// serveMany serves about so many requests, in a few bundles for each endpoint.
func (g *stockGateway) serveMany(requests float64) {
	const bundles = 6
	for rank := range g.endpoints {
		share := math.Log(float64(rank+2)/float64(rank+1)) / math.Log(float64(g.endpoints+1)) // as in endpointAt
		for range bundles {
			g.serve(g.first+rank, http.StatusOK, uint64(math.Ceil(2*g.rng.Float64()*requests*share/bundles)))
		}
		if g.rng.Float64() < failingShare*requests*share {
			g.serve(g.first+rank, http.StatusInternalServerError, 1)
		}
	}
}

// storeIncidents writes the records of the outages into a control state, in their stored format.
func (t team) storeIncidents(ctx context.Context, dir string) (err error) {
	type wording struct {
		Subject string `json:"subject"`
		Present string `json:"present"`
		Past    string `json:"past"`
	}
	type record struct {
		api.Incident
		Group       binnacle.Group `json:"group"`
		Wording     wording        `json:"wording"`
		AtEndpoints []uint64       `json:"at_endpoints"`
		Counted     time.Time      `json:"counted"`
		Written     time.Time      `json:"written"`
	}
	store, err := etcd.Open(ctx, etcd.Options{Dir: dir})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	for i, o := range t.outages() {
		r := record{Group: serviceGroup(o.service), Counted: o.until, Written: o.until}
		r.Incident = api.Incident{
			ID: fmt.Sprint(i + 1), Key: fmt.Sprint("incident/", i+1), Kind: api.IncidentFailing, Severity: api.Critical,
			Since: o.since, Until: o.until, AllClear: o.until, Groups: []binnacle.Group{r.Group}, EndpointCount: len(o.endpoints),
		}
		each := outageRequests * uint64(o.until.Sub(o.since)/beat)
		for _, e := range o.endpoints {
			r.Endpoints = append(r.Endpoints, api.IncidentEndpoint{Group: r.Group, Method: http.MethodGet, Route: routeOf(e)})
			r.AtEndpoints = append(r.AtEndpoints, each)
			r.Requests += each
		}
		r.Counts = api.HarmCounts{api.HarmFailed: r.Requests}
		r.Wording = wording{"Most requests to GET " + routeOf(o.endpoints[0]), "have been failing", "failed"}
		r.Title = "Failed requests to GET " + routeOf(o.endpoints[0])
		r.Summary = []api.Phrase{{Text: r.Wording.Subject + " failed."}}
		if _, err := state.PutJSON(ctx, store, fmt.Sprintf("incidents/records/%010s", r.ID), r); err != nil {
			return err
		}
	}
	return nil
}
