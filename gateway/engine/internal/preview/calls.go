package preview

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// difference is a difference of one request. Its Count is 0.
type difference struct {
	api.PreviewDifference
	// host is where a call with another host or other TLS settings goes.
	host string
	// unsure marks the path of a field with a name that the configurations do not have.
	unsure bool
}

func differs(kind, name string, breaking bool) difference {
	return difference{PreviewDifference: api.PreviewDifference{Kind: kind, Name: name, Breaking: breaking}}
}

// noise lists what differs even under the running configuration.
type noise []difference

func (n noise) with(more []difference) noise { return slices.Concat(n, more) }

// filter removes the noise from differences, in place.
func (n noise) filter(differences []difference) []difference {
	return slices.DeleteFunc(differences, n.has)
}

func (n noise) has(d difference) bool {
	return slices.ContainsFunc(n, func(known difference) bool { return known.Kind == d.Kind && known.Name == d.Name })
}

// diffCall compares a call with a recorded one. Only losses are marked as breaking here.
func diffCall(was, is *call) (out []difference) {
	from, to := parseURL(was.URL), parseURL(is.URL)
	if was.Method != is.Method {
		out = append(out, differs(api.DiffCallMethod, maskMethod(is.Method), true))
	}
	if moved := !sameHost(was.Backend, is.Backend, origin(from), origin(to)); moved || to.Scheme == "https" && was.Backend.TLS != is.Backend.TLS {
		d := differs(api.DiffCallTLS, "", false)
		d.host = origin(to)
		if moved {
			d.Kind = api.DiffCallHost
		}
		out = append(out, d)
	}
	queryFrom, errFrom := url.ParseQuery(from.RawQuery)
	queryTo, errTo := url.ParseQuery(to.RawQuery)
	if from.EscapedPath() != to.EscapedPath() || (errFrom != nil || errTo != nil) && from.RawQuery != to.RawQuery {
		out = append(out, differs(api.DiffCallPath, "", false))
	}
	out = append(out, diffNamed(queryFrom, queryTo, api.DiffCallQueryLost, api.DiffCallQueryAdded, api.DiffCallQueryValue)...)
	for _, d := range diffNamed(was.Header, is.Header, api.DiffCallHeaderLost, api.DiffCallHeaderAdded, api.DiffCallHeaderValue) {
		d.Breaking = d.Breaking && (d.Name != "Content-Type" || !is.isEmpty()) // it describes only a body
		out = append(out, d)
	}
	if was.BodySum != is.BodySum {
		out = append(out, differs(api.DiffCallBody, "", false))
	}
	return out
}

func parseURL(text string) *url.URL {
	if u, err := url.Parse(text); err == nil {
		return u
	}
	return &url.URL{Path: text}
}

func origin(u *url.URL) string { return u.Scheme + "://" + strings.ToLower(u.Host) }

// sameHost reports whether the recorded call might as well have gone to the other one's host.
func sameHost(was, is Backend, from, to string) bool {
	balances := func(host string) bool {
		return slices.ContainsFunc(was.Hosts, func(h string) bool { return origin(parseURL(h)) == host })
	}
	return from == to || was.Discovered && is.Discovered && slices.Equal(was.Hosts, is.Hosts) || balances(from) && balances(to)
}

