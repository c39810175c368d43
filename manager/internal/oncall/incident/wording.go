package incident

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

const (
	// maxNamed is how many endpoints, nodes or backends a sentence names. It counts more.
	maxNamed = 3
	// maxListed bounds the lists of an api.Incident.
	maxListed = 20
	// unreported ends a cause that the manager had to infer.
	unreported = "the gateway does not report the reason"
	// hadClientErrors is the past verb of requests whose clients got a backend's 4xx.
	hadClientErrors = "had client errors"
)

// A wording holds the parts of an incident's sentence.
type wording struct {
	Subject string `json:"subject"`
	// Present and Past are the verb while the incident lasts and after it.
	Present string `json:"present"`
	Past    string `json:"past"`
	// Where follows the time. It is empty or begins with a comma.
	Where string `json:"where,omitempty"`
	// Named says that the cause has the name of a service beside its address.
	Named bool `json:"named,omitempty"`
	// Traced is the reason that the cause has from spans, if the counts do not know it.
	Traced reason.Reason `json:"traced,omitempty"`
	// Inexact says that some of its requests count at other times than their own.
	Inexact bool `json:"inexact,omitempty"`
	// Advice follows the sentence while the incident lasts.
	Advice string `json:"advice,omitempty"`
}

// summarize writes the Summary of a record.
func (r *record) summarize() { r.Summary = r.Wording.phrases(&r.Incident, r.Returned) }

// phrases returns the Summary of an incident. returned is when its cause last came back, or zero.
func (w wording) phrases(in *api.Incident, returned time.Time) []api.Phrase {
	hasReturned := in.Returns > 0 && in.Until.IsZero() && returned.After(in.Since)
	list := []api.Phrase{{Text: w.Subject, Severity: in.Severity, Link: in.Link}}
	if in.Returns > 0 {
		w.Past += " intermittently"
	}
	switch {
	case hasReturned:
		list = append(list, api.Phrase{Text: " " + w.Present + " since "}, api.Phrase{Time: returned})
	case in.Until.IsZero():
		list = append(list, api.Phrase{Text: " " + w.Present + " since "}, api.Phrase{Time: in.Since})
	case in.Until.Truncate(time.Minute).Equal(in.Since.Truncate(time.Minute)): // times are shown in minutes
		list = append(list, api.Phrase{Text: " " + w.Past + " at "}, api.Phrase{Time: in.Since})
	default:
		list = append(list, api.Phrase{Text: " " + w.Past + " from "}, api.Phrase{Time: in.Since}, api.Phrase{Text: " to "}, api.Phrase{Time: in.Until})
	}
	list = append(list, api.Phrase{Text: w.Where + ": "}, api.Phrase{Text: in.Cause, Link: in.Examples}, api.Phrase{Text: "."})
	if hasReturned {
		list = append(list, api.Phrase{Text: " It first happened at "}, api.Phrase{Time: in.Since}, api.Phrase{Text: "."})
	}
	if text := api.OriginSentence(in.Origins); text != "" {
		list = append(list, api.Phrase{Text: " " + text})
	}
	if w.Inexact {
		list = append(list, api.Phrase{Text: " The times and figures may be inexact, because exports were lost or misdated."})
	}
	if w.Advice != "" && in.Until.IsZero() {
		list = append(list, api.Phrase{Text: " " + w.Advice + "."})
	}
	return list
}

// names says what nodes, backends and groups are called in a sentence.
type names struct {
	node    func(binnacle.NodeID) string
	service func(binnacle.BackendID) string // may be nil
	// severalGroups says that an endpoint's name alone does not tell its group.
	severalGroups bool
	// unnamed is the service of the empty group, if it has only one.
	unnamed string
}

// withServices puts the names of services before those addresses that do not tell them.
func (n names) withServices(backends []binnacle.BackendID) []binnacle.BackendID {
	if n.service == nil || len(backends) > maxNamed {
		return backends
	}
	backends = slices.Clone(backends)
	for i, b := range backends {
		if name := n.service(b); !strings.HasPrefix(string(b), name) {
			backends[i] = binnacle.BackendID(name+" at ") + b
		}
	}
	return backends
}

