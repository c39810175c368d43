package deploycheck

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
)

// An Acceptance lets some findings pass.
type Acceptance struct {
	text string
	// subject is empty for all findings of the kind.
	kind, subject string
}

// acceptable adds a kind that fails no check, but that can fail the deploy. It also adds faults, of which the check
// can be wrong if a plugin or a backend does what the file does not show.
var acceptable = slices.Concat([]string{api.ImpactEndpointRestricted}, harmful, []string{kindBroken})

var endpointName = regexp.MustCompile(`^([A-Za-z]+)\s+(/.*)$`)

// ParseAcceptance reads "GET /orders" for a removal, or "KIND:SUBJECT", or "KIND". An endpoint alone accepts
// nothing but its removal, so that a flag which stays in a pipeline hides no later loss.
func ParseAcceptance(text string) (Acceptance, error) {
	a := Acceptance{text: text, kind: api.ImpactEndpointRemoved, subject: strings.TrimSpace(text)}
	if !endpointName.MatchString(a.subject) {
		kind, subject, hasSubject := strings.Cut(a.subject, ":")
		a.kind, a.subject = kind, strings.TrimSpace(subject)
		if !slices.Contains(acceptable, kind) || (hasSubject && a.subject == "") {
			return a, fmt.Errorf("want an endpoint such as 'GET /orders', or KIND:SUBJECT, or KIND, but got %q; the kinds are %s", text, strings.Join(acceptable, ", "))
		}
	}
	if parts := endpointName.FindStringSubmatch(a.subject); parts != nil {
		a.subject = strings.ToUpper(parts[1]) + " " + route.Template(parts[2])
	}
	return a, nil
}

// Covers reports whether a accepts a kind of change to a subject.
func (a Acceptance) Covers(kind, subject string) bool {
	return a.kind == kind && (a.subject == "" || slices.Contains(identitiesOf(a.subject), route.Identity(subject)))
}

func (a Acceptance) covers(f Finding) bool {
	return a.Covers(f.Kind, f.Subject) || (f.topic != "" && a.Covers(f.Kind, f.topic))
}

// accept changes the levels of the accepted findings, and tells the others how to be accepted. It returns
// the acceptances that have matched none.
func accept(findings []Finding, all []Acceptance) (unmatched []string) {
	for _, a := range all {
		if !slices.ContainsFunc(findings, a.covers) {
			unmatched = append(unmatched, a.text)
		}
	}
	// A loss beside a slip can follow from it, so it gets no advice either.
	hasSlip := map[string]bool{}
	for _, f := range findings {
		hasSlip[f.Subject] = hasSlip[f.Subject] || f.isSlip
	}
	for i := range findings {
		f := &findings[i]
		isCovered := slices.ContainsFunc(all, func(a Acceptance) bool { return a.covers(*f) })
		// A stricter check passes here, but its rejections can fail the deploy.
		canFailDeploy := f.Kind == api.ImpactEndpointRestricted && !isCovered
		switch {
		case f.Level == Note && !canFailDeploy:
		case isCovered:
			f.Level = Accepted
		case f.Kind == kindBroken && !f.mayBeMeant, hasSlip[f.Subject]:
		case f.Kind == api.ImpactEndpointRemoved:
			f.Accept = f.Subject
		default:
			f.Accept = f.Kind + ":" + f.Subject
		}
	}
	return unmatched
}
