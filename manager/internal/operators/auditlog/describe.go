package auditlog

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/audit"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// A describer puts records into words when they are read, so those of earlier releases get words too.
// It has each route by its pattern, for the calls that only read, which the log has if they were refused.
type describer map[string]*feature.Route

func newDescriber(routes []feature.Route) describer {
	d := describer{}
	for i, rt := range routes {
		d[rt.Pattern] = &routes[i]
	}
	return d
}

// describe says in a sentence who did what, and whether it worked.
func (d describer) describe(r api.AuditRecord) string {
	switch r.Action {
	case audit.ActionRollback:
		return describeRollback(r)
	case audit.ActionFurtherRefusals:
		return words.Count(r.Repeated, "further call") + words.Agree(r.Repeated, " was", " were") + " refused."
	}
	who := r.Actor
	if who == "anonymous" {
		who = "Somebody without a login"
	}
	what := d.deedOf(r.Action)
	object := what.objectWith(r.Target)
	switch {
	case r.Status >= http.StatusInternalServerError:
		return who + " tried to " + what.verb + object + ", which failed."
	case r.Status >= http.StatusBadRequest || r.Reason != "": // A failed browser login is a redirect.
		return who + " tried to " + what.verb + object + ", and was refused."
	}
	return who + " " + what.past + object + "."
}

func (d describer) deedOf(action string) deed {
	if known, ok := deeds[strings.ReplaceAll(action, "...}", "}")]; ok {
		return known
	}
	rt := d[action]
	switch {
	case rt != nil && rt.Page:
		return deed{"open", "opened", "the web UI"}
	case rt != nil && rt.Summary != "":
		// A summary is an imperative, and its first clause says enough.
		clause, _, _ := strings.Cut(strings.ReplaceAll(rt.Summary, ";", ","), ",")
		clause = strings.ToLower(clause[:1]) + clause[1:]
		return deed{verb: clause, past: "asked to " + clause}
	}
	return deed{"call", "called", action}
}

// objectWith returns what follows the verb, with a space before it. target may be empty.
func (d deed) objectWith(target string) string {
	object := d.object
	before, rest, hasPlace := strings.Cut(d.object, "[")
	standIn, after, _ := strings.Cut(rest, "]")
	switch {
	case hasPlace:
		object = before + cmp.Or(target, standIn) + after
	case target != "":
		object += " (" + target + ")"
	}
	if object == "" {
		return ""
	}
	return " " + strings.TrimSpace(object)
}

func describeRollback(r api.AuditRecord) string {
	to := "revision " + r.After[audit.FieldRevision]
	if r.After[audit.FieldRevision] == "0" {
		to = "the nodes' own files"
	}
	return fmt.Sprintf("The manager rolled back %s from revision %s to %s, because rollout %s failed.",
		r.Target, r.Before[audit.FieldRevision], to, r.After[audit.FieldRollout])
}
