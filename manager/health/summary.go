package health

import (
	"path"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// named is how many troubles the summary names; the list has the rest.
const named = 2

// Summary says in a sentence or two how many nodes serve, what fails and since when.
// If clients are harmed, that comes first. It holds no number that moves while the fleet is calm.
func Summary(s *Seen, troubles []api.Trouble) []api.Phrase {
	return summarize(s, troubles, &subject{lead: serving(s), noun: "Node", several: " are"})
}

// News is Summary without its count of the nodes, for those who show it after the sentences of Services.
func News(s *Seen, troubles []api.Trouble) []api.Phrase {
	about := &subject{noun: "Gateway", several: " gateways are"}
	if len(s.Nodes) == 0 {
		about.lead = serving(s)
	}
	return summarize(s, troubles, about)
}

// calm ends a summary that has no trouble to name.
var calm = api.Phrase{Text: " Nothing needs attention."}

// NewsAfter returns the news without a claim of calm that the state of a service would contradict.
func NewsAfter(services []api.ServiceHeadline, news []api.Phrase) []api.Phrase {
	contradicts := func(s api.ServiceHeadline) bool { return s.Severity != "" || s.State == api.ServiceFailures }
	if !slices.ContainsFunc(services, contradicts) {
		return news
	}
	return slices.DeleteFunc(slices.Clone(news), func(p api.Phrase) bool { return p == calm })
}

// Remarks says what the manager cannot see, as far as no trouble does.
func Remarks(s *Seen) []api.Phrase {
	return append(cutOff(s), uncounted(s)...)
}

// A subject says how a summary speaks of the gateways.
type subject struct {
	lead    []api.Phrase // the sentence that counts them, if any
	noun    string       // stands before the name of one
	several string       // follows the number of those that do not respond
}

func summarize(s *Seen, troubles []api.Trouble, about *subject) []api.Phrase {
	nodes, news := nodesAndNews(s, troubles, about)
	phrases := slices.Concat(nodes, news)
	if len(news) > 1 && slices.ContainsFunc(s.Incidents, func(in api.Incident) bool { return needsAttention(&in) }) {
		phrases = slices.Concat(news, []api.Phrase{{Text: " "}}, nodes)
		if phrases[0].Text = strings.TrimPrefix(phrases[0].Text, " "); phrases[0].Text == "" {
			phrases = phrases[1:]
		}
	}
	return append(cutOff(s), phrases...)
}

// cutOff returns the sentence that precedes all others while the manager is cut off from its group.
func cutOff(s *Seen) []api.Phrase {
	if s.CutOff.IsZero() {
		return nil
	}
	return []api.Phrase{
		{Text: "This manager has been cut off", Severity: api.Critical, Link: "/managers"}, {Text: " from its group since "}, {Time: s.CutOff},
		{Text: ", so what follows may be out of date. "},
	}
}

// nodesAndNews returns the sentences about the nodes, and those about all else, which begin with a space.
func nodesAndNews(s *Seen, troubles []api.Trouble, about *subject) (nodes, phrases []api.Phrase) {
	unseen := append(uncounted(s), lateCounts(troubles)...)
	nodes = about.lead
	var rest, gone []api.Trouble
	for _, t := range withoutRepeats(troubles) {
		switch {
		case t.Severity == api.Info:
		case t.Severity == api.Critical && strings.HasPrefix(t.Key, nodeKey) && strings.HasSuffix(t.Key, "/state"):
			gone, rest = append(gone, t), append(rest, t)
		default:
			rest = append(rest, t)
		}
	}
	isUnheard := !slices.ContainsFunc(s.Nodes, func(n api.Node) bool { return n.Managed || n.State == api.Alive })
	if len(rest) == 0 && (isUnheard || len(unseen) > 0) { // it cannot tell that all is well
		return append(nodes, unseen...), underWayPhrases(troubles)
	}
	if len(rest) == 0 {
		return nodes, append(underWayPhrases(troubles), calm)
	}
	if len(gone) > 1 { // many nodes in trouble are one piece of news
		nodes = append(nodes, api.Phrase{Text: " " + words.Exact(len(gone)) + about.several + " not responding"})
		if first := gone[0].Since; !first.IsZero() { // the oldest comes first
			nodes = append(nodes, api.Phrase{Text: ", the first since "}, api.Phrase{Time: first})
		}
		nodes = append(nodes, api.Phrase{Text: "."})
		rest = without(rest, gone)
	}
	shown := rest[:min(named, len(rest))]
	for i, t := range shown {
		if t.Incident == nil {
			phrases = append(phrases, nameTrouble(&t, about.noun)...)
			continue
		}
		phrases = append(append(phrases, api.Phrase{Text: " "}), t.Incident.Summary...)
		if i+1 == len(shown) || shown[i+1].Incident == nil || !slices.Equal(shown[i+1].Incident.Change, t.Incident.Change) {
			phrases = append(phrases, t.Incident.Change...)
		}
	}
	if more := len(rest) - named; more > 0 {
		needs := " more things need attention."
		if more == 1 {
			needs = " more thing needs attention."
		}
		phrases = append(phrases, api.Phrase{Text: " " + words.Exact(more) + needs})
	}
	return append(nodes, unseen...), phrases
}

// lateCounts names a delay of counts that is no warning yet. The summary cannot claim health meanwhile.
func lateCounts(troubles []api.Trouble) []api.Phrase {
	for _, t := range troubles {
		if t.Severity == api.Info && isLateCounts(&t) {
			return nameTrouble(&t, "")
		}
	}
	return nil
}

func isLateCounts(t *api.Trouble) bool {
	return strings.HasPrefix(t.Key, "counts/") && strings.HasSuffix(t.Key, "/late")
}

// underWayPhrases names the rollouts that go as ordered.
func underWayPhrases(troubles []api.Trouble) (phrases []api.Phrase) {
	rollouts := slices.DeleteFunc(slices.Clone(troubles), func(t api.Trouble) bool { return !strings.HasPrefix(t.Key, rolloutKey) })
	if len(rollouts) > named {
		return []api.Phrase{{Text: " "}, {Text: words.Plural(len(rollouts), "rollout"), Link: "/config"}, {Text: " are in progress."}}
	}
	for _, t := range rollouts {
		state, _, _ := strings.Cut(t.Text, ": ")
		phrases = append(phrases, api.Phrase{Text: " "}, api.Phrase{Text: t.Subject, Link: t.Link}, api.Phrase{Text: " " + state + "."})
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
// the list. noun stands before the name of a node.
func nameTrouble(t *api.Trouble, noun string) []api.Phrase {
	kind, text := " ", t.Text
	switch {
	case strings.HasPrefix(t.Key, remoteKey):
		text, _, _ = strings.Cut(text, ": ")
	case strings.HasPrefix(t.Key, nodeKey):
		kind = " " + noun + " "
		if slices.Contains([]string{"state", api.CondExempt, api.CondStranded, api.CondRevocationsUnsaved, api.CondStateUnsaved, api.CondNotPolling}, path.Base(t.Key)) {
			text, _, _ = strings.Cut(text, ": ")
		}
	}
	phrases := []api.Phrase{{Text: kind}, {Text: t.Subject, Severity: t.Severity, Link: t.Link}, {Text: " " + text}}
	switch {
	case t.Since.IsZero():
	case strings.HasPrefix(t.Key, rolloutKey), isUnavailable(t): // a time would seem to belong to the end of its reason
		return append(phrases, api.Phrase{Text: "."})
	default:
		phrases = append(phrases, api.Phrase{Text: " since "}, api.Phrase{Time: t.Since})
	}
	return append(phrases, api.Phrase{Text: "."})
}

// servingCount divides gateways by what they do. Drained ones are asked not to serve, and are counted apart.
type servingCount struct {
	expected, serving, drained int // managed nodes
	unmanaged                  int // those that report
}

func countServing(nodes []api.Node, now time.Time) (count servingCount) {
	for i := range nodes {
		n := &nodes[i]
		leaseless := n.State == api.Left && condition(n, api.CondLeaseEnded) != nil
		switch {
		case !n.Managed && n.State != api.Alive: // it has a line of its own
		case !n.Managed:
			count.unmanaged++
		case n.State == api.Left && !leaseless: // by its own will
		case condition(n, api.CondNotPolling) != nil:
			count.expected++
			count.serving++
		case condition(n, api.CondNotReady) != nil:
			count.expected++
		case condition(n, api.CondDraining) != nil:
			count.drained++
		default:
			count.expected++
			if n.State == api.Alive || n.State == api.Suspect || leaseless && now.Sub(n.LastPoll) < heard {
				count.serving++
			}
		}
	}
	return count
}

// serving says how many nodes serve, of those that should.
func serving(s *Seen) []api.Phrase {
	count := countServing(s.Nodes, s.Now)
	want, serve, drained, unmanaged := count.expected, count.serving, count.drained, count.unmanaged
	apart := ""
	if drained == 1 {
		apart = ", 1 is drained"
	} else if drained > 1 {
		apart = ", " + words.Exact(drained) + " are drained"
	}
	switch {
	case len(s.Nodes) == 0:
		return []api.Phrase{{Text: "No gateway is reporting to this manager."}}
	case want+drained == 0 && unmanaged == 1:
		return []api.Phrase{{Text: "1 unmanaged gateway is reporting; there are no managed nodes."}}
	case want+drained == 0 && unmanaged > 1:
		return []api.Phrase{{Text: words.Exact(unmanaged) + " unmanaged gateways are reporting; there are no managed nodes."}}
	case want == 0:
		return []api.Phrase{{Text: "No nodes are serving" + apart + "."}}
	case serve < want:
		return []api.Phrase{{Text: words.Exact(serve) + " of " + words.Plural(want, "node"), Severity: api.Critical, Link: "/nodes"}, {Text: " serving" + apart + "."}}
	case drained > 0 && want == 1:
		return []api.Phrase{{Text: "1 node is serving" + apart + "."}}
	case drained > 0:
		return []api.Phrase{{Text: words.Exact(want) + " nodes are serving" + apart + "."}}
	case want == 1:
		return []api.Phrase{{Text: "1 node is serving."}}
	}
	return []api.Phrase{{Text: "All " + words.Exact(want) + " nodes are serving."}}
}
