package wording

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
	"github.com/binnacle-project/binnacle/manager/internal/observe/useragent"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// unreported ends a cause that the manager had to infer.
const unreported = "the gateway does not report the reason"

// Names says what nodes, backends and groups are called in a sentence.
type Names struct {
	Nodes    map[binnacle.NodeID]string
	Backends *backendnames.Directory // may be nil
	// Address stands in for its host, if that is the one backend to blame.
	Address binnacle.BackendID
	// SeveralGroups says that an endpoint's name alone does not tell its group.
	SeveralGroups bool
	// Services has the names of the groups.
	Services services.Directory
}

// Node returns the name of a gateway, or else its id.
func (n Names) Node(id binnacle.NodeID) string { return cmp.Or(n.Nodes[id], string(id)) }

// Describe returns what a cluster of findings says, without times and counts. agent is the user agent that
// its requests share, if any.
func Describe(all harm.Cluster, n Names, agent string) (api.Incident, Parts, harm.Size) {
	// A backend can have many hosts, but the record must stay small.
	const maxBackendsListed = 10 * harm.MaxListed

	n = n.In(all.Groups()...)
	lead, c := all.Lead(), all.Deciding()
	endpoints := c.Endpoints()
	in := api.Incident{Kind: lead.Kind(), Severity: api.Warning, Groups: all.Groups(), Backends: c.Backends(), Nodes: c.Nodes(), EndpointCount: len(endpoints)}
	for _, e := range endpoints[:min(len(endpoints), harm.MaxListed)] {
		in.Endpoints = append(in.Endpoints, e.Endpoint())
	}
	if revisions := harm.Places(c, func(s harm.Subject) binnacle.Revision { return s.Revision }); len(revisions) == 1 {
		in.Revision = revisions[0]
	}
	if all.MayShareAgent() {
		in.Program = agent
	}
	if !useragent.NamesPlatform(in.Program) {
		in.UserAgent = in.Program
	}
	s := harm.Size{Endpoints: len(endpoints), Share: c.Share(), Reach: c.Reach(), Seconds: lead.Took}
	if slices.ContainsFunc(all, func(f harm.Finding) bool { return f.Critical }) {
		in.Severity = api.Critical
	}

	failed, others := splitFailed(c, lead)
	if len(others) > 0 {
		lead = &failed[0]
		endpoints = failed.Endpoints()
		s.Share = failed.Share()
	}
	if !lead.Symptom.Derived || lead.Symptom.Reason == reason.NoRoute { // Any gateway shows that a request has no route.
		in.Reason = string(lead.Symptom.Reason)
	}
	n.SetBackendNames(&in)
	backends := n.WithServices(in.Backends)
	w := Parts{Clause: verbs[lead.HarmKind()], Where: n.where(&in), Named: !slices.Equal(backends, in.Backends)}
	h := harmed{quantity(s.Share), len(harm.Places(c, func(s harm.Subject) string { return s.Consumer })), endpoints}
	switch in.Kind {
	case api.IncidentSlow:
		w.Clause, w.Latency = verbs[api.HarmSlow], latency(lead)
		if s.Share >= harm.Majority {
			h.quantity = "requests"
		}
		if len(backends) > 0 {
			in.Cause = "slow responses from " + backendNames(backends)
		}
	case api.IncidentNoTraffic:
		w.Clause, h.quantity = absence(c, s.Share)
		w.Where, w.Usual = "", usualRate(c)
		in.Cause = "unknown, the gateways kept reporting"
	default:
		if lead.HarmKind() == api.HarmFailed && s.Share >= nearlyAllWording { // The store has not confirmed it.
			h.quantity = "about 100 % of requests"
		}
		w.Others = describeOthers(others, endpoints)
		in.Cause = describeCause(lead, backends)
	}
	n.locate(&w, &in, h)
	in.Backends = in.Backends[:min(len(in.Backends), maxBackendsListed)]
	in.Nodes = in.Nodes[:min(len(in.Nodes), harm.MaxListed)]
	return in, w, s
}

// splitFailed returns the findings of failed requests and the others, if a cluster has both and its lead is or
// follows from a failure. A sentence then says that requests have failed, and names the others apart.
func splitFailed(c harm.Cluster, lead *harm.Finding) (failed, others harm.Cluster) {
	if !lead.Symptom.OfCall() && lead.Symptom.Class != harm.Abandoned {
		return nil, nil
	}
	for _, f := range c {
		if f.Symptom.Class == harm.Failed {
			failed = append(failed, f)
		} else {
			others = append(others, f)
		}
	}
	if failed == nil {
		return nil, nil
	}
	return failed, others
}

