package findings

import (
	"fmt"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// A loss is an impact that lets requests in which were refused. No gate notices it, so every rollout needs consent
// to it. An acceptance gives consent to one loss or other effect, as KIND:SUBJECT, or to all of a KIND.

var (
	lossKinds     = []string{api.ImpactProtectionLost, api.ImpactCheckLost}
	acceptedKinds = append(slices.Clone(lossKinds), api.ImpactEndpointRemoved, api.ImpactForwardingLost, api.ImpactOriginLost,
		api.ImpactTimeoutExceeded, api.ImpactOtherGroup, api.ImpactKeyRemoved, api.ImpactKeyRestricted)
)

// IsLoss reports whether an impact loses a protection or a check.
func IsLoss(i api.Impact) bool { return slices.Contains(lossKinds, i.Kind) }

// IsAcceptance reports whether a text is an acceptance.
func IsAcceptance(text string) bool {
	kind, subject, hasSubject := strings.Cut(text, ":")
	return slices.Contains(acceptedKinds, kind) && (!hasSubject || strings.TrimSpace(subject) != "")
}

// CheckAcceptances returns an error for the first text that is no acceptance.
func CheckAcceptances(texts []string) error {
	for _, text := range texts {
		if !IsAcceptance(text) {
			return fmt.Errorf("want one of %s, alone or with a subject as in 'protection_lost:GET /orders', but got %.80q", strings.Join(acceptedKinds, ", "), text)
		}
	}
	return nil
}

// Acceptances returns the narrowest acceptances of some effects.
func Acceptances(losses []api.Impact) (all []string) {
	for _, i := range losses {
		all = append(all, i.Kind+":"+i.Subject)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Unaccepted returns the impacts without those that are accepted.
func Unaccepted(impacts []api.Impact, acceptances []string) []api.Impact {
	const all = ""

	accepted := map[[2]string]bool{}
	for _, text := range acceptances {
		kind, subject, _ := strings.Cut(text, ":")
		accepted[[2]string{kind, route.Identity(strings.TrimSpace(subject))}] = true
	}
	return slices.DeleteFunc(slices.Clone(impacts), func(i api.Impact) bool {
		return accepted[[2]string{i.Kind, all}] || accepted[[2]string{i.Kind, route.Identity(i.Subject)}]
	})
}

// AcceptFlags returns the flags that accept some effects. If there are many, they name the kinds.
func AcceptFlags(losses []api.Impact) string {
	const maxFlags = 20

	values := Acceptances(losses)
	if len(values) > maxFlags {
		values = slices.DeleteFunc(slices.Clone(acceptedKinds), func(kind string) bool {
			return !slices.ContainsFunc(losses, func(i api.Impact) bool { return i.Kind == kind })
		})
	}
	for i, value := range values {
		values[i] = "--accept " + words.Argument(binnacle.Line(value))
	}
	return strings.Join(values, " ")
}

// DescribeLosses names the first loss and counts the others. It continues a sentence about a change, and returns ""
// if there are none.
func DescribeLosses(losses []api.Impact) string {
	switch len(losses) {
	case 0:
		return ""
	case 1:
		return losses[0].Text
	}
	return fmt.Sprintf("%s (and %d more)", losses[0].Text, len(losses)-1)
}
