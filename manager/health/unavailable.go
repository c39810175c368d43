package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// servesNothing begins the line of an unavailable node. That line stands for its refusal and its failed health check too.
const servesNothing = "serves nothing"

// unavailableText says what is not served because a node is unavailable.
func unavailableText(n *api.Node, s *Seen) string {
	if groupServes(s, n.Group) {
		return servesNothing
	}
	return fmt.Sprintf("%s, and no other node of group %s serves", servesNothing, n.Group)
}

// refusalText says that a node cannot run its revision. A missing value comes first, because the node's error buries it.
func refusalText(l *api.Ledger) (text, cause string) {
	if l.Attempted.Missing == "" {
		return fmt.Sprintf("refused revision %d", l.Desired.Number), l.Attempted.Error
	}
	text = fmt.Sprintf("lacks %s, which revision %d needs", l.Attempted.Missing, l.Desired.Number)
	switch {
	case l.Applied == nil:
		return text, ""
	case l.Applied.Number == 0:
		return text + ", and serves its own file in its place", ""
	}
	return fmt.Sprintf("%s, and serves revision %d in its place", text, l.Applied.Number), ""
}

func groupServes(s *Seen, g binnacle.Group) bool {
	for i := range s.Nodes {
		if s.Nodes[i].Group != g {
			continue
		}
		if count := countServing(s.Nodes[i:i+1], s.Now); count.serving+count.drained+count.unmanaged > 0 {
			return true
		}
	}
	return false
}

// whyUnavailable says what keeps the first unavailable node of a service from serving, or returns "".
func (s *service) whyUnavailable() string {
	for i := range s.gateways {
		if c := condition(&s.gateways[i], api.CondUnavailable); c != nil {
			cause, _, _ := strings.Cut(c.Cause, "; ") // The node's line has the rest.
			return "node " + nameOf(&s.gateways[i]) + " " + strings.TrimPrefix(cause, "it ")
		}
	}
	return ""
}

func isUnavailable(t *api.Trouble) bool {
	return strings.HasPrefix(t.Key, nodeKey) && strings.HasSuffix(t.Key, "/"+api.CondUnavailable)
}

// withoutRepeats leaves out the lines that say of a further node what an earlier one says of its group.
func withoutRepeats(troubles []api.Trouble) (kept []api.Trouble) {
	for _, t := range troubles {
		isAlike := func(earlier api.Trouble) bool { return earlier.Text == t.Text && isUnavailable(&earlier) }
		isOfGroup := isUnavailable(&t) && strings.HasPrefix(t.Text, servesNothing+",")
		if !isOfGroup || !slices.ContainsFunc(kept, isAlike) {
			kept = append(kept, t)
		}
	}
	return kept
}