// describe returns what a cluster of findings says, without times and counts. agent is the user agent that
// its requests share, if any.
func describe(all cluster, n names, agent string) (api.Incident, wording, size) {
	// A backend can have many hosts, but the record must stay small.
	const maxBackendsListed = 10 * maxListed

	lead, c := all.lead(), all.deciding()
	endpoints := c.endpoints()
	in := api.Incident{Kind: lead.kind(), Severity: api.Warning, Groups: all.groups(), Backends: c.backends(), Nodes: c.nodes(), EndpointCount: len(endpoints)}
	for _, e := range endpoints[:min(len(endpoints), maxListed)] {
		in.Endpoints = append(in.Endpoints, api.IncidentEndpoint{Group: e.Group, Method: e.Method, Route: e.Route})
	}
	if revisions := places(c, func(s subject) binnacle.Revision { return s.Revision }); len(revisions) == 1 {
		in.Revision = revisions[0]
	}
	if all.mayShareAgent() {
		in.UserAgent = agent
	}
	if !lead.Symptom.Derived {
		in.Reason = string(lead.Symptom.Reason)
	}
	s := size{Endpoints: len(endpoints), Share: c.share(), Reach: c.reach(), Seconds: lead.took}
	if slices.ContainsFunc(all, func(f finding) bool { return f.Critical }) {
		in.Severity = api.Critical
	}

	target, where := n.target(c, &in, endpoints)
	backends := n.withServices(in.Backends)
	w := wording{Where: where, Named: !slices.Equal(backends, in.Backends)}
	switch in.Kind {
	case api.IncidentSlow:
		w.Subject = "Requests " + target
		w.Present = "have been slow"
		w.Past = "were slow"
		if s.Share < majority {
			w.Subject = quantity(s.Share) + " " + target
		}
		in.Cause = slowCause(lead, backends)
	case api.IncidentNoTraffic:
		w, in.Cause = silenceWording(c, s.Share, target)
	default:
		w.Subject = quantity(s.Share) + " " + target
		w.Present, w.Past = c.verbs(lead)
		in.Cause = lead.describeCause(backends)
	}
	in.Backends = in.Backends[:min(len(in.Backends), maxBackendsListed)]
	in.Nodes = in.Nodes[:min(len(in.Nodes), maxListed)]
	return in, w, s
}

func (n names) groupNames(groups []binnacle.Group) string {
	return named(groups, "group", func(g binnacle.Group) string {
		if g == "" && n.unnamed != "" {
			return "service " + n.unnamed
		}
		if g == "" {
			return "unmanaged gateways"
		}
		return "group " + string(g)
	})
}

// endpointNames names an endpoint once, although several groups may have it.
func endpointNames(endpoints []subject) string {
	var distinct []string
	isListed := map[string]bool{}
	for _, e := range endpoints {
		if name := e.Method + " " + e.Route; !isListed[name] {
			isListed[name] = true
			distinct = append(distinct, name)
		}
	}
	return named(distinct, "endpoint", func(name string) string { return name })
}

// target names whose requests are affected, such as "to GET /orders". where follows the time.
func (n names) target(c cluster, in *api.Incident, endpoints []subject) (target, where string) {
	groups := n.groupNames(in.Groups)
	target = "to " + endpointNames(endpoints)
	if n.severalGroups {
		target += " in " + groups
	}
	if len(endpoints) == 0 {
		target = "to " + groups
	}
	// A node, a revision or a consumer with many endpoints is named instead of those.
	broad := len(endpoints) == 0 || (len(endpoints) > maxNamed && len(in.Backends) == 0)
	if consumers := len(places(c, func(s subject) string { return s.Consumer })); consumers > 0 {
		whose := "of " + words.Agree(consumers, "one consumer", words.Plural(consumers, "consumer"))
		target = whose + " " + target
		if broad && !n.severalGroups {
			target, broad = whose, false
		}
	}
	var only []string
	if in.Revision != 0 {
		only = append(only, fmt.Sprintf("with revision %d", in.Revision))
	}
	if in.UserAgent != "" {
		only = append(only, "from user agent "+in.UserAgent)
	}
	if len(in.Nodes) > 0 {
		only = append(only, "on "+named(in.Nodes, "node", n.node))
	}
	switch {
	case len(only) == 0:
		return target, ""
	case broad && in.UserAgent == "": // the share is not that of the user agent's requests
		return strings.Join(only, " "), ""
	}
	return target, ", only " + strings.Join(only, " ")
}

// beganAsPartialLoss reports whether too many requests have arrived during a silence to say that none did.
func (f finding) beganAsPartialLoss() bool {
	// The first exports of a silence can have requests from before it, and a few are always under way.
	const firstExports, fewShare = 2, 0.05

	return f.absence.arrived > f.Rate*firstExports*exportInterval.Seconds()+fewShare*f.harmed
}

