package remote

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
)

const (
	// maxServices bounds the calls for a search that names no service. Jaeger searches one service at a time.
	maxServices = 20
	// keepServices is how long searches reuse the engine's list of services. One question can take many searches.
	keepServices = 2 * time.Second
)

// serviceList is an engine's list of services at one time.
type serviceList struct {
	sorted  []string
	fetched time.Time
}

func (j *jaeger) recentServices(ctx context.Context) ([]string, error) {
	if list := j.listed.Load(); list != nil && time.Since(list.fetched) < keepServices {
		return list.sorted, nil
	}
	names, err := j.services(ctx)
	if err != nil {
		return nil, err
	}
	slices.Sort(names)
	j.listed.Store(&serviceList{names, time.Now()})
	return names, nil
}

// servicesFor returns the services in which to search for q, gateways first. It warns if it leaves some out.
func (j *jaeger) servicesFor(ctx context.Context, q jaegerapi.Query) (services, warnings []string, err error) {
	atEngine := []string{q.Service}
	if q.Service == "" {
		if atEngine, err = j.recentServices(ctx); err != nil {
			return nil, nil, err
		}
	}
	candidates := atEngine
	advice := "Name a service."
	if j.gateways != nil {
		candidates = j.gateways(q.Tags, q.Start)
		if q.OfGateways {
			advice = "Name a node or a group, or let gateways share a service name."
		} else {
			candidates = slices.Concat(candidates, atEngine)
		}
	}
	skip := map[string]bool{q.ExcludeService: true}
	for _, name := range candidates {
		if _, exists := slices.BinarySearch(atEngine, name); exists && !skip[name] {
			services = append(services, name)
			skip[name] = true
		}
	}
	if len(services) <= maxServices {
		return services, nil, nil
	}
	return services[:maxServices], []string{leftOut(services, advice)}, nil
}

// leftOut returns the warning of a search that has covered only the first maxServices.
func leftOut(services []string, advice string) string {
	return fmt.Sprintf("Only %d of %d services were searched in remote storage, so the results lack those of others, such as %q. %s",
		maxServices, len(services), services[maxServices], advice)
}