// describeOthers says what has happened at the endpoints of some findings, unless they are named already.
func describeOthers(others harm.Cluster, named []harm.Subject) Clause {
	for i := range others {
		alike := slices.DeleteFunc(slices.Clone(others), func(f harm.Finding) bool { return f.Symptom.Class != others[i].Symptom.Class })
		endpoints := slices.DeleteFunc(alike.Endpoints(), func(e harm.Subject) bool { return slices.Contains(named, e) })
		if len(endpoints) > 0 {
			c := verbs[others[i].HarmKind()]
			c.Subject = "Requests to " + endpointNames(endpoints)
			return c
		}
	}
	return Clause{}
}

// GroupNames names the services of some groups, or counts them.
func (n Names) GroupNames(groups []binnacle.Group) string {
	return Named(groups, "service", n.Services.Describe)
}

// where names the gateways and the clients to which an incident is confined; see Parts.Where.
func (n Names) where(in *api.Incident) string {
	var only []string
	if in.Revision != 0 {
		only = append(only, fmt.Sprintf("with revision %d", in.Revision))
	}
	if in.Program != "" {
		only = append(only, "from user agent "+in.Program)
	}
	if len(in.Nodes) > 0 {
		only = append(only, "on "+Named(in.Nodes, "node", n.Node))
	}
	if len(only) == 0 {
		return ""
	}
	return ", only " + strings.Join(only, " ")
}

// absence returns the verbs and the quantity for a share of missing requests.
func absence(c harm.Cluster, share float64) (Clause, string) {
	const (
		// A loss of nine tenths is still told as a percentage.
		almostNoneShare = 0.95
		// From this loss on, the few requests that are left were under way.
		noneShare = 0.99
	)

	arrive := Clause{Present: "arrive", Past: "arrived"}
	switch {
	case share < almostNoneShare:
		return verbs[api.HarmMissing], quantity(share)
	case slices.ContainsFunc(c, harm.Finding.BeganAsPartialLoss):
		return verbs[api.HarmMissing], "first some and then almost all requests"
	case share < noneShare:
		return arrive, "almost no requests"
	}
	return arrive, "no requests"
}

// usualRate returns that of some missing requests.
func usualRate(c harm.Cluster) string {
	var rate, ofGroup float64
	rates := map[harm.Subject]float64{} // a further loss at a place is a part of the first
	for _, f := range c {
		rate += max(0, f.Rate-rates[f.Place])
		rates[f.Place] = max(rates[f.Place], f.Rate)
		if f.Place.IsGroup() {
			ofGroup = max(ofGroup, f.Rate)
		}
	}
	text := "about " + twoDigits(cmp.Or(ofGroup, rate)) + " per second"
	if c[0].NeverBegan {
		return text + " at this time on earlier days"
	}
	return text + " before"
}

// verbs has what happens to requests, while it lasts and afterwards, by the kind of their harm.
var verbs = map[api.HarmKind]Clause{
	api.HarmFailed:      {Present: "fail", Past: "failed"},
	api.HarmIncomplete:  {Present: "are incomplete", Past: "were incomplete"},
	api.HarmUnanswered:  {Present: "go unanswered", Past: "went unanswered"},
	api.HarmRejected:    {Present: "are rejected", Past: "were rejected"},
	api.HarmClientError: {Present: "are refused", Past: "were refused"},
	api.HarmRedirected:  {Present: "are redirected", Past: "were redirected"},
	api.HarmEmpty:       {Present: "have empty responses", Past: "had empty responses"},
	api.HarmSlow:        {Present: "are slow", Past: "were slow"},
	api.HarmMissing:     {Present: "are missing", Past: "were missing"},
}

// HarmKind returns the one that the headline of an incident of some kind is about.
func (w Parts) HarmKind(of api.IncidentKind) api.HarmKind {
	switch {
	case of == api.IncidentNoTraffic:
		return api.HarmMissing
	case of == api.IncidentSlow:
		return api.HarmSlow
	case w.Past == "had client errors": // Versions up to 0.10 have stored this.
		return api.HarmClientError
	}
	for kind, verb := range verbs {
		if verb.Past == w.Past {
			return kind
		}
	}
	return api.HarmFailed
}

// Named lists up to maxNamed items in order of their names, and counts more.
func Named[T any](items []T, noun string, name func(T) string) string {
	if len(items) > harm.MaxNamed {
		return words.Plural(len(items), noun)
	}
	list := make([]string, len(items))
	for i, item := range items {
		list[i] = name(item)
	}
	slices.Sort(list)
	return words.And(list)
}
