package backenddeploys

import (
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// This file decides which sightings are deploys. A version that was not running is one, however long the others go on
// beside it. A version that returns is one only if it had clearly stopped, because a sample can miss a small share of
// the traffic for a long time.

const (
	// maxVersions bounds those that are remembered of a backend, and maxProcesses those of a version.
	maxVersions, maxProcesses = 16, 256
	// maxEndpoints bounds those that are remembered of a backend.
	maxEndpoints = 500
	// The versions of a new backend's first sightings ran before the manager looked.
	firstSightings, firstSightingsLast = 5, 5 * time.Second
	// lateAfter is how much older than the newest sighting another must be to belong to a backlog.
	lateAfter = time.Minute
)

// An absence is for how many sightings of the backend, and for how long, a version was not seen.
type absence struct {
	sightings int
	time      time.Duration
}

func (a absence) reaches(b absence) bool { return a.sightings >= b.sightings && a.time >= b.time }

var (
	// A version has stopped after one of these. A new process is evidence of its own, so it needs less.
	stoppedForNewProcess = absence{10, 20 * time.Second}
	stopped              = absence{50, time.Minute}
	// The latest version can be a canary with a tiny share.
	latestStoppedForNewProcess = absence{50, 5 * time.Minute}
	latestStopped              = absence{1000, time.Hour}
)

// A key names a service as the requests of one group reach it.
type key struct {
	Group   binnacle.Group `json:"group,omitempty"`
	Service string         `json:"service"`
}

// A backend is what the sightings have shown of a key.
type backend struct {
	versions map[string]*version
	// latest is that of the last deploy, or the first that was seen.
	latest string
	// sightings counts them from first to last. gap is the usual time between two.
	sightings   int
	first, last time.Time
	gap         time.Duration
	// isRestored says that its versions are those of the control state.
	isRestored bool
	endpoints  map[string]bool
	// overlap follows the two identities of a backend that has changed its own; see namesakes.go.
	overlap overlap
}

type version struct {
	// number and last are those of its last sighting.
	number int
	last   time.Time
	// longestGap is the most sightings of others between two of its own.
	longestGap int
	processes  map[uint64]bool
}

func newBackend() *backend {
	return &backend{versions: map[string]*version{}, endpoints: map[string]bool{}}
}

// see takes a sighting, and returns the deploy that it shows, without its backend, or nil.
func (b *backend) see(s sighting) (found *api.BackendDeploy) {
	if s.at.Before(b.last.Add(-lateAfter)) {
		return nil
	}
	v := b.versions[s.version]
	isDeploy := s.version != "" && b.isSettled(s.at) && (v == nil || b.hasStopped(s.version, s.at, v.isNewProcess(s.id)))
	if isDeploy {
		found = &api.BackendDeploy{
			Group: s.group, Version: s.version, PreviousVersion: b.previous(s.version),
			Started: s.at, Earliest: s.at.Add(-b.blindFor()),
		}
	}
	if isDeploy || len(b.versions) == 0 {
		b.latest = s.version
	}
	if isDeploy || v == nil {
		v = b.begin(s.version)
	}
	b.count(v, s)
	return found
}

// isSettled reports whether the versions that ran from the beginning have had time to show.
func (b *backend) isSettled(at time.Time) bool {
	return b.isRestored || (b.sightings >= firstSightings && at.Sub(b.first) >= firstSightingsLast)
}

// isNewProcess reports false while none is known, as after a start of the manager.
func (v *version) isNewProcess(id uint64) bool { return len(v.processes) > 0 && !v.processes[id] }

func (b *backend) hasStopped(name string, at time.Time, isNewProcess bool) bool {
	// A gap this many times longer than any before is no chance.
	const unusualGap = 5

	needed := stopped
	switch {
	case name == b.latest && isNewProcess:
		needed = latestStoppedForNewProcess
	case name == b.latest:
		needed = latestStopped
	case isNewProcess:
		needed = stoppedForNewProcess
	}
	v := b.versions[name]
	needed.sightings = max(needed.sightings, unusualGap*v.longestGap)
	return absence{b.sightings - v.number, at.Sub(v.last)}.reaches(needed)
}

// previous returns the version that a new one replaces.
func (b *backend) previous(next string) (name string) {
	if v := b.versions[b.latest]; v != nil && b.latest != next && b.sightings-v.number < stopped.sightings {
		return b.latest
	}
	newest := -1
	for _, other := range slices.Sorted(maps.Keys(b.versions)) {
		if n := b.versions[other].number; other != next && n > newest {
			name, newest = other, n
		}
	}
	return name
}

// blindFor returns for how long a version can have run before its first sighting.
func (b *backend) blindFor() time.Duration {
	const gaps, atMost = 3, time.Minute

	return min(gaps*b.gap, atMost).Round(time.Millisecond)
}

// begin notes that a version runs from now on. If there is no room, the one that was seen least lately makes some.
func (b *backend) begin(name string) *version {
	delete(b.versions, name)
	if len(b.versions) >= maxVersions {
		byNumber := func(x, y string) int { return b.versions[x].number - b.versions[y].number }
		delete(b.versions, slices.MinFunc(slices.Sorted(maps.Keys(b.versions)), byNumber))
	}
	b.versions[name] = &version{number: b.sightings, processes: map[uint64]bool{}}
	return b.versions[name]
}

func (b *backend) count(v *version, s sighting) {
	// The usual gap is about the mean of so many.
	const gapMemory = 16

	if b.sightings == 0 {
		b.first = s.at
	} else {
		b.gap += (max(s.at.Sub(b.last), 0) - b.gap) / time.Duration(min(b.sightings, gapMemory))
	}
	v.longestGap = max(v.longestGap, b.sightings-v.number)
	b.sightings++
	b.last = timerange.Later(b.last, s.at)
	v.number = b.sightings
	v.last = timerange.Later(v.last, s.at)
	if len(v.processes) >= maxProcesses {
		clear(v.processes)
	}
	v.processes[s.id] = true
	if s.endpoint != "" && len(b.endpoints) < maxEndpoints {
		b.endpoints[s.endpoint] = true
	}
}

// running is what the control state has of a backend. With it, a manager that starts notices the deploys of its
// absence, and takes no old version for a new one.
type running struct {
	key
	Latest string `json:"latest,omitempty"`
	// Versions is in order.
	Versions []string `json:"versions"`
}

// running returns the versions that have not stopped for long.
func (b *backend) running(of key) running {
	const margin = 10 * time.Minute

	r := running{key: of, Latest: b.latest}
	for _, name := range slices.Sorted(maps.Keys(b.versions)) {
		if !b.hasStopped(name, b.last.Add(-margin), false) {
			r.Versions = append(r.Versions, name)
		}
	}
	return r
}

func restore(r running, now time.Time) *backend {
	b := newBackend()
	b.latest = r.Latest
	b.isRestored = true
	for _, name := range r.Versions {
		b.begin(name).last = now
	}
	return b
}
