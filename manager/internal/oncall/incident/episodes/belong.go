package episodes

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// place gives a finding to the episodes that have its cause. A new cause joins an episode, reopens one, follows one,
// joins an incident that has begun with it, or begins an incident, whichever fits first.
func (m *maker) place(f *harm.Finding) {
	var isKnown bool
	for in, e := range m.lasting() {
		if e.findings.Has(f) {
			isKnown = true
			m.share(f, e)
			m.take(in, e, f)
		}
	}
	if isKnown || f.Over {
		return
	}
	if in, e := m.find(f, m.isFoundAgainBy); e != nil {
		m.share(f, e)
		m.take(in, e, f)
		return
	}
	if in, e := m.find(f, m.isRepeatedBy); e != nil {
		m.reopen(in, e, f)
		m.take(in, e, f)
		return
	}
	in, with := m.find(f, m.belongsWith)
	if in != nil && !in.hasBeside(with, f) {
		m.take(in, m.follower(in, with, f), f)
		return
	}
	if in == nil {
		in, _ = m.find(f, (*episode).beganTogether)
	}
	if in != nil && len(in.episodes) < maxJoined {
		m.take(in, m.join(in, f), f)
		return
	}
	if m.hasRoom(f.Place.Group) {
		in := m.open(history.KeyPrefix+f.Name(), f.Place.Group)
		m.take(in, m.begin(in, f), f)
	}
}

// find returns the latest episode of a finding's group that fits it, or nil.
func (m *maker) find(f *harm.Finding, fits func(*episode, *harm.Finding) bool) (in *Incident, found *episode) {
	for candidate, e := range m.all {
		// A spool can bring harm that had ended before.
		isEarlier := f.IsLate && e.Since.Sub(f.Until) > harm.Together
		isOpen := !candidate.isExpired && !candidate.IsUnreported() && candidate.isOf(f.Place.Group)
		if isOpen && !isEarlier && fits(e, f) && (found == nil || e.lasts() || !found.lasts()) {
			in, found = candidate, e
		}
	}
	return in, found
}

// share gives a finding also to the other episodes whose endpoints it has. The detector can replace several causes by
// a wider one, and each episode keeps its own endpoints and start.
func (m *maker) share(f *harm.Finding, with *episode) {
	for in, e := range m.lasting() {
		isOther := e != with && !f.Over && !e.findings.Has(f) && in.isOf(f.Place.Group)
		hasSource := e.blames(f) || len(f.Backends) == 0 || len(e.blamed) == 0
		if isOther && hasSource && e.hasSymptom(f) && e.mayLoseTo(f, m.Findings) {
			e.isShared, with.isShared = true, true
			m.take(in, e, f)
		}
	}
}

// mayLoseTo reports whether a finding has harm at the endpoints of an episode whose own findings have ended.
func (e *episode) mayLoseTo(f *harm.Finding, latest []harm.Finding) bool {
	goesOn := func(own harm.Finding) bool {
		return !own.Over && !slices.ContainsFunc(latest, func(o harm.Finding) bool { return o.ID == own.ID && o.Over })
	}
	return f.Within(e.has) > 0 && !slices.ContainsFunc(e.findings, goesOn)
}

func (m *maker) take(in *Incident, e *episode, f *harm.Finding) {
	e.add(f)
	if !f.Over {
		m.cover(e, f)
	}
	in.IsPast = false
	in.IsUnconfirmed = in.IsUnconfirmed && f.IsRestored
	in.closed = time.Time{}
}

// hasBeside reports whether a finding that belongs with an episode has begun with it, but at other endpoints. One host
// or one deploy is no reason that both end together, so it gets a strand of its own.
func (in *Incident) hasBeside(with *episode, f *harm.Finding) bool {
	isAtSame := slices.ContainsFunc(in.strand(with.Strand), func(e *episode) bool { return e.isAt(f) })
	return !in.isBurn() && with.beganWith(f) && !isAtSame && len(in.episodes) < maxJoined
}

// follower returns the episode for a finding that belongs with another episode, in the strand of that.
func (m *maker) follower(in *Incident, with *episode, f *harm.Finding) *episode {
	earlier := in.strand(with.Strand)
	if in.isFull(with) {
		last := earlier[len(earlier)-1]
		if !last.lasts() {
			last.reopen(f)
		}
		return last
	}
	wasBurn := in.isBurn()
	e := m.begin(in, f)
	e.Strand, e.Joined = with.Strand, with.Joined
	// People hear of one event once.
	e.isNews = !wasBurn && !slices.ContainsFunc(earlier, func(old *episode) bool {
		isToldAlone := (old.isNews || !old.Announced.IsZero()) && !old.isAt(f) && !f.Change.IsSame(old.change)
		return old.beganWith(f) && !isToldAlone
	})
	return e
}

