package episodes

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/detector"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// Groups that fall silent together share an incident. Each has an episode in it, with its own times and severity.

const (
	// SilentTogether is how far apart the last exports of groups may be that one outage has hit.
	SilentTogether = 90 * time.Second

	silentLink      = "/nodes"
	adviceOnSilence = "Check that they run, and that they reach the manager. To retire a gateway, run: binnacle nodes forget NAME"
	adviceOnRefusal = "To see what to change, run: binnacle senders"
)

var noGatewayReports = wording.Clause{Subject: "no gateway", Present: "reports", Past: "reported"}

// Gateways is what the manager has found of the gateways of a group.
type Gateways struct {
	senders.Reporting
	// IsSilent says that they have missed too many exports, and HadTraffic that they had requests in the day before.
	IsSilent, HadTraffic bool
	// IsOverdue says that they have missed one, IsBack that they report, and IsGone that they have not for a day.
	IsOverdue, IsBack, IsGone bool
}

// PlainGroup returns a group without the prefix of a proxy, which comes and goes with the other gateways.
func PlainGroup(g binnacle.Group) string { return strings.TrimPrefix(string(g), dialect.ProxyPrefix) }

// IsUnreported reports whether an incident lasts because the gateways of a group do not report.
func (s *State) IsUnreported(g binnacle.Group) bool {
	return slices.ContainsFunc(s.Incidents, func(in *Incident) bool {
		one := silentGroup(in.SilentGroups, g)
		return one != nil && one.Until.IsZero()
	})
}

// silentGroup returns the record of a group, or nil.
func silentGroup(all []history.Record, g binnacle.Group) *history.Record {
	i := slices.IndexFunc(all, func(one history.Record) bool { return PlainGroup(one.Group) == PlainGroup(g) })
	if i < 0 {
		return nil
	}
	return &all[i]
}

// followGateways gives the groups whose gateways are all silent an episode, and ends those of the groups that are back
// or retired.
func (m *maker) followGateways() {
	if !m.HearsAll {
		return
	}
	for _, g := range m.Gateways {
		if g.IsSilent {
			m.addSilent(g)
		}
	}
	for in, e := range m.all {
		if !in.IsUnreported() || !e.lasts() {
			continue
		}
		at := slices.IndexFunc(m.Gateways, func(g Gateways) bool { return PlainGroup(g.Group) == PlainGroup(e.Group) })
		switch isExpected := at >= 0; {
		// A clock that is set back makes the last export look recent.
		case isExpected && m.Gateways[at].IsBack && !m.Gateways[at].Heard.Equal(cmp.Or(e.Returned, e.Since)):
		case isExpected && !m.Gateways[at].IsGone:
			m.describeSilent(e, m.Gateways[at].Reporting)
			continue
		case isExpected || m.Now.Sub(e.Since) >= detector.AcceptAfter:
			e.Ending = harm.EndingUnreported
		default:
			e.Ending = harm.EndingRetired
		}
		e.End(m.Now)
	}
}

// addSilent adds a silent group to the incident that has it, or else to one whose groups fell silent with it.
func (m *maker) addSilent(g Gateways) {
	var in *Incident
	var e *episode
	for candidate, one := range m.all {
		isOwn := PlainGroup(one.Group) == PlainGroup(g.Group)
		switch {
		case !candidate.IsUnreported() || candidate.isExpired || e != nil:
		case isOwn && m.Now.Sub(cmp.Or(one.Until, m.Now)) <= reopenWithin:
			in, e = candidate, one
		case !isOwn && candidate.closed.IsZero() && g.Heard.Sub(candidate.episodes[0].Since).Abs() <= SilentTogether:
			in = candidate
		}
	}
	if in == nil {
		in = m.open(history.UnreportedPrefix+cmp.Or(PlainGroup(g.Group), "unmanaged"), g.Group)
	}
	// People have heard that a group is back only if it was for some time.
	isTold := len(in.SilentGroups) > 0 && in.closed.IsZero() && !in.episodes[0].detected.Equal(m.Now)
	isNews := isTold && (e == nil || m.Now.Sub(cmp.Or(e.Until, m.Now)) >= SilentTogether)
	switch {
	case e == nil:
		e = &episode{id: m.nextID(), detected: m.Now}
		e.Group, e.Groups = g.Group, []binnacle.Group{g.Group}
		e.Kind, e.Since, e.Link = api.IncidentNoTraffic, g.Heard.UTC(), silentLink
		in.episodes = append(in.episodes, e)
	case !e.lasts():
		e.NotePause(history.Pause{Since: e.Until, Until: g.Heard.UTC()})
		e.Until, e.Ending = time.Time{}, ""
		e.Returns++
		e.Returned = g.Heard.UTC()
	}
	if isNews {
		e.Announced = m.Now.UTC()
	}
	in.IsPast, in.closed = false, time.Time{}
	e.Severity = cmp.Or(e.Severity, api.Warning)
	if g.HadTraffic {
		e.Severity = api.Critical
	}
}

