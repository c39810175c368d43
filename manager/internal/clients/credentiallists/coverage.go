package credentiallists

import (
	"cmp"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/membership"
)

// maxMissing bounds the nodes that a Coverage names.
const maxMissing = 100

// CoverageOf says which nodes enforce a list up to a position. pending reports whether one of
// the others can be expected to confirm soon.
func CoverageOf(nodes []membership.NodeReport, at api.CredentialPosition) (c api.Coverage, pending bool) {
	c.Missing = []api.MissingNode{}
	for _, n := range nodes {
		if n.State == api.Left && n.Stranded == "" {
			continue
		}
		c.Nodes++
		cause, soon := missing(n, at)
		if cause == "" {
			c.Confirmed++
			continue
		}
		pending = pending || soon
		c.Missing = append(c.Missing, api.MissingNode{ID: n.ID, Name: n.Name, Cause: cause})
	}
	slices.SortFunc(c.Missing, func(a, b api.MissingNode) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	c.Missing = c.Missing[:min(len(c.Missing), maxMissing)]
	return c, pending
}

// missing says why a node does not count as enforcing a position, or returns "".
func missing(n membership.NodeReport, at api.CredentialPosition) (cause string, soon bool) {
	if n.Status != nil {
		switch st := n.Status.Credentials; {
		case st == nil:
			return "it does not say which revocations and API keys it enforces", false
		case st.Unsupported != "":
			return st.Unsupported, false
		case st.Position.Covers(at):
			return "", false
		case st.Unsaved != "" && n.Stranded == "":
			return "it cannot save the change, and a restart would lose it: " + st.Unsaved, false
		}
	}
	if n.Stranded != "" {
		return n.Stranded, n.State == api.Suspect
	}
	if n.State != api.Alive && n.State != api.Suspect {
		return "it is " + string(n.State) + "; forget it if it is gone for good", false
	}
	return "it has not confirmed yet", true
}