// begin adds an episode for a finding.
func (m *maker) begin(in *Incident, f *harm.Finding) *episode {
	e := &episode{id: m.nextID(), detected: m.Now, began: f.Beginning}
	for other, old := range m.all {
		if other.Group == in.Group && old.hasSymptom(f) && old.isAt(f) && !old.lasts() && old.reached.Before(f.Until) {
			e.floor = timerange.Later(e.floor, old.reached)
		}
	}
	e.Since = timerange.Later(f.Beginning.Since, e.floor).UTC()
	e.name(f.Change)
	if in.isBurn() { // The finding explains it.
		e.Since, e.Severity = timerange.Earlier(e.Since, in.Since), in.Severity
		in.episodes = nil
	}
	in.episodes = append(in.episodes, e)
	return e
}

// isFoundAgainBy reports whether a finding is another side of an episode that lasts: it has the same symptom and
// source, or fails the same requests in another way. split.go takes apart what the counts then show to be two.
func (m *maker) isFoundAgainBy(e *episode, f *harm.Finding) bool {
	hasOwnChange := f.Change.Prompt && !f.Change.IsSame(e.change) && !e.hasSymptom(f)
	if len(e.findings) == 0 || hasOwnChange {
		return false
	}
	inside, covered := e.shares(f)
	if e.hasSymptom(f) {
		isEverywhere := f.Place.IsGroup() || max(len(f.Backends), len(e.blamed)) > harm.MaxSeparate
		hasSource := m.blamesServiceOf(e, f) || len(f.Backends)+len(e.blamed) == 0 || isEverywhere || f.Change.IsSame(e.change)
		// Only counts can take apart what has begun at different times.
		return (hasSource && (e.isCountable() || e.beganWith(f))) || max(inside, covered) >= harm.Majority
	}
	if !isFailure(f.Symptom) || !slices.ContainsFunc(e.Scopes, func(s history.Scope) bool { return isFailure(s.Symptom) }) {
		return false
	}
	// No call fails if a backend's response cannot be decoded, so the counts blame none.
	failsAndMerges := slices.ContainsFunc(e.findings, func(o harm.Finding) bool {
		sharesCallee := slices.ContainsFunc(o.Callees, func(b binnacle.BackendID) bool { return slices.Contains(f.Callees, b) })
		return (o.Symptom.Class == harm.Incomplete) != (f.Symptom.Class == harm.Incomplete) && sharesCallee
	})
	wasThere := e.beganWith(f) || f.Beginning.Since.Before(e.detected)
	return (e.isAtEndpointsOf(f) && (inside >= harm.Majority || wasThere)) || (failsAndMerges && wasThere)
}

func isFailure(s harm.Symptom) bool { return s.OfCall() || s.Class == harm.Abandoned }

// isRepeatedBy reports whether a finding is the return of an episode's cause to the same endpoints.
func (m *maker) isRepeatedBy(e *episode, f *harm.Finding) bool {
	inside, _ := e.shares(f)
	isSamePlace := inside >= harm.Majority || (f.IsLate && inside > 0) || len(f.Endpoints) == 0 || len(e.endpoints) == 0
	return !e.lasts() && isSamePlace && m.hasCauseOf(e, f)
}

// hasCauseOf reports whether a finding has the cause of an episode that lasts or has just ended.
func (m *maker) hasCauseOf(e *episode, f *harm.Finding) bool {
	isRecent := e.lasts() || m.Now.Sub(timerange.Later(e.Until, e.recovered)) <= reopenWithin
	isSameClient := e.lockedOut == nil || slices.ContainsFunc(e.lockedOut, func(c string) bool { return f.Consumers[c] > 0 })
	isUsual := !e.UsualSince.IsZero() || e.Declared != nil
	if !e.hasSymptom(f) || !isRecent || !isSameClient || isUsual {
		return false
	}
	// Harm can spread while it lasts, and each spool has only its own gateway.
	if e.lasts() || f.IsLate {
		mayHaveBackend := m.blamesServiceOf(e, f) || len(f.Backends) == 0 || len(e.blamed) == 0
		return mayHaveBackend && (f.Place.Node == "" || len(e.Nodes) == 0 || slices.Contains(e.Nodes, f.Place.Node))
	}
	return m.hasBackendsOf(e, f) && e.hasNodesOf(f)
}

// hasBackendsOf reports whether a finding blames what an episode has: most of its backends, or none. The first few
// requests of a return show only some backends, so it is enough that the detector has found the same place again.
func (m *maker) hasBackendsOf(e *episode, f *harm.Finding) bool {
	if slices.ContainsFunc(e.Scopes, func(s history.Scope) bool { return s.Place == f.Place }) {
		return true
	}
	if len(f.Backends) == 0 || len(e.Backends) == 0 {
		return len(f.Backends) == 0 && len(e.Backends) == 0
	}
	names := m.Names.Backends.Of(f.Place.Group)
	others := slices.DeleteFunc(slices.Clone(e.Backends), func(own binnacle.BackendID) bool {
		// The hosts of one backend have its name, or are called by the same endpoints.
		return slices.Contains(f.Callees, own) || slices.ContainsFunc(f.Backends, func(h harm.Hit) bool {
			return h.Backend == own || (names.NameOf(own) != "" && names.NameOf(own) == names.NameOf(h.Backend))
		})
	})
	return m.blamesServiceOf(e, f) && 2*len(others) < len(e.Backends)
}

