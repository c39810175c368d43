package wording

import (
	"cmp"
	"net/url"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// SetLinks sets the paths on the page that show an incident and its requests. It returns what selects those
// requests at an endpoint. Among several groups, all paths name that of the incident.
func SetLinks(in *api.Incident, lead *harm.Finding, hasSeveralGroups bool) (harmed api.RequestQuery) {
	scope := url.Values{}
	if len(in.Groups) == 1 && (in.Groups[0] != "" || hasSeveralGroups) {
		scope.Set(filter.Group, filter.GroupText(in.Groups[0]))
	}
	if in.EndpointCount == 1 {
		scope.Set("method", in.Endpoints[0].Method)
		scope.Set("route", in.Endpoints[0].Route)
	}
	switch {
	case in.EndpointCount == 1:
		in.Link = withQuery("/endpoint", scope)
	case len(in.Backends) == 1 && hasSeveralGroups:
		in.Link = withQuery("/backends/"+url.PathEscape(string(in.Backends[0])), scope)
	case len(in.Backends) == 1:
		in.Link = "/backends/" + url.PathEscape(string(in.Backends[0]))
	case len(in.Nodes) == 1:
		in.Link = "/nodes/" + url.PathEscape(string(in.Nodes[0]))
	default:
		in.Link = withQuery("/endpoints", scope)
	}

	switch {
	case in.Kind == api.IncidentNoTraffic, lead.Symptom.Class == harm.Empty: // spans do not tell an empty response
		in.Examples = ""
		return harmed
	case in.Kind == api.IncidentSlow:
		harmed.Slow = true
		scope.Set("slow", "true")
	case in.Reason != "", lead.Symptom.Reason == reason.Incomplete:
		harmed.Reason = cmp.Or(in.Reason, string(reason.Incomplete))
		scope.Set("reason", harmed.Reason)
	case lead.Status != 0:
		scope.Set("status", strconv.Itoa(lead.Status))
	default:
		harmed.Failed = true
		scope.Set("failed", "true")
	}
	if lead.Status != 0 && !harmed.Slow {
		harmed.Status = strconv.Itoa(lead.Status)
	}
	if lead.Symptom.Reason == reason.NoRoute { // such requests have no route
		scope.Del("route")
	}
	if in.EndpointCount != 1 && len(in.Backends) <= harm.MaxListed {
		for _, host := range in.Backends {
			scope.Add("backend", string(host))
		}
	}
	scope.Set("since", in.Since.UTC().Format(time.RFC3339))
	in.Examples = withQuery("/requests", scope)
	return harmed
}

// PinLinks makes the links of an incident that has ended show its time, and a minute around it.
func PinLinks(in *api.Incident) {
	for _, link := range []*string{&in.Link, &in.Examples} {
		if u, err := url.Parse(*link); err == nil && *link != "" {
			q := u.Query()
			q.Set("since", in.Since.Add(-time.Minute).UTC().Format(time.RFC3339))
			q.Set("until", in.Until.Add(time.Minute).UTC().Format(time.RFC3339))
			*link = withQuery(u.EscapedPath(), q)
		}
	}
}

func withQuery(path string, q url.Values) string {
	if len(q) == 0 {
		return path
	}
	return path + "?" + q.Encode()
}
