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

const (
	// unreported ends a cause that the manager had to infer.
	unreported = "the gateway does not report the reason"
	// Failed is the past verb of requests whose clients got a 5xx.
	Failed = "failed"
	// HadClientErrors is the past verb of requests whose clients got a backend's 4xx.
	HadClientErrors = "had client errors"
)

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
	target, where := n.target(c, &in, endpoints)
	n.SetBackendNames(&in)
	backends := n.WithServices(in.Backends)
	w := Parts{Where: where, Named: !slices.Equal(backends, in.Backends)}
	switch in.Kind {
	case api.IncidentSlow:
		w.Subject = "Requests " + target
		w.Present, w.Past = verbsOf(api.HarmSlow)
		if s.Share < harm.Majority {
			w.Subject = quantity(s.Share) + " " + target
		}
		in.Cause = slowCause(lead, backends)
	case api.IncidentNoTraffic:
		w, in.Cause = silenceWording(c, s.Share, target)
	default:
		w.Subject = quantity(s.Share) + " " + target
		w.Present, w.Past = verbsOf(lead.HarmKind())
		w.Others = describeOthers(others, endpoints)
		in.Cause = describeCause(lead, backends)
	}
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
			present, past := verbsOf(others[i].HarmKind())
			return Clause{"Requests to " + endpointNames(endpoints), present, past}
		}
	}
	return Clause{}
}

// GroupNames names the services of some groups, or counts them.
func (n Names) GroupNames(groups []binnacle.Group) string {
	return Named(groups, "service", n.Services.Describe)
}

// endpointNames names an endpoint once, although several groups may have it.
func endpointNames(endpoints []harm.Subject) string {
	var distinct []string
	isListed := map[string]bool{}
	for _, e := range endpoints {
		if name := e.Method + " " + e.Route; !isListed[name] {
			isListed[name] = true
			distinct = append(distinct, name)
		}
	}
	return Named(distinct, "endpoint", func(name string) string { return name })
}

// to names some endpoints of some groups, such as "to GET /orders".
func (n Names) to(endpoints []harm.Subject, groups []binnacle.Group) string {
	switch {
	case len(endpoints) == 0:
		return "to " + n.GroupNames(groups)
	case n.SeveralGroups:
		return "to " + endpointNames(endpoints) + " in " + n.GroupNames(groups)
	}
	return "to " + endpointNames(endpoints)
}

// ofTo is to for the requests of some consumers, or of all for 0.
func (n Names) ofTo(consumers int, endpoints []harm.Subject, groups []binnacle.Group) string {
	whose := "of " + words.Agree(consumers, "one consumer", words.Plural(consumers, "consumer"))
	switch {
	case consumers == 0:
		return n.to(endpoints, groups)
	case len(endpoints) == 0 && !n.SeveralGroups: // The requests of a consumer that is locked out have no endpoints.
		return whose
	}
	return whose + " " + n.to(endpoints, groups)
}

// target names the requests that a share is one of. where follows the time.
func (n Names) target(c harm.Cluster, in *api.Incident, endpoints []harm.Subject) (target, where string) {
	target = n.ofTo(len(harm.Places(c, func(s harm.Subject) string { return s.Consumer })), endpoints, in.Groups)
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
		return target, ""
	}
	return target, ", only " + strings.Join(only, " ")
}

func silenceWording(c harm.Cluster, share float64, target string) (w Parts, cause string) {
	const (
		// A loss of nine tenths is still told as a percentage.
		almostNoneShare = 0.95
		// From this loss on, the few requests that are left were under way.
		noneShare = 0.99
	)

	var rate, ofGroup float64
	rates := map[harm.Subject]float64{} // a further loss at a place is a part of the first
	for _, f := range c {
		rate += max(0, f.Rate-rates[f.Place])
		rates[f.Place] = max(rates[f.Place], f.Rate)
		if f.Place.IsGroup() {
			ofGroup = max(ofGroup, f.Rate)
		}
	}
	rate = cmp.Or(ofGroup, rate)
	w = Parts{Subject: "No requests " + target, Present: "have arrived", Past: "arrived"}
	if share < almostNoneShare {
		w = Parts{Subject: quantity(share) + " " + target, Present: "have been missing", Past: "were missing"}
	} else if slices.ContainsFunc(c, harm.Finding.BeganAsPartialLoss) {
		w = Parts{Subject: "First some and then almost all requests " + target, Present: "have been missing", Past: "were missing"}
	} else if share < noneShare {
		w.Subject = "Almost no requests " + target
	}
	if c[0].NeverBegan {
		return w, "earlier days had about " + twoDigits(rate) + " per second at this time, and the gateways are still reporting"
	}
	return w, "there were about " + twoDigits(rate) + " per second before, and the gateways are still reporting"
}

// verbs has what happens to requests, in the present and the past, by the kind of their harm.
var verbs = map[api.HarmKind][2]string{
	api.HarmFailed:      {"have " + Failed, Failed},
	api.HarmIncomplete:  {"have been incomplete", "were incomplete"},
	api.HarmUnanswered:  {"have gone unanswered", "went unanswered"},
	api.HarmRejected:    {"have been rejected", "were rejected"},
	api.HarmClientError: {"have " + HadClientErrors, HadClientErrors},
	api.HarmRedirected:  {"have been redirected", "were redirected"},
	api.HarmEmpty:       {"have had empty responses", "had empty responses"},
	api.HarmSlow:        {"have been slow", "were slow"},
}

func verbsOf(kind api.HarmKind) (present, past string) { return verbs[kind][0], verbs[kind][1] }

// HarmKind returns the one that the sentence of an incident of some kind is about.
func (w Parts) HarmKind(of api.IncidentKind) api.HarmKind {
	switch of {
	case api.IncidentNoTraffic:
		return api.HarmMissing
	case api.IncidentSlow:
		return api.HarmSlow
	}
	for kind, verb := range verbs {
		if verb[1] == w.Past {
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