func silenceWording(c cluster, share float64, target string) (w wording, cause string) {
	const (
		// A loss of nine tenths is still told as a percentage.
		almostNoneShare = 0.95
		// From this loss on, the few requests that are left were under way.
		noneShare = 0.99
	)

	var rate, ofGroup float64
	rates := map[subject]float64{} // a further loss at a place is a part of the first
	for _, f := range c {
		rate += max(0, f.Rate-rates[f.Place])
		rates[f.Place] = max(rates[f.Place], f.Rate)
		if f.Place.isGroup() {
			ofGroup = max(ofGroup, f.Rate)
		}
	}
	rate = cmp.Or(ofGroup, rate)
	w = wording{Subject: "No requests " + target, Present: "have arrived", Past: "arrived"}
	if share < almostNoneShare {
		w = wording{Subject: quantity(share) + " " + target, Present: "have been missing", Past: "were missing"}
	} else if slices.ContainsFunc(c, finding.beganAsPartialLoss) {
		w = wording{Subject: "First some and then almost all requests " + target, Present: "have been missing", Past: "were missing"}
	} else if share < noneShare {
		w.Subject = "Almost no requests " + target
	}
	if c[0].NeverBegan {
		return w, "earlier days had about " + twoDigits(rate) + " per second at this time, and the gateways are still reporting"
	}
	return w, "there were about " + twoDigits(rate) + " per second before, and the gateways are still reporting"
}

// result returns what the clients of a finding have got.
func (f *finding) result() reason.Kind {
	return f.Symptom.Reason.Result(cmp.Or(f.status, f.Symptom.Status))
}

// describeCause says why the requests of a finding fail, and what clients get if that is another status.
func (f *finding) describeCause(backends []binnacle.BackendID) string {
	text := failureCause(f.Symptom, backends)
	isClientStatus := f.Symptom.Status < http.StatusInternalServerError
	if f.Symptom.Reason == reason.BackendStatus && isClientStatus && f.Symptom.Status != 0 && f.status >= http.StatusInternalServerError {
		text += ", passed to clients as " + strconv.Itoa(f.status)
	}
	if f.flood != "" {
		text += ", because one consumer floods it"
	}
	return text
}

// verbs say what clients have got. The class of a symptom only says how it is judged.
func (c cluster) verbs(lead *finding) (present, past string) {
	verb := lead.Symptom.Class
	mixed := slices.ContainsFunc(c, func(f finding) bool { return f.Symptom.Class == failed })
	isDenial := verb == rejected || verb == refused
	switch {
	case mixed:
		return "have failed", "failed"
	case isDenial && lead.Symptom.Reason == reason.Incomplete:
		verb = incomplete
	case isDenial && lead.result() == reason.Failed:
		return "have failed", "failed"
	case isDenial && lead.result() == reason.ClientError:
		return "have " + hadClientErrors, hadClientErrors
	case verb == abandoned:
		return "have gone unanswered", "went unanswered"
	case verb == empty:
		return "have had empty responses", "had empty responses"
	case verb == refused:
		verb = rejected
	}
	return "have been " + string(verb), "were " + string(verb)
}

// named lists up to maxNamed items in order of their names, and counts more.
func named[T any](items []T, noun string, name func(T) string) string {
	if len(items) > maxNamed {
		return words.Plural(len(items), noun)
	}
	list := make([]string, len(items))
	for i, item := range items {
		list[i] = name(item)
	}
	slices.Sort(list)
	return words.And(list)
}

// quantity rounds a share of requests, so that the sentence does not flicker.
func quantity(share float64) string {
	const (
		// A higher share could be rounded to 100 %.
		nearlyAllWording = 0.95
		// Lower shares are told to one percent, and higher ones to percentStep.
		finePercents = 0.075
		percentStep  = 5
	)

	switch {
	case share >= allShare:
		return "All requests"
	case share >= nearlyAllWording:
		return "Nearly all requests"
	}
	if share < finePercents {
		return fmt.Sprintf("About %.0f %% of requests", max(1, math.Round(share*100)))
	}
	return fmt.Sprintf("About %.0f %% of requests", percentStep*math.Round(share*(100/percentStep)))
}

func backendNames(backends []binnacle.BackendID) string {
	list := named(backends, "backend", func(b binnacle.BackendID) string { return string(b) })
	switch {
	case len(backends) == 1:
		return "backend " + list
	case len(backends) <= maxNamed:
		return "backends " + list
	}
	return list
}

