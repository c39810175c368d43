package episodes

import (
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/detector"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

const (
	// rewordEvery is how often the cause in a sentence may change while its episode does not get worse.
	rewordEvery = time.Minute
	// maxFormer bounds the earlier descriptions of an episode.
	maxFormer = 8
)

// describe writes the sentence of an episode anew if that is due.
func (m *maker) describe(in *Incident, e *episode) {
	var got history.Record
	findings := e.leadByReason()
	names := m.Names.In(in.Group)
	names.Address = m.blamedAddress(e, findings)
	got.Incident, got.Wording, got.Size = wording.Describe(findings, names, m.Agents[in.Serial])
	m.takeTracedCause(e, findings.Lead(), names, &got)
	got.Since = e.Since
	m.takeShare(e, &got)
	without := e.severityAfter(got.Severity, in.released.IsZero() || in.released.Equal(m.Now))
	got.Severity, got.Marked = m.withMarks(in, e, without)
	e.isImminent = got.Severity == api.Warning && m.nearsVital(in, e)
	if got.Severity == e.Severity {
		e.setMarked(got.Marked)
	} else if got.Severity == api.Critical {
		e.raised = m.Now
	}
	unknown := len(got.Endpoints) == 0 && len(e.Endpoints) > 0 && !e.worded.IsZero() // as after a restart
	isWorse := got.Severity != e.Severity || got.Size.Exceeds(e.Size)
	hasMoved := got.HasMoved(&e.Record) || got.Wording.Others != e.Wording.Others
	isDue := m.Now.Sub(e.worded) >= rewordEvery || m.Now.Equal(e.worded) || hasMoved
	if !isWorse && (!isDue || unknown) {
		return
	}
	got.Causes = e.findings.Causes()
	harmed := wording.SetLinks(&got.Incident, findings.Lead(), m.Names.SeveralGroups)
	if harmed.Slow && m.Unmanaged[in.Group] { // Not all other gateways have their slow requests marked.
		harmed.Slow = false
		harmed.MinDuration = findings.Lead().SlowFrom()
		got.Examples = strings.Replace(got.Examples, "slow=true", "min="+harmed.MinDuration.String(), 1)
	}
	if findings.MayShareAgent() {
		got.Selector = harmed
	}
	// The severity of an incident cannot rise twice, so this would tell nobody.
	if e.Severity == api.Warning && got.Severity == api.Critical && in.Severity == api.Critical && !in.hasPagedFor(e) {
		e.isNews = true
	}
	got.Wording.Inexact = e.Wording.Inexact
	e.DescribeAs(&got)
	e.worded = m.Now
	e.noteWorst(m.Now)
}

// noteWorst keeps the present description if it is worse, or knows the cause better.
func (e *episode) noteWorst(now time.Time) {
	// What is left after some causes have ended is no better explanation.
	isWhole := e.past.Requests() <= 0 || e.Size.Endpoints >= e.worst.Size.Endpoints || e.Severity != e.worst.Severity
	// The leading reason is that of all its failures so far.
	hasReasons := len(e.figures.Reasons) > 0 && e.kind() == api.HarmFailed
	hasOtherReason := hasReasons && e.Cause != e.worst.Cause && e.Wording.Where == e.worst.Wording.Where
	isSameMoment := len(e.former) > 0 && e.former[len(e.former)-1].at.Equal(now)
	if !isSameMoment && !((e.Replaces(&e.worst) || hasOtherReason) && isWhole) {
		return
	}
	e.worst = e.Record
	earlier := slices.DeleteFunc(slices.Clone(e.former), func(old moment) bool { return old.at.Equal(now) })
	if len(earlier) >= maxFormer {
		earlier = slices.Delete(earlier, 1, 2)
	}
	e.former = append(earlier, moment{now, e.worst})
}

// severityAfter returns the severity, without marks, of an episode whose findings have some. It never falls, because that
// would resolve its alert and fire another. The counts apply the table of critical harm to all its failures, of which each
// finding has only a part, and to its own part of a finding that it shares.
func (e *episode) severityAfter(found api.Severity, isUntold bool) api.Severity {
	// Harm that has kept its pace for this long is judged by its next minute, if that saves a second message.
	const steadyAfter = 50 * time.Second

	got := &e.figures
	requests, lasted := got.Unusual, got.Until.Sub(got.Since)
	if isUntold && lasted >= steadyAfter && !got.MayHaveEnded() {
		requests *= float64(lasted+time.Minute) / float64(lasted)
		lasted += time.Minute
	}
	isFailure := e.kind() == api.HarmFailed
	mayBeCritical := slices.ContainsFunc(e.findings, func(f harm.Finding) bool { return f.MayBeCritical && f.HarmKind() == api.HarmFailed })
	isOverTable := e.isMeasured && detector.IsCritical(e.kind(), got.UnusualShare, got.usual, requests, lasted)
	isOwn := slices.ContainsFunc(e.findings, func(f harm.Finding) bool { return f.Critical && (!e.isShared || f.Within(e.has) == 1) })
	if e.Unmarked() == api.Critical || isOwn || (isOverTable && (found == api.Critical || (isFailure && mayBeCritical))) {
		return api.Critical
	}
	return api.Warning
}

// takeShare writes the counted share and endpoints into a record of an episode.
func (m *maker) takeShare(e *episode, r *history.Record) {
	got := &e.figures
	isOfSameHarm := r.Wording.HarmKind(r.Kind) == got.shape.kind && confinementOf(r).name() == got.shape.confinement
	if !e.hasShare() || !isOfSameHarm || r.Severity == "" {
		return
	}
	result := got.Result
	result.Endpoints = slices.DeleteFunc(slices.Clone(got.Endpoints), func(at api.IncidentEndpoint) bool { return at.Route == "" })
	all := harm.Union(result.Endpoints, slices.DeleteFunc(worstFirst(got.atEndpoints), func(at api.IncidentEndpoint) bool {
		return at.Route == "" || e.consumers() > 0
	}))
	r.Endpoints, r.EndpointCount = all[:min(len(all), harm.MaxListed)], len(all)
	r.AtEndpoints = nil
	for _, at := range r.Endpoints {
		r.AtEndpoints = append(r.AtEndpoints, uint64(got.atEndpoints[at]+harm.HalfRequest))
	}
	r.Size.Share, r.Size.Endpoints = got.Share, len(all)
	m.Names.SetMeasured(&r.Wording, &r.Incident, &result, e.consumers())
	r.Wording.Usual = wording.UsualShare(&result, got.shape.kind)
	r.Summarize()
}

// leadByReason returns the findings of an episode, with the leading reason of its failures first. That one blames each
// host that has had a fair part of them.
func (e *episode) leadByReason() harm.Cluster {
	const fairPart = 0.1

	all := e.own(e.findings)
	isFailed := func(f harm.Finding) bool { return f.HarmKind() == api.HarmFailed }
	if !e.isMeasured || e.kind() != api.HarmFailed || !isFailed(all[0]) {
		return all
	}
	for _, r := range e.figures.Reasons {
		if i := slices.IndexFunc(all, func(f harm.Finding) bool { return isFailed(f) && r.Fits(f.Symptom) }); i >= 0 {
			all[0], all[i] = all[i], all[0]
			break
		}
		// The cause of the leading reason pauses while the reasons alternate.
		if i := slices.IndexFunc(e.Scopes, func(s history.Scope) bool { return s.Symptom.Class == harm.Failed && r.Fits(s.Symptom) }); i >= 0 {
			all[0].Symptom = e.Scopes[i].Symptom
			break
		}
	}
	var hosts []binnacle.BackendID
	for _, r := range e.figures.Reasons {
		if r.Backend != "" && r.Fits(all[0].Symptom) && r.N >= fairPart*e.figures.Harmed && slices.Contains(e.blamed, r.Backend) {
			hosts = harm.Union(hosts, []binnacle.BackendID{r.Backend})
		}
	}
	isOfMany := max(len(hosts), len(e.blamed)) > harm.MaxNamed && !e.isShared
	if len(hosts) == 0 || len(all[0].Backends) == 0 || isOfMany {
		return all
	}
	slices.Sort(hosts)
	for i := range all { // The hosts of other reasons have had another cause.
		if isFailed(all[i]) {
			all[i].Backends = nil
			for _, host := range hosts {
				all[i].Backends = append(all[i].Backends, harm.Hit{Subject: harm.Subject{Backend: host}})
			}
			all[i].Callees = harm.Union(all[i].Callees, hosts)
		}
	}
	return all
}
