package health

import (
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// named is how many troubles the summary names; the list has the rest.
const named = 2

// Summary says in a sentence or two how many nodes serve, what fails and since when.
// It holds no number that moves while the fleet is calm.
func Summary(s *Seen, troubles []api.Trouble) []api.Phrase {
	phrases := serving(s)
	var rest, gone []api.Trouble
	for _, t := range troubles {
		switch {
		case t.Severity == api.Info:
		case t.Severity == api.Critical && strings.HasPrefix(t.Key, nodeKey) && strings.HasSuffix(t.Key, "/state"):
			gone, rest = append(gone, t), append(rest, t)
		default:
			rest = append(rest, t)
		}
	}
	if len(rest) == 0 {
		return append(phrases, api.Phrase{Text: " Nothing needs attention."})
	}
	if len(gone) > 1 { // many nodes in trouble are one piece of news
		phrases = append(phrases, api.Phrase{Text: " " + exact(len(gone)) + " do not answer"})
		if first := gone[0].Since; !first.IsZero() { // the oldest comes first
			phrases = append(phrases, api.Phrase{Text: ", the first since "}, api.Phrase{Time: first})
		}
		phrases = append(phrases, api.Phrase{Text: "."})
		rest = without(rest, gone)
	}
	for _, t := range rest[:min(named, len(rest))] {
		phrases = append(phrases, nameTrouble(&t, s.Now)...)
	}
	if more := len(rest) - named; more > 0 {
		needs := " more things need attention."
		if more == 1 {
			needs = " more thing needs attention."
		}
		phrases = append(phrases, api.Phrase{Text: " " + exact(more) + needs})
	}
	return phrases
}

func without(all, some []api.Trouble) (rest []api.Trouble) {
	keys := map[string]bool{}
	for _, t := range some {
		keys[t.Key] = true
	}
	for _, t := range all {
		if !keys[t.Key] {
			rest = append(rest, t)
		}
	}
	return rest
}

// nameTrouble is one trouble as a sentence. What a node's state is due to stands in
// the list.
func nameTrouble(t *api.Trouble, now time.Time) []api.Phrase {
	kind, text := " ", t.Text
	switch {
	case strings.HasPrefix(t.Key, remoteKey):
		text, _, _ = strings.Cut(text, ": ")
	case strings.HasPrefix(t.Key, backendKey):
		kind = " Backend "
	case strings.HasPrefix(t.Key, nodeKey):
		kind = " Node "
		if strings.HasSuffix(t.Key, "/state") || strings.HasSuffix(t.Key, "/"+api.CondExempt) {
			text, _, _ = strings.Cut(text, ": ")
		}
	}
	phrases := []api.Phrase{{Text: kind}, {Text: t.Subject, Severity: t.Severity, Link: t.Link}, {Text: " " + text}}
	switch {
	case t.Since.IsZero():
	case t.Longer:
		phrases = append(phrases, api.Phrase{Text: ", for over " + span(now.Sub(t.Since))})
	case strings.HasPrefix(t.Key, rolloutKey): // it has ended, and its reason may be long
		return append(phrases, api.Phrase{Text: "."})
	default:
		phrases = append(phrases, api.Phrase{Text: " since "}, api.Phrase{Time: t.Since})
	}
	return append(phrases, api.Phrase{Text: "."})
}

// serving says how many nodes serve, of those that should. Drained ones are asked not
// to, and are counted apart.
func serving(s *Seen) []api.Phrase {
	var want, serve, drained, unmanaged int
	for i := range s.Nodes {
		n := &s.Nodes[i]
		leaseless := n.State == api.Left && condition(n, api.CondLeaseEnded) != nil
		switch {
		case !n.Managed:
			unmanaged++
		case n.State == api.Left && !leaseless: // by its own will
		case condition(n, api.CondNotReady) != nil:
			want++
		case condition(n, api.CondDraining) != nil:
			drained++
		default:
			want++
			if n.State == api.Alive || n.State == api.Suspect || leaseless && s.Now.Sub(n.LastPoll) < heard {
				serve++
			}
		}
	}
	apart := ""
	if drained == 1 {
		apart = ", 1 is drained"
	} else if drained > 1 {
		apart = ", " + exact(drained) + " are drained"
	}
	switch {
	case want+drained == 0 && unmanaged == 1:
		return []api.Phrase{{Text: "1 unmanaged gateway reports; no node is managed."}}
	case want+drained == 0 && unmanaged > 1:
		return []api.Phrase{{Text: exact(unmanaged) + " unmanaged gateways report; no node is managed."}}
	case want == 0:
		return []api.Phrase{{Text: "No node serves" + apart + "."}}
	case serve < want:
		return []api.Phrase{{Text: exact(serve) + " of " + plural(want, "node"), Severity: api.Critical, Link: "/nodes"}, {Text: " serve" + apart + "."}}
	case drained > 0 && want == 1:
		return []api.Phrase{{Text: "1 node serves" + apart + "."}}
	case drained > 0:
		return []api.Phrase{{Text: exact(want) + " nodes serve" + apart + "."}}
	case want == 1:
		return []api.Phrase{{Text: "The one node serves."}}
	}
	return []api.Phrase{{Text: "All " + exact(want) + " nodes serve."}}
}
