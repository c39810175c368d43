package backendnames

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
)

// HostPrefix begins a value of a filter or a silence that means a host, although a service has the same name.
const HostPrefix = "host:"

// staleAfter is how much older than the newest sighting of a backend another may be, and still count. It outlasts the
// pauses of an endpoint that is called once a week.
const staleAfter = 8 * 24 * time.Hour

// A Directory has the names of one moment in some groups. An address has a name only if that holds in all of them
// whose spans show it. It never changes, and a nil one has no names.
//
// An address is a host with its port. Nodes count the calls to each address, and a stock KrakenD those to each host.
type Directory struct {
	// team has the names by address, or by host for all its ports.
	team map[binnacle.BackendID]string
	// traced has the addresses that spans show. Their names are empty unless exactly one service has answered.
	traced map[binnacle.BackendID]string
	// merged has the addresses that spans show behind each counted host, for each route and for the empty one.
	merged map[lookup][]binnacle.BackendID
	// ports has those of a host together with the addresses of team.
	ports map[binnacle.BackendID][]binnacle.BackendID
	// hosts has the keys of team and traced by their names.
	hosts  map[string][]binnacle.BackendID
	scopes *scopes
}

// build returns the directory of some groups, each with the sightings that hold there.
func (s *scopes) build(views map[binnacle.Group][]sighting) *Directory {
	team := s.team
	d := &Directory{
		scopes: s,
		team:   map[binnacle.BackendID]string{},
		traced: map[binnacle.BackendID]string{},
		merged: map[lookup][]binnacle.BackendID{},
		ports:  map[binnacle.BackendID][]binnacle.BackendID{},
		hosts:  map[string][]binnacle.BackendID{},
	}
	for _, name := range slices.Sorted(maps.Keys(team)) {
		for _, id := range team[name].Hosts {
			d.team[id] = name
			if host := HostOf(id); host != id {
				d.ports[host] = with(d.ports[host], id)
			}
		}
	}
	for id, name := range d.team {
		d.hosts[name] = with(d.hosts[name], id)
	}
	if len(views) == 0 {
		views = map[binnacle.Group][]sighting{"": s.ofAll}
	}
	names := map[binnacle.BackendID][]string{}
	for _, sightings := range views {
		for address, services := range d.addPorts(sightings) {
			// An address at which several answer, such as an ingress, has no name.
			names[address] = append(names[address], only(distinct(services)))
		}
	}
	for address, all := range names {
		d.traced[address] = only(distinct(all))
		for _, traced := range all {
			if name := cmp.Or(d.team[address], d.team[HostOf(address)], traced); name != "" {
				d.hosts[name] = with(d.hosts[name], address)
			}
		}
	}
	return d
}

// addPorts adds the ports of some sightings, and returns the services at each address.
func (d *Directory) addPorts(sightings []sighting) map[binnacle.BackendID][]string {
	services := map[binnacle.BackendID][]string{}
	for _, s := range sightings {
		services[s.Address] = append(services[s.Address], s.Services...)
		if !s.IsMerged {
			continue
		}
		host := HostOf(s.Address)
		d.ports[host] = with(d.ports[host], s.Address)
		for _, at := range []lookup{{host, s.Route}, {host, ""}} {
			d.merged[at] = with(d.merged[at], s.Address)
		}
	}
	return services
}

// withoutStale leaves out the ports and the routes of a host that are no longer in use.
func withoutStale(sightings []sighting) []sighting {
	newest := map[binnacle.BackendID]time.Time{}
	for _, s := range sightings {
		if host := HostOf(s.Address); s.Seen.After(newest[host]) {
			newest[host] = s.Seen
		}
	}
	return slices.DeleteFunc(sightings, func(s sighting) bool { return newest[HostOf(s.Address)].Sub(s.Seen) > staleAfter })
}

// with adds a backend to a list that is in order, unless it has that.
func with(list []binnacle.BackendID, id binnacle.BackendID) []binnacle.BackendID {
	i, found := slices.BinarySearch(list, id)
	if found {
		return list
	}
	return slices.Insert(list, i, id)
}

