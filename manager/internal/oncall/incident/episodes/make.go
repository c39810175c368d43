package episodes

import (
	"iter"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

const (
	// reopenWithin is how long after its end an incident is continued if its cause returns.
	reopenWithin = alerting.ReopenWithin
	// keptFor is how long it is remembered. Its alert resolves only after it has expired.
	keptFor = 2 * reopenWithin
)

// A State is a result of Make. It is never changed, so any goroutine may read it. The zero value has no incident.
type State struct {
	// Incidents has the oldest first.
	Incidents []*Incident
	// Steady has those of fixed rules.
	Steady map[Rule]Steady
	lastID int
	// started is when the manager did.
	started time.Time
}

// An Incident has the episodes that belong together.
type Incident struct {
	// Record sums them up as they are at present, and Worst as they were at their worst.
	history.Record
	Worst history.Record
	// Serial tells it from all others of this process. Its key can change.
	Serial int
	// IsPast says that it has no alert: it has expired, or had ended before the manager started.
	IsPast bool
	// IsUnconfirmed says that it was open at a restart, and that no timely report has shown it since.
	IsUnconfirmed bool
	// IsImminent says that it is a new warning which is about to be critical.
	IsImminent bool
	// IsHeld says that its all-clear must wait, because its requests may still fail.
	IsHeld bool
	// CalmSince is the end of its last harm, if later exports show its endpoints served without that harm.
	CalmSince time.Time

	episodes []*episode
	// released is when its first message no longer had to wait, and closed when it was found to have ended.
	released, closed time.Time
	isExpired        bool
	// hasOwnLinks says that its UserLinks come from the searches of this process.
	hasOwnLinks bool
}

// A maker is one call of Make.
type maker struct {
	State
	Facts
}

// Make returns the incidents that follow from some earlier ones and the present facts.
func Make(before State, facts Facts) State {
	m := &maker{before.clone(), facts}
	m.expire()
	for _, f := range slices.SortedStableFunc(slices.Values(m.Findings), harm.ByWeight) {
		m.place(&f)
	}
	for in, e := range m.lasting() {
		m.follow(in, e)
	}
	m.followGateways()
	m.followSteady()
	m.agree()
	m.countAndSplit()
	for in, e := range m.lasting() {
		m.locate(in, e)
	}
	m.nameBackendDeploys()
	m.sumUp()
	if m.followBurns() {
		m.sumUp()
	}
	for _, in := range m.Incidents {
		m.followAllClear(in)
	}
	return m.State
}

// clone copies all that Make changes in place.
func (s State) clone() State {
	s.Incidents = slices.Clone(s.Incidents)
	for i, old := range s.Incidents {
		in := new(*old)
		in.episodes = slices.Clone(in.episodes)
		for j, e := range in.episodes {
			in.episodes[j] = new(*e)
			in.episodes[j].findings = slices.Clone(e.findings)
		}
		s.Incidents[i] = in
	}
	return s
}

func (s *State) nextID() int {
	s.lastID++
	return s.lastID
}

// all yields each episode with its incident, also those that are added meanwhile.
func (s *State) all(yield func(*Incident, *episode) bool) {
	for _, in := range s.Incidents {
		for i := 0; i < len(in.episodes); i++ {
			if !yield(in, in.episodes[i]) {
				return
			}
		}
	}
}

func (s *State) hasEpisode(fits func(*episode) bool) bool {
	return slices.ContainsFunc(s.Incidents, func(in *Incident) bool { return slices.ContainsFunc(in.episodes, fits) })
}

// lasting yields the episodes that have findings of the detector.
func (s *State) lasting() iter.Seq2[*Incident, *episode] {
	return func(yield func(*Incident, *episode) bool) {
		for in, e := range s.all {
			if len(e.findings) > 0 && !yield(in, e) {
				return
			}
		}
	}
}

// expire ends the alerts of the incidents that can no longer be reopened, and later forgets them.
func (m *maker) expire() {
	m.Incidents = slices.DeleteFunc(m.Incidents, func(in *Incident) bool {
		isOld := !in.closed.IsZero() && m.Now.Sub(timerange.Later(in.closed, in.Until)) > reopenWithin
		if !in.isExpired && isOld && !m.isContinued(in, in.episodes) {
			in.IsPast, in.isExpired = true, true
			in.closed = m.Now.Add(-reopenWithin)
		}
		return in.isExpired && m.Now.Sub(in.closed) > keptFor
	})
}

// open adds an incident without episodes. Managers agree on its key, because that follows from its cause.
func (m *maker) open(key string, g binnacle.Group) *Incident {
	in := &Incident{Serial: m.nextID()}
	in.Group = g
	in.Key = m.keyFor(key, g)
	m.Incidents = slices.DeleteFunc(m.Incidents, func(old *Incident) bool { return old.Key == in.Key })
	m.Incidents = append(m.Incidents, in)
	return in
}

// sumUp makes the records of each incident from its episodes.
func (m *maker) sumUp() {
	for _, in := range m.Incidents {
		if in.IsPast {
			continue
		}
		if in.IsUnreported() {
			in.sumUpSilent(m.Names)
		} else {
			m.announce(in)
			m.clearStrands(in)
			m.countUsers(in)
			in.Worst = in.combine((*episode).atWorst)
			in.Record = in.combine(func(e *episode) history.Record { return e.Record })
			in.noteDoubts(m.Now)
		}
		switch {
		case in.Until.IsZero():
			in.closed = time.Time{}
		case in.closed.IsZero():
			in.closed = m.Now
		}
	}
}

// combine returns the record of an incident, with the sentences that a function has for its episodes.
func (in *Incident) combine(recordOf func(*episode) history.Record) history.Record {
	var all harm.Sum
	var told, parts []history.Record
	for _, e := range in.episodes {
		all = all.And(e.harm, 1)
		told = append(told, recordOf(e))
		parts = append(parts, e.atWorst())
	}
	r := told[0]
	if len(told) > 1 {
		r = history.Combine(told)
		r.Parts = parts
	}
	r.Key = in.Key
	r.Group = in.Group
	r.Objectives = in.Objectives
	r.Returns = in.Returns
	r.AllClear = in.AllClear
	r.Relapsed = in.Relapsed
	r.Declared = in.Declared
	r.UsualParts = in.UsualParts
	r.ReportedUsers = in.ReportedUsers
	r.UserLinks = in.UserLinks
	r.CriticalBecause = ""
	if r.Until.IsZero() {
		r.CriticalBecause = in.CriticalBecause
	}
	count := r.ConsumerCount
	r.SetHarm(all)
	r.ConsumerCount = max(r.ConsumerCount, count)
	r.Summarize()
	return r
}

// countUsers takes the users that traces name. A restart forgets the searches that found the stored ones, so their
// links stay until it has found more.
func (m *maker) countUsers(in *Incident) {
	if found := m.Users[in.Serial]; found > in.ReportedUsers || (found == in.ReportedUsers && in.hasOwnLinks) {
		in.hasOwnLinks = true
		in.ReportedUsers = found
		in.UserLinks = wording.UserLinks(in.Searches())
	}
}

// Raised returns a record for each group that has an alert. That lasts for as long as the incident can be reopened, so
// a cause that returns fires no second one.
func (in *Incident) Raised(now time.Time) []history.Record {
	return slices.DeleteFunc(slices.Clone(in.ByGroup()), func(one history.Record) bool {
		hasExpired := len(in.SilentGroups) > 1 && !one.Until.IsZero() && now.Sub(one.Until) > reopenWithin
		return in.IsPast || hasExpired
	})
}

// harmedBy returns all endpoints and backends of those of some episodes that last, or of all once they have ended. The
// endpoints are nil if a part of their harm has none. An empty backend stands for harm that blames none.
func harmedBy(episodes []*episode) (endpoints []api.IncidentEndpoint, backends []binnacle.BackendID) {
	isWhole, lasts := true, slices.ContainsFunc(episodes, (*episode).lasts)
	for _, e := range episodes {
		if e.lasts() != lasts {
			continue
		}
		own := slices.Concat(e.harmedEndpoints(), e.Endpoints)
		isWhole = isWhole && len(own) > 0
		endpoints = append(endpoints, own...)
		backends = append(backends, e.Backends...)
		if len(e.Backends) == 0 {
			backends = append(backends, "")
		}
	}
	slices.Sort(backends)
	if !isWhole {
		return nil, slices.Compact(backends)
	}
	slices.SortFunc(endpoints, compareEndpoints)
	return slices.Compact(endpoints), slices.Compact(backends)
}
