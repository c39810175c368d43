package filters

import (
	"fmt"
	"slices"
	"sync"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
)

// This file finds the hosts of a name, and says what the counts of a stock KrakenD can tell of a port.

// A backendResolver resolves the backends of one request.
type backendResolver struct {
	*resolver
	names *backendnames.Directory
	// known returns the backends that are counted or configured.
	known func() []string
	// selected has what the values stand for, by filter.Not or "".
	selected map[string][]binnacle.BackendID
}

// A typedBackend is one value of a filter.
type typedBackend struct {
	// not is filter.Not or "".
	not, text string
	matches   []binnacle.BackendID
	isName    bool
}

func (r *resolver) resolveBackends() {
	if !r.Backend.Narrows() {
		return
	}
	b := backendResolver{r, r.BackendNames.Directory().Within(r.Group), sync.OnceValue(r.backends().all), map[string][]binnacle.BackendID{}}
	var all []typedBackend
	for not, v := range values(r.Backend) {
		t := b.interpret(not, string(v))
		b.selected[not] = append(b.selected[not], t.matches...)
		all = append(all, t)
	}
	for _, t := range all {
		for _, id := range t.matches {
			b.check(t, id)
		}
	}
	if len(r.Backend.Only) == 1 && all[0].isName {
		b.leaveOutOthers(all[0].text)
	}
}

// leaveOutOthers excludes the groups in which the hosts of a name are something else. A name that is spelled like a
// host means that host there.
func (b *backendResolver) leaveOutOthers(name string) {
	if b.isKnown(binnacle.BackendID(name)) {
		return
	}
	for _, g := range b.names.Without(name) {
		b.Encoded = b.Encoded.With(filter.Not+filter.Group, filter.GroupText(g))
	}
}

// isStored is quick, but misses some of known.
func (b *backendResolver) isStored(id binnacle.BackendID) bool {
	return hasKey(b.backends().stored, func(k tally.Key) bool { return k.Backend == id })
}

func (b *backendResolver) isKnown(id binnacle.BackendID) bool {
	return b.isStored(id) || slices.Contains(b.known(), string(id))
}

// interpret adds what a value stands for to the filters, and says so.
func (b *backendResolver) interpret(not, text string) typedBackend {
	host, hasPrefix := backendnames.CutHostPrefix(text)
	id := binnacle.BackendID(host)
	t := typedBackend{not: not, text: text, matches: []binnacle.BackendID{id}}
	isOwnHost := slices.ContainsFunc(b.names.NamesAt(id), func(name string) bool { return backendnames.Selects(text, name) })
	t.isName = !hasPrefix && b.names.IsName(text) && (isOwnHost || !b.isKnown(id))
	if t.isName {
		t.matches = nil
		for _, name := range b.names.Namesakes(text) {
			t.matches = append(t.matches, b.hostsOf(name)...)
		}
	}
	if slices.Equal(t.matches, []binnacle.BackendID{binnacle.BackendID(text)}) {
		return t
	}
	n := api.QueryNotice{Kind: api.NoticeInterpreted, Parameter: not + filter.Backend, Value: text}
	n.Matches = mapped(t.matches, func(id binnacle.BackendID) string { return string(id) })
	n.Text = fmt.Sprintf("%.200q was read as %s %.1000s.", text, words.Agree(len(t.matches), "the host", "the hosts"), backendnames.List(t.matches))
	if t.isName && slices.Contains(t.matches, id) {
		n.Text += fmt.Sprintf(" Write %s%s for that one alone.", backendnames.HostPrefix, text)
	}
	b.Notices = append(b.Notices, n)
	b.Encoded = b.Encoded.With(n.Parameter, n.Matches...)
	return t
}