func distinct(names []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// only returns the one name of a list, or else "".
func only(names []string) string {
	if len(names) != 1 {
		return ""
	}
	return names[0]
}

// HostOf returns a backend without its port.
func HostOf(id binnacle.BackendID) binnacle.BackendID {
	host, _ := id.Split()
	return binnacle.BackendID(host)
}

// ownName returns the name of a key of team or traced.
func (d *Directory) ownName(id binnacle.BackendID) string {
	return cmp.Or(d.team[id], d.team[HostOf(id)], d.traced[id])
}

// NameOf returns the name of a backend, or "". A host without a port has a name only if all its known ports have that.
func (d *Directory) NameOf(id binnacle.BackendID) string { return only(d.NamesAt(id)) }

// NamesAt returns in order the services whose calls are counted under a backend. A host without a port can have
// several. The empty name stands for those that are not known, so the list is never empty.
func (d *Directory) NamesAt(id binnacle.BackendID) []string {
	if d == nil {
		return []string{""}
	}
	var names []string
	for _, address := range d.ports[id] {
		names = append(names, d.ownName(address))
	}
	if own := d.ownName(id); own != "" || names == nil {
		names = append(names, own)
	}
	return distinct(names)
}

// HostsOf returns in order the addresses of a name, and the hosts that have it with all their ports. To find the
// counts of a name, ask NameOf or NamesAt of each counted backend. The caller must not change the list.
func (d *Directory) HostsOf(name string) []binnacle.BackendID {
	if d == nil {
		return nil
	}
	return d.hosts[name]
}

// Ports returns in order the known addresses of a host without a port. The caller must not change the list.
func (d *Directory) Ports(host binnacle.BackendID) []binnacle.BackendID {
	if d == nil {
		return nil
	}
	return d.ports[host]
}

// TracedPorts returns those of Ports that spans show for a route, or for any if that is empty.
func (d *Directory) TracedPorts(host binnacle.BackendID, route string) []binnacle.BackendID {
	if d == nil {
		return nil
	}
	return d.merged[lookup{host, route}]
}

// Names returns all names in order.
func (d *Directory) Names() []string {
	if d == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(d.hosts))
}

// HasSeveralHosts reports whether a service answers at more than one address.
func (d *Directory) HasSeveralHosts(name string) bool {
	hosts := d.HostsOf(name)
	if len(hosts) == 2 { // The team may have named a host whose one port is known.
		return HostOf(hosts[1]) != hosts[0]
	}
	return len(hosts) > 2
}

// IsPart reports whether a counted backend is, or may be, only a part of the service that it belongs to.
func (d *Directory) IsPart(id binnacle.BackendID) bool {
	name := d.NameOf(id)
	if name == "" {
		return false
	}
	isAnyPort := HostOf(id) != id && d.team[HostOf(id)] == name
	return isAnyPort || d.HasSeveralHosts(name)
}

// IsName reports whether a value of a filter or a silence means a service. The host of another service keeps
// its meaning, even if it is spelled like a name.
func (d *Directory) IsName(text string) bool {
	if len(d.Namesakes(text)) == 0 {
		return false
	}
	host := binnacle.BackendID(text)
	isHost := d.team[host] != "" || len(d.ports[host]) > 0
	isOwnHost := slices.ContainsFunc(d.hosts[text], func(id binnacle.BackendID) bool { return HostOf(id) == host })
	return !isHost || isOwnHost || slices.ContainsFunc(d.NamesAt(host), func(name string) bool { return Selects(text, name) })
}

// Selects reports whether a value of a filter, a silence or a mark selects a name. A plain name also selects the
// qualified ones of its namesakes.
func Selects(typed, name string) bool { return typed == name || typed == identity.PlainName(name) }

// Namesakes returns in order the names that a value selects.
func (d *Directory) Namesakes(typed string) (names []string) {
	if d == nil {
		return nil
	}
	held := d.Held(typed)
	for name := range d.hosts {
		if name == held || Selects(typed, name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// CutHostPrefix returns a value without HostPrefix, and whether it had that.
func CutHostPrefix(text string) (host string, found bool) {
	if address, _ := binnacle.BackendID(text).Split(); address+":" == HostPrefix { // It is a port of the host "host".
		return text, false
	}
	return strings.CutPrefix(text, HostPrefix)
}
