package incident

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// Groups that fall silent together share an incident. Each has a record of its own in it, with its own times and
// severity, and this file sums those up.

// silentGroup returns the record of a group in an incident, or nil.
func silentGroup(r *history.Record, g binnacle.Group) *history.Record {
	i := slices.IndexFunc(r.SilentGroups, func(one history.Record) bool { return plainGroup(one.Group) == plainGroup(g) })
	if i < 0 {
		return nil
	}
	return &r.SilentGroups[i]
}

// withSilentGroups returns a copy of a stored incident that may be changed. Versions up to 0.7 have stored no record
// for each group.
func withSilentGroups(r history.Record) history.Record {
	if r.SilentGroups != nil {
		r.SilentGroups = slices.Clone(r.SilentGroups)
		return r
	}
	for _, g := range r.Groups {
		one := r
		one.SilentGroups = nil
		one.Group = g
		one.Groups = []binnacle.Group{g}
		r.SilentGroups = append(r.SilentGroups, one)
	}
	return r
}

// sumUpSilent sets the groups, the severity, the end and the sentence of an incident. The sentence names the groups
// that are still silent, or else those that returned last.
func (w *Watcher) sumUpSilent(r *history.Record) {
	var until time.Time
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
			return until.Sub(one.Until) >= silentTogether
		})
	}

	// The manager may know why the exports of one of them do not arrive.
	lead := named[max(0, slices.IndexFunc(named, func(one history.Record) bool { return one.Wording.Where != "" }))]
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
	r.Wording.Subject = w.silentSubject(groups)
	if len(named) > 1 && lead.Wording.Where == "" {
		r.Cause = w.outageOf(gateways)
	}
	r.Wording.Advice = adviceOnSilence
	r.Until = time.Time{}
	r.Link = silentLink
	if hasEnded {
		r.End(until)
	}
	r.Summarize()
}

// PartOf returns what an incident says of some groups. Only one of silent gateways can have other groups too.
func (w *Watcher) PartOf(in api.Incident, groups []binnacle.Group) api.Incident {
	if len(in.Groups) <= 1 {
		return in
	}
	var r history.Record
	records := w.live()
	if i := slices.IndexFunc(records, func(r history.Record) bool { return r.Key == in.Key && r.ID == in.ID }); i >= 0 {
		r = records[i]
	} else if s := w.history.Get(in.ID); s != nil {
		r = s.Record
	}
	own := slices.DeleteFunc(slices.Clone(r.SilentGroups), func(one history.Record) bool { return !slices.Contains(groups, one.Group) })
	if len(own) == 0 || len(own) == len(r.SilentGroups) {
		return in
	}
	own[0].Announced = time.Time{} // It begins this part, and so is no further news.
	r.SilentGroups = own
	r.Since = own[0].Since
	w.sumUpSilent(&r)
	part := w.show(r)
	part.Acknowledged = in.Acknowledged
	return part
}
