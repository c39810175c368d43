package incident

import (
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// An incident lists only its worst endpoints, and backends only if all its episodes blame one. A silence must know all.

// harmedPlaces has the places of one episode. It is never changed.
type harmedPlaces struct {
	endpoints map[harm.Subject]float64
	listed    []api.IncidentEndpoint
	backends  []binnacle.BackendID
}

// keepHarmed is how long the places outlast their incident. Its alert resolves only after it was dropped.
const keepHarmed = 10 * time.Minute

// harmedByKey has the places of the incidents.
type harmedByKey map[string]harmedIncident

type harmedIncident struct {
	episodes []harmedPlaces
	seen     time.Time
}

// publishHarmed publishes the places of the episodes that last, or of all episodes of an incident that has ended.
func (w *Watcher) publishHarmed() {
	now := time.Now()
	all := harmedByKey{}
	if former := w.harmed.Load(); former != nil {
		maps.Copy(all, *former)
		maps.DeleteFunc(all, func(_ string, h harmedIncident) bool { return now.Sub(h.seen) > keepHarmed })
	}
	for _, in := range w.incidents {
		h := harmedIncident{seen: now}
		for _, e := range in.episodes {
			if e.lasts() || !in.Until.IsZero() {
				h.episodes = append(h.episodes, harmedPlaces{e.endpoints, e.Endpoints, e.Backends})
			}
		}
		all[in.Key] = h
	}
	w.harmed.Store(&all)
}

// Harmed returns all endpoints and backends of an incident that lasts or has just ended. The endpoints are nil if a
// part of its harm has none. An empty backend stands for harm that blames none.
func (w *Watcher) Harmed(key string) (endpoints []api.IncidentEndpoint, backends []binnacle.BackendID) {
	published := w.harmed.Load()
	if published == nil {
		return nil, nil
	}
	seen := map[api.IncidentEndpoint]bool{}
	isWhole := true
	for _, p := range (*published)[key].episodes {
		isWhole = isWhole && len(p.endpoints)+len(p.listed) > 0
		for s := range p.endpoints {
			seen[api.IncidentEndpoint{Group: s.Group, Method: s.Method, Route: s.Route}] = true
		}
		for _, e := range p.listed {
			seen[e] = true
		}
		backends = append(backends, p.backends...)
		if len(p.backends) == 0 {
			backends = append(backends, "")
		}
	}
	slices.Sort(backends)
	if !isWhole {
		return nil, slices.Compact(backends)
	}
	for e := range seen {
		endpoints = append(endpoints, e)
	}
	return endpoints, slices.Compact(backends)
}