// failureCause says why requests fail, such as "connection refused (backend billing:80)".
func failureCause(s symptom, backends []binnacle.BackendID) string {
	if s.Reason == "" {
		text := map[class]string{empty: "the body has at most two bytes", redirected: "status 3xx"}[s.Class]
		if len(backends) > 0 {
			text += " (" + backendNames(backends) + ")"
		}
		return cmp.Or(text, unreported)
	}
	isTranslated := s.Reason == reason.ClientGaveUp || s.Reason == reason.Incomplete || s.Class == refused
	if s.Derived && len(backends) == 0 && !isTranslated {
		return "status " + strconv.Itoa(s.Status) + "; " + unreported
	}
	why, then := cmp.Or(s.Call, s.Reason), ""
	if s.Reason == reason.BreakerOpen && why != s.Reason {
		then = ", " + s.Reason.Describe().Text
	}
	text := why.Describe().Text
	switch {
	case len(backends) == 0 && why == reason.BackendStatus && s.Status >= http.StatusBadRequest:
		text = "status " + strconv.Itoa(s.Status) + " from backends"
	case len(backends) == 0:
	case why == reason.BackendStatus && s.Status >= http.StatusBadRequest:
		text = "status " + strconv.Itoa(s.Status) + " from " + backendNames(backends)
	case why == reason.ClientGaveUp:
		text += " waiting for " + backendNames(backends)
	case why == reason.BackendTimeout:
		text = "timeout of " + backendNames(backends)
	case why == reason.NoResponse:
		text = "no response from " + backendNames(backends)
	default:
		text += " (" + backendNames(backends) + ")"
	}
	return text + then
}

// slowCause compares the latency with the usual one, and names the backends that are slow too.
func slowCause(f *finding, backends []binnacle.BackendID) string {
	text := "they take more than twice the usual time"
	if f.took > 0 {
		text = fmt.Sprintf("they take %s instead of %s", duration(f.took), duration(f.usually))
	}
	if f.took > 0 && len(f.endpoints) > 1 {
		text += " at " + f.endpoints[0].Method + " " + f.endpoints[0].Route
	}
	switch len(backends) {
	case 0:
		return text
	case 1:
		return backendNames(backends) + " is slow, and " + text
	}
	return backendNames(backends) + " are slow, and " + text
}

func twoDigits(v float64) string {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'g', 2, 64), 64) // a number that was just formatted parses
	return strconv.FormatFloat(rounded, 'f', -1, 64)
}

func duration(seconds float64) string {
	// With two digits, this many seconds would be 1000 ms.
	const roundsToSecond = 0.995

	if seconds < roundsToSecond {
		return twoDigits(1000*seconds) + " ms"
	}
	return twoDigits(seconds) + " s"
}

// setLinks sets the paths on the page that show an incident and its requests. It returns what selects those
// requests at an endpoint.
func setLinks(in *api.Incident, lead *finding) (harmed api.RequestQuery) {
	scope := url.Values{}
	if len(in.Groups) == 1 && in.Groups[0] != "" {
		scope.Set("group", string(in.Groups[0]))
	}
	if in.EndpointCount == 1 {
		scope.Set("method", in.Endpoints[0].Method)
		scope.Set("route", in.Endpoints[0].Route)
	}
	switch {
	case in.EndpointCount == 1:
		in.Link = withQuery("/endpoint", scope)
	case len(in.Backends) == 1:
		in.Link = "/backends/" + url.PathEscape(string(in.Backends[0]))
	case len(in.Nodes) == 1:
		in.Link = "/nodes/" + url.PathEscape(string(in.Nodes[0]))
	default:
		in.Link = withQuery("/endpoints", scope)
	}

	switch {
	case in.Kind == api.IncidentNoTraffic, lead.Symptom.Class == empty: // spans do not tell an empty response
		in.Examples = ""
		return harmed
	case in.Kind == api.IncidentSlow:
		harmed.Slow = true
		scope.Set("slow", "true")
	case in.Reason != "", lead.Symptom.Reason == reason.Incomplete:
		harmed.Reason = cmp.Or(in.Reason, string(reason.Incomplete))
		scope.Set("reason", harmed.Reason)
	case lead.status != 0:
		scope.Set("status", strconv.Itoa(lead.status))
	default:
		harmed.Failed = true
		scope.Set("failed", "true")
	}
	if lead.status != 0 && !harmed.Slow {
		harmed.Status = strconv.Itoa(lead.status)
	}
	if in.Reason == string(reason.NoRoute) { // such requests have no route
		scope.Del("route")
	}
	if in.EndpointCount != 1 && len(in.Backends) == 1 {
		scope.Set("backend", string(in.Backends[0]))
	}
	scope.Set("since", in.Since.UTC().Format(time.RFC3339))
	in.Examples = withQuery("/requests", scope)
	return harmed
}

// pinLinks makes the links of an incident that has ended show its time, and a minute around it.
func pinLinks(in *api.Incident) {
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
