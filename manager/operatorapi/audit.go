package operatorapi

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/state"
)

// call is what the audit log will say of a request. It travels in the request's
// context: the guard and the handlers add to it.
type call struct {
	caller        access.Principal
	refused       string // why, where the answer's status does not say so
	unchanged     bool
	before, after map[string]string
}

// refuse notes why a login failed, whose answer leads back to the form.
func (c *call) refuse(err error) {
	if err != nil {
		c.refused = err.Error()
	}
}

// anonymousChange reports whether a call without a login may have changed something. On
// routes that are open to all, the handler has to say so.
func (c *call) anonymousChange(rt Route, status int) bool {
	return len(c.before)+len(c.after) > 0 || rt.Role != access.Nobody && status/100 != 4
}

type callKey struct{}

func callOf(ctx context.Context) *call {
	if c, ok := ctx.Value(callKey{}).(*call); ok {
		return c
	}
	return &call{} // nobody will read it
}

// changed says what a call changed, without secrets. A side that was not there is
// empty.
func changed(ctx context.Context, what, before, after string) {
	c := callOf(ctx)
	for _, side := range []struct {
		to    *map[string]string
		value string
	}{{&c.before, before}, {&c.after, after}} {
		if side.value == "" {
			continue
		}
		if *side.to == nil {
			*side.to = map[string]string{}
		}
		(*side.to)[what] = side.value
	}
}

// audited writes each change and each refused call into the audit log.
func (a *API) audited(rt Route, next httpkit.HandlerFunc) httpkit.HandlerFunc {
	always := rt.changes()
	return func(w http.ResponseWriter, r *http.Request) error {
		changes := always // a login changes something on a route that only reads otherwise
		c := &call{caller: access.Principal{Name: "anonymous"}}
		target := "" // before the call, which may delete it
		answer := &statusWriter{ResponseWriter: w, status: http.StatusOK}
		if changes {
			target = a.target(rt, r)
		}
		if changes || rt.Role == access.Nobody { // people log in where all may call
			w = answer
		}
		err := next(w, r.WithContext(context.WithValue(r.Context(), callKey{}, c)))
		if p, ok := a.Access.Opened(w.Header()); ok {
			c.caller, changes = p, true
		}
		from, _ := netip.ParseAddrPort(r.RemoteAddr)
		rec := api.AuditRecord{
			Actor: c.caller.Name, Role: c.caller.Role.String(), Token: c.caller.Token, Session: c.caller.Session,
			From: from.Addr().Unmap().String(), Action: rt.Pattern, Target: target,
			Status: answer.status, Reason: c.refused, Before: c.before, After: c.after,
		}
		if err != nil {
			p := httpkit.ProblemOf(err)
			rec.Status, rec.Reason = p.Status, p.Detail
		}
		switch refused := rec.Status == http.StatusUnauthorized || rec.Status == http.StatusForbidden; {
		case refused || c.refused != "":
			a.Refusals.Add(rec)
		case !changes || c.unchanged:
		case rec.Token == "" && rec.Session == "" && !c.anonymousChange(rt, rec.Status):
			a.Refusals.Add(rec)
		default:
			_, aerr := a.Audit.Append(rec)
			if aerr != nil && state.IsUrgent(r.Context()) && a.Store.MakeRoom() == nil { // the disk has filled up again
				_, aerr = a.Audit.Append(rec)
			}
			if aerr != nil {
				a.Log.Error("could not write the audit record for a change", "err", aerr, "action", rec.Action, "actor", rec.Actor, "target", rec.Target)
			}
		}
		return err
	}
}

// changes reports whether calls of the route belong into the audit log although
// they are let through: all that change something, and the backup, which holds
// every secret.
func (rt Route) changes() bool {
	method, _, _ := strings.Cut(rt.Pattern, " ")
	queries := []string{"POST " + promPrefix + "/", "POST /v1/groups/{group}/diff"}
	return method != http.MethodGet && method != rt.Pattern && !slices.Contains(queries, rt.Pattern) || rt.Pattern == "GET /v1/backup"
}

// target names what a call is about, as people know it.
func (a *API) target(rt Route, r *http.Request) string {
	id := r.PathValue("id")
	switch {
	case r.PathValue("group") != "":
		return "group " + r.PathValue("group")
	case strings.Contains(rt.Pattern, "/nodes/{id}"):
		if rec, ok := a.Registry.Record(binnacle.NodeID(id)); ok {
			id = rec.Name
		}
		return "node " + id
	case strings.Contains(rt.Pattern, "/tokens/{id}"):
		return "token " + tokenText(a.tokenByID(r.Context(), id))
	case strings.Contains(rt.Pattern, "/rollouts/{id}"):
		return "rollout " + id
	case strings.Contains(rt.Pattern, "/managers/{name}"):
		return "manager " + r.PathValue("name")
	case strings.Contains(rt.Pattern, "/incidents/{id}"):
		return "incident " + id
	case strings.Contains(rt.Pattern, "/silences/{id}"):
		return "silence " + id
	case strings.Contains(rt.Pattern, "/sessions/{id}"):
		return "session " + id
	}
	return ""
}

// statusWriter remembers the status of an answer.
type statusWriter struct {
	http.ResponseWriter
	status int
}

func (w *statusWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap lets http.ResponseController reach the connection.
func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
