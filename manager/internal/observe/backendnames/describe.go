package backendnames

import (
	"fmt"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// A view compares the names with the backends that gateways call.
type view struct {
	*Directory
	given map[string]given
	// known has the backends as they are counted or configured, in order.
	known []string
}

func (v view) describe(name string) api.BackendName {
	n := api.BackendName{Name: name, Hosts: []api.NamedHost{}, Version: v.given[name].version()}
	for _, id := range v.HostsOf(name) {
		isGiven := v.team[id] != ""
		if !isGiven && v.team[HostOf(id)] != "" { // Its host is listed for all ports.
			continue
		}
		h := v.describeHost(id, name)
		n.Hosts = append(n.Hosts, h)
		if warning := v.misfit(id); isGiven && warning != "" {
			n.Warnings = append(n.Warnings, warning)
		}
		for _, address := range v.Ports(id) {
			if other := v.team[address]; other != "" && other != name {
				n.Warnings = append(n.Warnings, fmt.Sprintf("Of the ports of %s, %s has the name %s.", id, address, other))
			}
		}
	}
	isOtherHost := v.isKnown(binnacle.BackendID(name)) && !slices.Contains(v.NamesAt(binnacle.BackendID(name)), name)
	if isOtherHost || !v.IsName(name) {
		n.Warnings = append(n.Warnings, fmt.Sprintf("Filters read %s as the host of that name, which is not among these.", name))
	}
	return n
}

func (v view) describeHost(id binnacle.BackendID, name string) api.NamedHost {
	h := api.NamedHost{Host: id, Source: api.NamedByTraces}
	if v.team[id] != "" {
		h.Source = api.NamedByTeam
	} else {
		h.OnlyIn = services.List(v.tracedIn(id, name))
	}
	traced := []string{v.traced[id]}
	for _, address := range v.Ports(id) {
		traced = append(traced, v.traced[address])
	}
	if other := only(distinct(slices.DeleteFunc(traced, func(s string) bool { return s == "" }))); other != name {
		h.TracedName = other
	}
	if host := HostOf(id); v.isKnown(host) {
		h.CountedAs = host
		h.Shared = len(v.NamesAt(host)) > 1
	}
	return h
}

func (v view) isKnown(id binnacle.BackendID) bool {
	_, found := slices.BinarySearch(v.known, string(id))
	return found
}

// misfit says why a host of the team fits no backend, or returns "".
func (v view) misfit(id binnacle.BackendID) string {
	host := HostOf(id)
	_, isTraced := v.traced[id]
	hasKnownPort := slices.ContainsFunc(v.known, func(k string) bool { return HostOf(binnacle.BackendID(k)) == id })
	if v.isKnown(id) || isTraced || hasKnownPort {
		return ""
	}
	if v.isKnown(host) {
		traced := v.TracedPorts(host, "")
		if len(traced) == 0 && len(v.NamesAt(host)) > 1 {
			return fmt.Sprintf("A stock KrakenD counts %s without its ports, and no span shows them, so %s cannot be told from the others.", host, id)
		}
		if len(traced) == 0 {
			return fmt.Sprintf("A stock KrakenD counts %s without its ports, and no span shows them, so any of its calls is taken for one to %s.", host, id)
		}
		return fmt.Sprintf("No span shows a call to %s, only to %s.", id, List(traced))
	}
	text := fmt.Sprintf("No gateway has called %s.", id)
	if nearest := words.Nearest(string(id), slices.Values(v.known)); nearest != "" {
		text += fmt.Sprintf(" Did you mean %s?", nearest)
	}
	return text
}

// List names some hosts in a sentence, and counts those beyond the first few.
func List(hosts []binnacle.BackendID) string {
	const maxListed = 5

	if len(hosts) > maxListed+1 {
		return words.And(append(texts(hosts[:maxListed]), words.Plural(len(hosts)-maxListed, "other")))
	}
	return words.And(texts(hosts))
}

func texts(hosts []binnacle.BackendID) []string {
	list := make([]string, len(hosts))
	for i, host := range hosts {
		list[i] = string(host)
	}
	return list
}
