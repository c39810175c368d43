// Package feature says what a feature of the manager is: routes, a loop, and lines that need
// attention. It also has what the handlers of several features share. Package operatorapi guards,
// forwards and audits each call as its route declares.
package feature

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
)

// Feature is what one package adds to the manager. All fields but Name are optional.
type Feature struct {
	Name   string
	Routes []Route
	// Run is the feature's loop. It returns when ctx ends. An earlier error stops the manager.
	Run func(ctx context.Context) error
	// Attention returns the feature's lines in the list of what needs attention. The nodes may lack their activity.
	Attention func(nodes []api.Node) []api.Trouble
}

// Route is the one declaration of a call of the operator API.
//
// A route whose method is not GET is a change: it is forwarded to the leader, which checks
// the caller and writes the audit log. A GET is served by the manager that gets it.
type Route struct {
	Pattern string // as for http.ServeMux, with a method

	// Role is the lowest role that may call. A route without one must be Open.
	Role access.Role
	// Open admits everybody. The handler then gets no caller.
	Open bool
	// Right admits callers who lack the role.
	Right string
	// Scope admits operators of some groups. It is required with the role operator.
	Scope Scope
	// Target is what the path names. It is required for a change whose path has a wildcard.
	Target Target

	// ReadOnly marks a POST that only asks, and is treated as a GET.
	ReadOnly bool
	// AtLeader says which calls are forwarded although they are no changes.
	AtLeader func(*http.Request) bool
	// Audited writes calls into the audit log although they are no changes.
	Audited bool
	// Urgent marks a change that cannot wait, such as a revocation or a silence. It works on a full disk.
	Urgent bool
	// Versioned marks a change that replaces or deletes a stored object. Its handler calls Claim.
	Versioned bool
	// Secret marks a response with configurations or the control state. A manager that is cut
	// off refuses it, because the caller's token may have been revoked since.
	Secret bool

	// Page marks a file or a view of the page, which needs no description.
	Page    bool
	ID      string // the name of the method in generated clients; it never changes
	Tag     string // the section of the reference
	Summary string
	Command string // the arguments with which binnacle calls it, or spec.NoCommand
	Details string
	Params  []spec.Param // all but the wildcard of Target
	Errors  []int        // statuses besides those that follow from the other fields

	Handler Handler
}

// Always is the AtLeader of a route whose calls are all forwarded.
func Always(*http.Request) bool { return true }

// Changes reports whether the route is a change.
func (rt Route) Changes() bool { return !rt.ReadOnly && !strings.HasPrefix(rt.Pattern, "GET ") }

// Check refuses a declaration that leaves open who may call, or what the audit log should say.
func (rt Route) Check() error {
	switch {
	case rt.Open != (rt.Role == access.Nobody), rt.Open && (rt.Right != "" || rt.Secret):
		return fmt.Errorf("%s: set either Role or Open; Right and Secret need a Role", rt.Pattern)
	case (rt.Scope != nil) != (rt.Role == access.Operator):
		return fmt.Errorf("%s: set Scope if, and only if, the role is operator", rt.Pattern)
	case rt.Changes() && strings.Contains(rt.Pattern, "{") && rt.Target.Kind == "":
		return fmt.Errorf("%s: set Target, so that the audit log names what was changed", rt.Pattern)
	case rt.Handler.Serve == nil:
		return fmt.Errorf("%s: set Handler", rt.Pattern)
	}
	return nil
}

// Operation returns the route's part of the OpenAPI description.
func (rt Route) Operation() spec.Operation {
	op := spec.Operation{
		Pattern: rt.Pattern, Right: rt.Right, ID: rt.ID, Tag: rt.Tag, Summary: rt.Summary, Command: rt.Command, Details: rt.Details,
		Params: rt.Params, Body: rt.Handler.Body, Responses: rt.Handler.Responses, Errors: rt.Errors,
	}
	if rt.Versioned {
		op.Params = append(slices.Clip(op.Params), ifMatch)
		op.Errors = append(slices.Clip(op.Errors), http.StatusPreconditionFailed)
	}
	if !rt.Open {
		op.Role = rt.Role.String()
	}
	if t := rt.Target; t.Kind != "" {
		op.Params = append([]spec.Param{spec.Path(t.Wildcard, spec.Text, t.Description)}, op.Params...)
	}
	return op
}
