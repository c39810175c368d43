package jaegerapi

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
	"github.com/binnacle-project/binnacle/internal/counts/services"
)

// This file filters a search by environment. That has two attributes, and stores match only one value of each.

// maxEnvironments bounds those of one search.
const maxEnvironments = 8

// findIn is Store.Find for the spans of some environments, or of all if there are none.
func findIn(ctx context.Context, store Store, q Query, environments []string) (all Answer, _ error) {
	const defaultLimit = 20

	environments = slices.DeleteFunc(slices.Clone(environments), func(name string) bool { return name == "" })
	switch {
	case len(environments) == 0:
		return store.Find(ctx, q)
	case len(environments) > maxEnvironments:
		return all, badQuery("at most %d environments at once", maxEnvironments)
	}
	q.Limit = min(cmp.Or(q.Limit, defaultLimit), MaxTraces)
	for _, name := range environments {
		found, err := findInOne(ctx, store, q, services.ParseEnvironment(name))
		if err != nil {
			return Answer{}, err
		}
		all.add(found, q.Limit)
	}
	return all, nil
}

func findInOne(ctx context.Context, store Store, q Query, environment string) (all Answer, _ error) {
	if environment == "" {
		return findWithoutEnvironment(ctx, store, q)
	}
	for _, attribute := range dialect.EnvironmentAttributes {
		one := q
		one.Tags = map[string]string{attribute: environment}
		maps.Copy(one.Tags, q.Tags)
		if one.Tags[attribute] != environment {
			continue
		}
		found, err := store.Find(ctx, one)
		if err != nil {
			return Answer{}, err
		}
		all.add(found, q.Limit)
	}
	return all, nil
}

// findWithoutEnvironment filters the newest traces, because no store searches for the lack of an attribute.
func findWithoutEnvironment(ctx context.Context, store Store, q Query) (Answer, error) {
	const leastRead = 500

	wanted := q.Limit
	q.Limit = max(wanted, leastRead)
	a, err := store.Find(ctx, q)
	var oldest time.Time
	if len(a.Traces) == q.Limit {
		_, oldest = identify(a.Traces[q.Limit-1])
	}
	a.Traces = slices.DeleteFunc(a.Traces, func(td ptrace.Traces) bool { return namesEnvironment(td, q.Service) })
	if len(a.Traces) < wanted && !oldest.IsZero() {
		a.StoppedAt = oldest
		a.Warnings = append(a.Warnings, "the search stopped at "+StopText(oldest)+": older traces may be missing; use an earlier range")
	}
	return a, err
}

// namesEnvironment reports whether a service in a trace does, or any for "".
func namesEnvironment(td ptrace.Traces, service string) bool {
	for _, rs := range td.ResourceSpans().All() {
		of := identity.Of(rs.Resource().Attributes())
		isMeant := service == "" || service == of.Name || service == of.Qualified()
		if isMeant && of.Environment != "" {
			return true
		}
	}
	return false
}

// add joins another answer. It keeps the newest traces up to a limit, each once.
func (a *Answer) add(other Answer, limit int) {
	starts := map[ptrace.Traces]time.Time{}
	byID := map[pcommon.TraceID]ptrace.Traces{}
	for _, td := range slices.Concat(a.Traces, other.Traces) {
		id, start := identify(td)
		byID[id] = td
		starts[td] = start
	}
	a.Traces = slices.SortedFunc(maps.Values(byID), func(x, y ptrace.Traces) int { return starts[y].Compare(starts[x]) })
	a.Traces = a.Traces[:min(len(a.Traces), limit)]
	a.Warnings = slices.Compact(slices.Sorted(slices.Values(slices.Concat(a.Warnings, other.Warnings))))
	if other.StoppedAt.After(a.StoppedAt) {
		a.StoppedAt = other.StoppedAt
	}
}

// identify returns the id of a trace, and the start of its first span.
func identify(td ptrace.Traces) (id pcommon.TraceID, start time.Time) {
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, span := range ss.Spans().All() {
				id = span.TraceID()
				if at := span.StartTimestamp().AsTime(); start.IsZero() || at.Before(start) {
					start = at
				}
			}
		}
	}
	return id, start
}