// describeSilent says which gateways of a group are silent, and what the manager knows of the reason.
func (m *maker) describeSilent(e *episode, silent senders.Reporting) {
	e.Gateways = silent.Gateways
	refused := e.RefusedSince()
	if silent.Cause == senders.CauseUnchanged && !refused.IsZero() {
		return
	}
	e.Refused = time.Time{}
	e.Wording = wording.Parts{Clause: noGatewayReports, Service: m.Names.ServiceOf([]binnacle.Group{silent.Group}), Recovery: "the gateways report again"}
	e.Cause = outageOf(m.Names, silent.Gateways)
	switch r := silent.Refusal; {
	case silent.Cause == senders.CauseRefusal:
		e.Refused = cmp.Or(refused, e.Returned, e.Since) // An outage before its last return stays one.
		e.Wording.Where = ", with exports refused by the manager"
		e.Cause = fmt.Sprintf("%s from %s", strings.ReplaceAll(r.Reason, "_", " "), r.Address)
		e.Wording.Advice = adviceOnRefusal
	case r != nil:
		e.Cause += fmt.Sprintf("; the manager has refused exports from %s (%s)", r.Address, strings.ReplaceAll(r.Reason, "_", " "))
	}
	e.Summarize()
}

// outageOf returns the cause of the silence of some gateways.
func outageOf(names wording.Names, gateways []binnacle.NodeID) string {
	// An unmanaged gateway chooses its own name.
	const maxNameBytes = 60

	who := wording.Named(gateways, "gateway", func(id binnacle.NodeID) string {
		return words.Clip(binnacle.Line(names.Node(id)), maxNameBytes)
	})
	return "an outage of " + cmp.Or(who, "its gateways") + ", or only of the telemetry"
}

// agreeOnSilentGroups takes over which groups the leader has announced.
func (in *Incident) agreeOnSilentGroups(stored *history.Record) {
	for _, e := range in.episodes {
		if one := silentGroup(stored.SilentGroups, e.Group); one != nil && one.Returns == e.Returns && stored.Until.IsZero() {
			e.Announced = one.Announced
		}
	}
}

func (in *Incident) sumUpSilent(names wording.Names) {
	in.SilentGroups = nil
	for _, e := range in.episodes {
		in.SilentGroups = append(in.SilentGroups, e.Record)
	}
	in.Kind = api.IncidentNoTraffic
	sumUpSilent(&in.Record, names)
	in.Worst = in.Record
}

// PartOf returns what an incident of silent gateways says of some of its groups.
func PartOf(r history.Record, groups []binnacle.Group, names wording.Names) history.Record {
	own := slices.DeleteFunc(slices.Clone(r.SilentGroups), func(one history.Record) bool { return !slices.Contains(groups, one.Group) })
	if len(own) == 0 || len(own) == len(r.SilentGroups) {
		return r
	}
	own[0].Announced = time.Time{} // It begins this part, and so is no further news.
	r.SilentGroups = own
	sumUpSilent(&r, names)
	return r
}

// sumUpSilent sets the groups, the severity, the times and the sentence of an incident. The sentence names the groups
// that are still silent, or else those that returned last.
func sumUpSilent(r *history.Record, names wording.Names) {
	var until time.Time
	r.Since = r.SilentGroups[0].Since
	r.Groups = nil
	r.Severity = ""
	for _, one := range r.SilentGroups {
		r.Groups = append(r.Groups, one.Group)
		until = timerange.Later(until, one.Until)
		if alerting.Worse(one.Severity, r.Severity) {
			r.Severity = one.Severity
		}
	}
	named := slices.DeleteFunc(slices.Clone(r.SilentGroups), func(one history.Record) bool { return !one.Until.IsZero() })
	hasEnded := len(named) == 0
	if hasEnded {
		named = slices.DeleteFunc(slices.Clone(r.SilentGroups), func(one history.Record) bool {
			return until.Sub(one.Until) >= SilentTogether
		})
	}

	// The manager may know why the exports of one of them do not arrive.
	lead := named[max(0, slices.IndexFunc(named, func(one history.Record) bool { return !one.RefusedSince().IsZero() }))]
	r.Wording = lead.Wording
	r.Cause = lead.Cause
	r.Returns = 0
	r.Returned = time.Time{}
	r.Ending = ""
	var groups []binnacle.Group
	var gateways []binnacle.NodeID
	for _, one := range named {
		groups = append(groups, one.Group)
		gateways = append(gateways, one.Gateways...)
		r.Returns = max(r.Returns, one.Returns)
		r.Returned = timerange.Later(r.Returned, one.Returned)
		r.Ending = cmp.Or(r.Ending, one.Ending)
	}
	r.Wording.Clause, r.Wording.Service = noGatewayReports, names.ServiceOf(groups)
	if len(named) > 1 && lead.RefusedSince().IsZero() {
		r.Cause = outageOf(names, gateways)
	}
	r.Wording.Advice = cmp.Or(r.Wording.Advice, adviceOnSilence)
	r.Until = time.Time{}
	r.Link = silentLink
	if hasEnded {
		r.End(until)
	}
	r.Summarize()
}
