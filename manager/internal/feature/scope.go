package feature

import (
	"net/http"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// Scope decides whether an operator of some groups may make a call that needs the role operator.
type Scope func(r *http.Request, p access.Principal) (bool, error)

// WholeCluster is the scope of calls that concern no single group.
func WholeCluster(*http.Request, access.Principal) (bool, error) { return false, nil }

// AnyGroup is the scope of calls that concern the caller alone, and of lists. Their handlers
// leave out what the caller does not operate.
func AnyGroup(_ *http.Request, p access.Principal) (bool, error) { return p.OperatesSome(), nil }

// OfGroup is the scope of calls on {group}.
func OfGroup(r *http.Request, p access.Principal) (bool, error) {
	return p.Operates(binnacle.Group(r.PathValue("group"))), nil
}

// OfNode is the scope of calls on the node {id}.
func OfNode(registry Registry) Scope {
	return func(r *http.Request, p access.Principal) (bool, error) {
		n, err := PathNode(r, registry)
		return err == nil && p.Operates(n.Group), err
	}
}

// OperatesAll reports whether there are groups, and p operates each.
func OperatesAll(p access.Principal, groups []binnacle.Group) bool {
	return len(groups) > 0 && !slices.ContainsFunc(groups, func(g binnacle.Group) bool { return !p.Operates(g) })
}

// SeesConsumers reports whether p may see the consumers of all groups.
func SeesConsumers(p access.Principal) bool { return p.May(access.Operator, access.RightConsumersRead) }

// ConsumersForbidden is the error for a caller who may not see the consumers of group g.
func ConsumersForbidden(p access.Principal, g binnacle.Group) error {
	if g == "" {
		return httpkit.Fail(http.StatusForbidden, "%s may not see consumers: that needs the role operator or the right %s", p.Name, access.RightConsumersRead)
	}
	return httpkit.Fail(http.StatusForbidden, "%s may not see the consumers of group %s: that needs the right %s or %s",
		p.Name, g, access.RightToOperate(g), access.RightConsumersRead)
}