// diffNamed compares headers or query parameters.
func diffNamed(was, is map[string][]string, lost, added, changed string) (out []difference) {
	for _, name := range slices.Sorted(maps.Keys(was)) {
		switch {
		case len(was[name]) > 0 && len(is[name]) == 0:
			out = append(out, differs(lost, maskName(name), !namesGateway(name)))
		case len(was[name]) > 0 && !slices.Equal(was[name], is[name]):
			out = append(out, differs(changed, maskName(name), false))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(is)) {
		if len(was[name]) == 0 && len(is[name]) > 0 {
			out = append(out, differs(added, maskName(name), false))
		}
	}
	return out
}

// namesGateway reports whether a header only says which software makes a call.
func namesGateway(header string) bool { return header == "User-Agent" || header == "X-Forwarded-Via" }

// nearestCall returns the recorded call that c most likely replaces, or nil if there is none.
func nearestCall(recorded []*call, c *call) (nearest *call) {
	least := 0
	for _, r := range recorded {
		if d := distance(r, c); nearest == nil || d < least {
			nearest, least = r, d
		}
	}
	return nearest
}

func distance(was, is *call) (n int) {
	for _, d := range diffCall(was, is) {
		n++
		if d.Kind == api.DiffCallPath {
			n += 100
		}
	}
	if was.Backend.Name != is.Backend.Name {
		n += 10
	}
	return n
}

// callDifferences returns how the calls of a finished replay differ from the recorded ones.
// comparable is false if its response rests on a call that got no fitting response.
func (r *replay) callDifferences() (out []difference, comparable bool) {
	left := slices.DeleteFunc(slices.Clone(r.sample.Calls), func(c *call) bool {
		return slices.ContainsFunc(r.used, func(used *call) bool { return used == c || len(diffCall(used, c)) == 0 }) // as of concurrent calls
	})
	others := slices.Clone(r.other)
	slices.SortStableFunc(others, func(a, b otherCall) int { return gap(left, a.call) - gap(left, b.call) })
	comparable = true
	var paired []otherCall
	for _, o := range others {
		if slices.ContainsFunc(paired, func(p otherCall) bool { return o.isRead() && len(diffCall(p.call, o.call)) == 0 }) {
			continue
		}
		paired = append(paired, o)
		was := nearestCall(left, o.call)
		if was == nil || o.repeated {
			out = append(out, r.added(o))
			comparable = comparable && (o.sent || o.repeated)
			continue
		}
		left = slices.DeleteFunc(left, func(c *call) bool { return c == was || len(diffCall(was, c)) == 0 })
		comparable = comparable && (o.sent || o.standIn != nil && len(diffCall(was, o.standIn)) == 0)
		for _, d := range r.noise.filter(diffCall(was, o.call)) {
			d.Backend, d.Unsent = was.Backend.Name, !o.sent
			switch status := r.sample.Outcome.Status; {
			case !d.Unsent || !replacesInput(d) && d.host == "":
			case status < http.StatusBadRequest:
				d.Breaking = true
			default:
				d.From = status // it has nothing to lose by going elsewhere
			}
			out = append(out, d)
		}
	}
	for _, c := range left {
		d := differs(api.DiffCallLost, "", !c.isRead())
		d.Backend = c.Backend.Name
		out = append(out, d)
	}
	return out, comparable
}

// gap is the distance from c to the nearest recorded call.
func gap(recorded []*call, c *call) int {
	if was := nearestCall(recorded, c); was != nil {
		return distance(was, c)
	}
	return 0
}

// added describes a call that replaces none. It is breaking if it writes where clients wrote less
// before, or if the running configuration did not let the request through.
func (r *replay) added(o otherCall) difference {
	was := r.sample.Outcome
	d := differs(api.DiffCallAdded, "", !o.isRead() && was.Status < http.StatusBadRequest || isRefusal(was))
	d.Backend, d.Unsent = o.Backend.Name, !o.sent
	if d.Unsent && was.Status >= http.StatusBadRequest {
		d.From = was.Status
	}
	return d
}

// isRefusal is false for a gateway that could not check a token.
func isRefusal(o Outcome) bool {
	return (o.Status == http.StatusUnauthorized || o.Status == http.StatusForbidden) && o.Reason != reason.KeysUnavailable
}

// replacesInput reports whether the backend is asked for something else.
func replacesInput(d difference) bool {
	switch d.Kind {
	case api.DiffCallPath, api.DiffCallBody, api.DiffCallQueryValue:
		return true
	case api.DiffCallHeaderAdded:
		return d.Name == "Host" // it replaces the host of the URL
	}
	return d.Kind == api.DiffCallHeaderValue && !namesGateway(d.Name)
}

// asksElsewhere reports whether the response comes from another source. Unlike one more header or
// parameter, that is no reason for other data.
func asksElsewhere(d difference) bool {
	return replacesInput(d) || d.Kind == api.DiffCallHost || d.Kind == api.DiffCallAdded
}

func (r *replay) sentCalls() bool {
	return slices.ContainsFunc(r.other, func(o otherCall) bool { return o.sent })
}