// hostsOf returns in order the known backends that have a name, and the addresses of the name that those do not cover.
func (b *backendResolver) hostsOf(name string) (hosts []binnacle.BackendID) {
	covered := map[binnacle.BackendID]bool{}
	for _, text := range b.known() {
		if id := binnacle.BackendID(text); b.names.NameOf(id) == name {
			hosts = append(hosts, id)
		}
	}
	for _, id := range b.names.HostsOf(name) {
		covered[id] = slices.ContainsFunc(hosts, func(known binnacle.BackendID) bool {
			return known == id || known == backendnames.HostOf(id) || backendnames.HostOf(known) == id
		})
	}
	for id, isCovered := range covered {
		if !isCovered {
			hosts = append(hosts, id)
		}
	}
	slices.Sort(hosts)
	return hosts
}

// check adds a notice if the stores lack a backend that a value stands for, or have it only as a part of its host.
func (b *backendResolver) check(t typedBackend, id binnacle.BackendID) {
	host := backendnames.HostOf(id)
	traced := b.names.TracedPorts(host, "")
	isTraced := slices.Contains(traced, id)
	switch {
	case b.isStored(id):
		if isTraced && b.readsCounts && b.names.NameOf(host) != t.text {
			b.noteMerged(t, host, fmt.Sprintf("so only other gateways can be filtered by %s.%s", id, askRequests))
		}
	case host != id && b.isKnown(host) && (isTraced || len(traced) == 0):
		if b.readsCounts {
			b.selectMerged(t, id, traced)
		}
	case b.isKnown(id):
	case t.isName && (len(t.matches) > 1 || isTraced): // The list of names says which of its hosts fit nothing.
	default:
		b.unknown(t.not+filter.Backend, filter.Backend, t.text, func() string {
			return words.Nearest(bareName(t.text), slices.Values(slices.Concat(b.known(), b.names.Names())))
		})
		if len(traced) > 0 && host != id {
			b.Notices[len(b.Notices)-1].Text += fmt.Sprintf(" Spans show calls to %s.", backendnames.List(traced))
		}
	}
}

const askRequests = " The search for requests tells the ports of the traced ones apart."

// selectMerged adds the host of an address to the filters, unless that would exclude more than was asked for.
func (b *backendResolver) selectMerged(t typedBackend, address binnacle.BackendID, traced []binnacle.BackendID) {
	host := backendnames.HostOf(address)
	others := slices.DeleteFunc(slices.Clone(b.names.Ports(host)), func(id binnacle.BackendID) bool {
		return slices.Contains(b.selected[t.not], id)
	})
	isWhole := len(traced) > 0 && len(others) == 0
	if isWhole || t.not == "" {
		b.Encoded = b.Encoded.With(t.not+filter.Backend, string(host))
	}
	for i, id := range others {
		if name := b.names.NameOf(id); name != "" {
			others[i] += binnacle.BackendID(" (" + name + ")")
		}
	}
	switch {
	case isWhole && t.isName:
	case isWhole:
		b.Notices = append(b.Notices, api.QueryNotice{
			Kind: api.NoticeInterpreted, Parameter: t.not + filter.Backend, Value: t.text, Matches: []string{t.text, string(host)},
			Text: fmt.Sprintf("%q was read as the host %s. A stock KrakenD counts no ports, and its spans show no other.", t.text, host),
		})
	case t.not != "":
		b.noteMerged(t, host, fmt.Sprintf("so these counts still have its calls to %.300s.%s", address, askRequests))
	case len(traced) == 0:
		b.noteMerged(t, host, "and no span shows them, so these counts have its calls to any port.")
	default:
		b.noteMerged(t, host, fmt.Sprintf("so these counts also have its calls to %s.%s", backendnames.List(others), askRequests))
	}
}

func (b *backendResolver) noteMerged(t typedBackend, host binnacle.BackendID, consequence string) {
	text := fmt.Sprintf("A stock KrakenD counts all ports of %s as one, %s", host, consequence)
	if !slices.ContainsFunc(b.Notices, func(n api.QueryNotice) bool { return n.Text == text }) {
		b.Notices = append(b.Notices, api.QueryNotice{Kind: api.NoticeMergedPorts, Parameter: t.not + filter.Backend, Value: t.text, Text: text})
	}
}