// hasNodesOf reports whether a finding harms the gateways to which an episode was confined, or all as that has.
func (e *episode) hasNodesOf(f *harm.Finding) bool {
	nodes := harm.Cluster{*f}.Nodes()
	if len(e.Nodes) == 0 {
		return len(nodes) == 0
	}
	if len(nodes) == 0 { // Few requests cannot prove that the others are spared.
		for _, h := range f.Nodes {
			nodes = append(nodes, h.Node)
		}
	}
	isOther := func(id binnacle.NodeID) bool { return !slices.Contains(e.Nodes, id) }
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, isOther)
}

// belongsWith reports whether a finding is of the same incident as an episode, although it is no part of that.
func (m *maker) belongsWith(e *episode, f *harm.Finding) bool {
	if e.Kind == api.IncidentBurn {
		return m.isExplainedBy(e, f)
	}
	isSameGateway := slices.ContainsFunc(e.Scopes, func(s history.Scope) bool {
		return (s.Place.Node != "" && s.Place.Node == f.Place.Node) || (s.Place.Revision != 0 && s.Place.Revision == f.Place.Revision)
	})
	haveClientsLeft := f.HarmKind() == api.HarmMissing && e.kind() != api.HarmMissing
	// The harm has not ended if the finding has no more than a chance of a few served requests before it.
	end := e.Until
	if f.Change.Prompt { // A stock gateway that is replaced loses its last export.
		end = end.Add(e.startSlack())
	}
	goesOn := (e.lasts() || f.Beginning.IsPrompt(end)) && !haveClientsLeft
	isOneEvent := e.beganWith(f) && m.blamesServiceOf(e, f)
	hasSpread := m.hasCauseOf(e, f) && e.isAt(f)
	return f.Change.IsSame(e.change) || hasSpread || (goesOn && (e.isAtEndpointsOf(f) || isSameGateway || isOneEvent))
}

// hasSymptom reports whether a finding fails as the episode has.
func (e *episode) hasSymptom(f *harm.Finding) bool {
	return slices.ContainsFunc(e.Scopes, func(s history.Scope) bool { return s.Symptom == f.Symptom || s.Symptom.SameCall(&f.Symptom) })
}

func (e *episode) blames(f *harm.Finding) bool {
	return slices.ContainsFunc(f.Backends, func(h harm.Hit) bool { return slices.Contains(e.blamed, h.Backend) })
}

// beganTogether reports whether a finding has begun with an episode, or with its last return.
func (e *episode) beganTogether(f *harm.Finding) bool {
	own := e.began
	own.Since = timerange.Later(e.Since, e.Returned)
	return e.Kind != api.IncidentBurn && own.IsWith(f.Beginning)
}

// beganWith reports whether a finding is of the event that began an episode.
func (e *episode) beganWith(f *harm.Finding) bool {
	isNear := f.Beginning.IsPrompt(e.Since) && e.Since.Sub(f.Beginning.Since) <= harm.Together
	return isNear || f.Change.IsSame(e.change)
}

// shares returns the part of a finding's harm that is at the endpoints of an episode, and the part of those endpoints
// that the finding has.
func (e *episode) shares(f *harm.Finding) (inside, covered float64) {
	for _, h := range f.Endpoints {
		if e.has(h.Subject) {
			covered++
		}
	}
	return f.Within(e.has), covered / float64(max(len(e.endpoints), len(e.figures.atEndpoints), 1))
}

// isAt reports whether a finding and an episode can have a request in common.
func (e *episode) isAt(f *harm.Finding) bool {
	return len(f.Endpoints) == 0 || len(e.endpoints) == 0 || f.Within(e.has) > 0
}

// isAtEndpointsOf reports whether a finding harms the same clients at the same endpoints as an episode. It is enough
// that one has all those of the other, unless they are of different gateways or kinds and blame different backends.
func (e *episode) isAtEndpointsOf(f *harm.Finding) bool {
	inside, covered := e.shares(f)
	isSameClient := slices.Contains(e.lockedOut, f.Place.Consumer) || (f.Place.Consumer == "" && e.consumers() == 0)
	isOnNodes := f.Place.Node != "" || f.Confined
	isRelated := e.blames(f) || len(f.Backends)+len(e.blamed) == 0 || (e.kind() == api.HarmFailed && isFailure(f.Symptom))
	isContained := max(inside, covered) >= harm.Majority && isRelated && isOnNodes == (len(e.Nodes) > 0)
	return isSameClient && (min(inside, covered) >= harm.Majority || isContained)
}

// consumers counts those to which an episode is confined, and returns 0 if it is not.
func (e *episode) consumers() int {
	if slices.ContainsFunc(e.Scopes, func(s history.Scope) bool { return s.Place.Consumer == "" }) {
		return 0
	}
	return len(e.lockedOut)
}
