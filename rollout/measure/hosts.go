package measure

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/rollout/gate"
)

const (
	// freshFor is how long a sample stands for the present. Nodes export every ten seconds.
	freshFor = 25 * time.Second

	// labelOwnRevision is that of the series to which a worker gives its revision itself.
	labelOwnRevision = "binnacle_" + binnacle.LabelRevision

	labelScheme  = "url_scheme"
	labelAddress = "server_address"
	labelPort    = "server_port"
)

// hosts selects the states of the hosts that the cohort's revision has.
func (s Cohort) hosts() string {
	return fmt.Sprintf(`%s{group=%q,%s="%d"}`, reason.SeriesEjected, s.Group, labelOwnRevision, s.Revision)
}

func backendOf(l labels.Labels) binnacle.BackendID {
	port, _ := strconv.Atoi(l.Get(labelPort)) // 0 if there is none
	return binnacle.MakeBackendID(l.Get(labelAddress), port)
}

// hostState is the highest value of a host's series in a query.
type hostState struct {
	id      binnacle.BackendID
	ejected bool
}

// hostStates evaluates expr by host. The keys have the scheme, because another one makes another host.
func (r *Reader) hostStates(ctx context.Context, expr string, at time.Time) (map[string]hostState, error) {
	v, err := r.t.Query(ctx, fmt.Sprintf("max by (%s, %s, %s) (%s)", labelScheme, labelAddress, labelPort, expr), at)
	states := map[string]hostState{}
	for _, s := range v {
		id := backendOf(s.Metric)
		states[string(id)+" "+s.Metric.Get(labelScheme)] = hostState{id, s.F == 1}
	}
	return states, err
}

// ejectedHosts returns the hosts that the canary has ejected during the step. Usually there are
// none, which takes one query.
func (r *Reader) ejectedHosts(ctx context.Context, q Experiment) ([]gate.Host, error) {
	if q.ByNode || q.Intent.hasFailedCalls() {
		return nil, nil
	}
	canary := q.Canary.hosts()
	over := func(function, selector string, window time.Duration) string {
		return fmt.Sprintf("%s_over_time(%s[%s])", function, selector, promDuration(window))
	}
	ever, err := r.hostStates(ctx, over("max", canary, max(q.At.Sub(q.From), freshFor))+" == 1", q.At)
	if err != nil || len(ever) == 0 {
		return nil, err
	}
	lasts := func(d time.Duration) string {
		return fmt.Sprintf("%s * last_over_time(%s[%s] offset %s)", over("min", canary, d), canary, promDuration(freshFor), promDuration(d))
	}
	var now, lastingNew, lastingKnown, previous map[string]hostState
	for states, expr := range map[*map[string]hostState]string{
		&now: over("last", canary, freshFor), &lastingNew: lasts(gate.NewHostPatience), &lastingKnown: lasts(gate.KnownHostPatience),
		&previous: over("max", q.Baseline.hosts(), max(q.At.Sub(q.BaselineFrom), freshFor)),
	} {
		if *states, err = r.hostStates(ctx, expr, q.At); err != nil {
			return nil, err
		}
	}
	calls, err := r.controlCalls(ctx, q)
	if err != nil {
		return nil, err
	}
	var hosts []gate.Host
	for _, key := range slices.Sorted(maps.Keys(ever)) {
		id := ever[key].id
		before, known := previous[key]
		c := calls[id]
		h := gate.Host{
			ID: id, Ejected: now[key].ejected, Lasting: lastingNew[key].ejected, Known: known,
			// A backend with one host reports no state, so its calls count too.
			FailedBefore: before.ejected || c.Bad > c.Requests/2, ServesControl: !q.Before && c.Requests > c.Bad,
		}
		if known {
			h.Lasting = lastingKnown[key].ejected
		}
		hosts = append(hosts, h)
	}
	return hosts, nil
}

// controlCalls returns the latest calls that the previous revision has made to each host.
func (r *Reader) controlCalls(ctx context.Context, q Experiment) (map[binnacle.BackendID]gate.Counts, error) {
	s, at := q.Control, q.At
	if q.Before {
		s, at = q.Baseline, q.BaselineTo
	}
	return r.calls(ctx, s, at.Add(-freshFor), at)
}

// excusedHosts returns the hosts that the revision is not to blame for.
func excusedHosts(hosts []gate.Host) (ids []binnacle.BackendID) {
	for _, h := range hosts {
		if !h.Blamed() {
			ids = append(ids, h.ID)
		}
	}
	return ids
}
