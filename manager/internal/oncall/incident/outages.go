package incident

import (
	"cmp"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/outages"
)

// Episodes returns those of the incidents of the traffic that overlap a range. It leaves out gateways that are only
// silent because the manager refuses their exports.
func (w *Watcher) Episodes(within timerange.Span) (list []outages.Episode) {
	for r := range w.records(within.Since, within.Until) {
		if !r.OfTraffic() {
			continue
		}
		parts := r.AllParts()
		if r.IsUnreported() {
			parts = r.SilentParts()
		}
		for i := range parts {
			part := &parts[i]
			if isOnlyRefused := r.IsUnreported() && part.RefusedSince().Equal(part.Since); isOnlyRefused {
				continue
			}
			for _, g := range part.Groups {
				list = append(list, outageEpisode(r, part, g))
			}
		}
	}
	return list
}

func outageEpisode(r, part *history.Record, g binnacle.Group) outages.Episode {
	until := cmp.Or(part.Until, r.Until)
	if r.IsUnreported() {
		until = cmp.Or(part.RefusedSince(), until)
	}
	e := outages.Episode{Incident: part.Incident, Group: g, AtEndpoints: part.AtEndpoints}
	e.Counts, e.Declared = part.CountsByKind(), r.DeclarationOf(part)
	e.OwnTitle = strings.TrimSuffix(part.MakeTitle(), " in service "+part.Wording.Service)
	e.Harm = part.Wording.HarmKind(part.Kind)
	e.ID, e.Key, e.Since, e.Until = r.ID, r.Key, r.Since, r.Until
	e.Groups = []binnacle.Group{g}
	e.Objectives = r.Objectives
	e.IsSilent = r.IsUnreported()
	isDeclared := part.Ending == harm.EndingDeclared || e.Declared != nil
	e.IsUsual = isDeclared && part.Kind == api.IncidentNoTraffic && !e.IsSilent
	e.IsLasting = until.IsZero()
	e.Title = r.MakeTitle()
	if e.IsSilent { // The incident's title can name other services.
		e.Title = part.MakeTitle()
	}

	e.Spans = part.Spans(cmp.Or(until, time.Now()))
	if len(e.Spans) == 0 { // A burst can begin and end at one time.
		e.Spans = timerange.Spans{{Since: part.Since, Until: part.Since.Add(time.Second)}}
	}
	return e
}
