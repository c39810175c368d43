package backenddeploys

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// A pipeline records a deploy before it happens. If no span has that version, it has crashed at its start, or the
// pipeline was cancelled. Only time without harm tells those apart.

const (
	// missingAfter is how long another version must serve without harm after a record.
	missingAfter = 10 * time.Minute
	// harmCheckEvery is how often the counts are read for that.
	harmCheckEvery = time.Minute
	// minCommitDigits is the length to which git shortens a commit.
	minCommitDigits = 7
)

// isSameVersion also holds for a commit and its short form. A number is no commit: build 1234567 is not 12345678.
func isSameVersion(a, b string) bool {
	const commitDigits = 40

	if len(a) > len(b) {
		a, b = b, a
	}
	short, long := strings.ToLower(a), strings.ToLower(b)
	isCommit := strings.Trim(long, "0123456789abcdef") == "" && (len(long) >= commitDigits || strings.ContainsAny(long, "abcdef"))
	return a == b || isCommit && len(short) >= minCommitDigits && strings.HasPrefix(long, short)
}

// tracedState returns what the sightings show of a record, and the last of another version.
func (s *Service) tracedState(d api.BackendDeploy) (state api.TracedState, other time.Time) {
	names := s.o.Names().Of(d.Group)
	services := []string{d.Backend}
	for _, host := range slices.Concat(d.Hosts, names.HostsOf(d.Backend)) {
		services = append(services, names.TracedNameAt(host))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, service := range services {
		b := s.knownLocked(key{d.Group, service})
		if b == nil {
			continue
		}
		for name, v := range b.versions {
			hasRun := name == b.latest || v.number > 0 && !v.last.Before(d.Started)
			switch {
			case name == "":
			case isSameVersion(name, d.Version) && hasRun:
				return api.TracesSeen, other
			case v.number > 0 && v.last.After(other):
				state, other = api.TracesAwaited, v.last
			default:
				state = api.TracesAwaited
			}
		}
	}
	return state, other
}

// reviewRecords stores what traces show of the recent records.
func (s *Service) reviewRecords(ctx context.Context, now time.Time) error {
	checksHarm := now.Sub(s.harmChecked) >= harmCheckEvery
	if checksHarm {
		s.harmChecked = now
	}
	for _, d := range s.deploys.All() {
		isOpen := d.Traces == api.TracesAwaited || d.Traces == "" && checksHarm && now.Sub(d.Started) < missingAfter
		if d.RecordedBy == "" || !isOpen || now.Sub(d.Started) > maxAge {
			continue
		}
		state, other := s.tracedState(d)
		if state == api.TracesAwaited && checksHarm && other.Sub(d.Started) >= missingAfter {
			isCalm, err := s.isCalm(ctx, d, now)
			if err != nil {
				return err
			}
			if isCalm {
				state = api.TracesMissing
			}
		}
		if state == "" || state == d.Traces {
			continue
		}
		if err := s.update(ctx, d.ID, func(stored *api.BackendDeploy) { stored.Traces = state }); err != nil {
			return err
		}
	}
	return nil
}

// isCalm reports whether the backend of a record has served the last minutes about as well as those before that.
func (s *Service) isCalm(ctx context.Context, d api.BackendDeploy, now time.Time) (bool, error) {
	// Harm is a further share of failed calls, or a multiple of the p95.
	const harmfulShare, harmfulSlowdown = 0.01, 3

	from, _ := s.around(d)
	q, _, err := s.queryOf(ctx, d, from.Add(-comparedFor))
	if err != nil || q == nil { // Without counts, its spans are all that is known.
		return err == nil, err
	}
	before, err := s.readSide(ctx, *q, from.Add(-comparedFor), from)
	if err != nil {
		return false, err
	}
	lately, err := s.readSide(ctx, *q, now.Add(-missingAfter), now)
	if err != nil || lately == nil || lately.Requests == 0 {
		return false, err
	}
	if before == nil || before.Requests == 0 {
		return failedShare(lately) <= harmfulShare, nil
	}
	isSlower := lately.Latency != nil && before.Latency != nil && lately.Latency.P95 > harmfulSlowdown*before.Latency.P95
	return failedShare(lately) <= failedShare(before)+harmfulShare && !isSlower, nil
}

func failedShare(side *api.BackendDeploySide) float64 {
	return float64(side.Failed) / float64(side.Requests)
}
