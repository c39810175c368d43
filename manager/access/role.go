package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
)

// Role is what a caller may do, each including the ones before it.
type Role int

// The roles.
const (
	Nobody Role = iota
	Viewer
	Operator
	Admin
)

var roleNames = []string{"nobody", "viewer", "operator", "admin"}

// String returns the name used in tokens and flags.
func (r Role) String() string {
	if r < 0 || int(r) >= len(roleNames) {
		return fmt.Sprintf("Role(%d)", int(r))
	}
	return roleNames[r]
}

// ParseRole returns the role of a name.
func ParseRole(s string) (Role, error) {
	if i := slices.Index(roleNames, s); i >= 0 {
		return Role(i), nil
	}
	return Nobody, fmt.Errorf("role %q: want one of %s", s, strings.Join(roleNames, ", "))
}

// Single rights that a token may have beside its role.
const (
	RightTracesRead = "traces:read" // search and read traces
	RightOTLPWrite  = "otlp:write"  // send telemetry as an unmanaged node
	RightAuditRead  = "audit:read"  // read who did what
	// RightConsumersRead allows seeing the names of consumers, in their usage and in traces.
	RightConsumersRead = "consumers:read"
	// RightJWTRevoke allows revoking the JWTs of clients. With the suffix @GROUP it holds
	// for that group only.
	RightJWTRevoke = "jwt:revoke"
	// RightDeploysRecord allows recording the deploys of backends.
	RightDeploysRecord = "deploys:record"
)

var rights = []string{RightTracesRead, RightOTLPWrite, RightAuditRead, RightConsumersRead, RightJWTRevoke, RightDeploysRecord}

// operatorOf begins the rights to operate one group of nodes, as in operator@edge.
const operatorOf = "operator@"

// RightToOperate returns the right to operate one group of nodes: to change them
// and to read and push their configurations, as an operator may for all groups.
func RightToOperate(g binnacle.Group) string { return operatorOf + string(g) }

// CheckRight says what is wrong with a right.
func CheckRight(r string) error {
	for _, prefix := range []string{operatorOf, RightJWTRevoke + "@"} {
		if g, ok := strings.CutPrefix(r, prefix); ok {
			return binnacle.CheckName("group", g)
		}
	}
	if !slices.Contains(rights, r) {
		return fmt.Errorf("right %q: want one of %s, %s@GROUP, or %sGROUP", r, strings.Join(rights, ", "), RightJWTRevoke, operatorOf)
	}
	return nil
}

// Principal is who a request comes from. The zero value is nobody.
type Principal struct {
	// Name stands as the actor of events and the author of revisions.
	Name string
	// Role holds for the whole cluster. Rights are what else the principal may.
	Role   Role
	Rights []string

	// Token and Session are the ids of what proved who this is. A session that was
	// opened with a token has both; an anonymous caller has neither.
	Token   string `json:"-"`
	Session string `json:"-"`
	// Expires is when the login ends by itself; zero means never.
	Expires time.Time `json:"-"`

	login context.Context // ends with the login; nil for an anonymous caller
}

// May reports whether p has the role for the whole cluster, or the right when
// right is not empty.
func (p Principal) May(role Role, right string) bool {
	return p.Role >= role || right != "" && slices.Contains(p.Rights, right)
}

// HasRightIn reports whether p has a right that is limited to group g.
func (p Principal) HasRightIn(right string, g binnacle.Group) bool {
	return slices.Contains(p.Rights, right+"@"+string(g))
}

// Operates reports whether p may change the nodes of a group and read its
// configurations.
func (p Principal) Operates(g binnacle.Group) bool {
	return p.May(Operator, RightToOperate(g))
}

// OperatesSome reports whether p may do so for some groups alone.
func (p Principal) OperatesSome() bool {
	return p.Role < Operator && slices.ContainsFunc(p.Rights, func(r string) bool { return strings.HasPrefix(r, operatorOf) })
}

// Groups returns the groups that p operates by a single right.
func (p Principal) Groups() (groups []binnacle.Group) {
	for _, r := range p.Rights {
		if g, ok := strings.CutPrefix(r, operatorOf); ok {
			groups = append(groups, binnacle.Group(g))
		}
	}
	return groups
}

// ErrLoginEnded is the cause of a context that ended with a login.
var ErrLoginEnded = errors.New("the session has ended")

// While returns a context that ends with ctx, and as soon as the login of p ends:
// its token or session expired, or was revoked. The caller calls cancel.
func (p Principal) While(ctx context.Context) (_ context.Context, cancel context.CancelFunc) {
	ctx, end := context.WithCancelCause(ctx)
	if p.login == nil {
		return ctx, func() { end(nil) }
	}
	stop := context.AfterFunc(p.login, func() { end(ErrLoginEnded) })
	return ctx, func() { stop(); end(nil) }
}
