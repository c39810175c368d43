package operatorapi

import (
	"cmp"
	"net/http"
	"net/netip"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/httpstatus"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// audited writes each change and each refused call into the audit log.
func (a *API) audited(rt feature.Route, next httpkit.HandlerFunc) httpkit.HandlerFunc {
	always := rt.Changes() || rt.Audited
	return func(w http.ResponseWriter, r *http.Request) error {
		changes := always // a login changes something on a route that only reads otherwise
		c := &feature.Call{Caller: access.Principal{Name: "anonymous"}, Managers: a.members, Searches: a.searches}
		target := "" // before the call, which may delete it
		answer := &httpstatus.Writer{ResponseWriter: w, Status: http.StatusOK}
		if changes {
			target = rt.Target.Of(r)
		}
		if changes || rt.Open { // people log in where all may call
			w = answer
		}
		ctx, claimed := feature.WithCall(r.Context(), c), &claim{api: a, ifMatch: r.Header.Values("If-Match")}
		if rt.Versioned {
			c.Versions = claimed
			defer claimed.release()
		}
		err := next(w, r.WithContext(ctx))
		if rt.Changes() && !c.Unchanged {
			err = httpkit.OfChange(err)
		}
		claimed.noteChange(ctx)
		if p, ok := a.Access.Opened(w.Header()); ok {
			c.Caller, changes = p, true
		}
		from, _ := netip.ParseAddrPort(r.RemoteAddr)
		rec := api.AuditRecord{
			Actor: c.Caller.Name, Role: c.Caller.Role.String(), Token: c.Caller.Token, Session: c.Caller.Session,
			From: from.Addr().Unmap().String(), Action: rt.Pattern, Target: cmp.Or(claimed.object, target),
			Status: answer.Status, Reason: c.Refused, Before: c.Before, After: c.After,
		}
		if err != nil {
			p := httpkit.ProblemOf(err)
			rec.Status, rec.Reason = p.Status, p.Detail
		}
		switch refused := rec.Status == http.StatusUnauthorized || rec.Status == http.StatusForbidden; {
		case refused || c.Refused != "":
			a.Refusals.Add(rec)
		case !changes || c.Unchanged:
		case rec.Token == "" && rec.Session == "" && !anonymousChange(c, rt, rec.Status):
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

// anonymousChange reports whether a call without a login may have changed something. On
// routes that are open to all, the handler has to say so.
func anonymousChange(c *feature.Call, rt feature.Route, status int) bool {
	return len(c.Before)+len(c.After) > 0 || !rt.Open && status/100 != 4
}
