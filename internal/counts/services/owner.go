package services

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
)

// This file says which services a problem, a sender or an event is about. Stored records and the labels of alerts cannot
// tell the first service from none, because its group is empty. Their kinds can.

// gatewayProblems has the first parts of the keys of the problems that can be about the first service.
var gatewayProblems = []string{"deploys", "counts", "objectives"}

// OfProblem returns the group of a line of the status, or nil if it is about no service. It takes the line's key,
// or the label "trouble" of its alert.
func OfProblem(key string, g binnacle.Group) []binnacle.Group {
	subject, _, _ := strings.Cut(key, "/")
	if g == "" && !slices.Contains(gatewayProblems, subject) {
		return nil
	}
	return []binnacle.Group{g}
}

// OfIncident returns the groups of an incident, or nil if it is about no service.
func OfIncident(in api.Incident) []binnacle.Group {
	if len(in.Groups) > 0 {
		return in.Groups
	}
	return OfProblem(in.Key, "")
}

// WithoutOthers removes the troubles of services that are not selected. Those of the manager stay, because
// they can hide the harm of any service.
func WithoutOthers(troubles []api.Trouble, selected filter.Groups) []api.Trouble {
	return slices.DeleteFunc(troubles, func(t api.Trouble) bool {
		if t.Incident != nil {
			return !selected.HasAny(t.Incident.Groups)
		}
		return t.OfService && !selected.Has(t.Group)
	})
}

// OfSender returns the group of a sender, or nil if it is no gateway.
func OfSender(s api.Sender) []binnacle.Group {
	if s.Role == string(dialect.Service) {
		return nil
	}
	return []binnacle.Group{s.Group}
}

// OfEvent returns the groups of an event, or nil if it is about no service.
func OfEvent(e api.Event) []binnacle.Group {
	subject, _, _ := strings.Cut(e.Kind, ".")
	if subject == "incident" {
		var of struct {
			Key    string
			Groups []binnacle.Group
		}
		_ = json.Unmarshal(e.Data, &of) // An event without data has only its own group.
		if groups := OfIncident(api.Incident{Key: of.Key, Groups: of.Groups}); groups != nil {
			return groups
		}
	}
	if e.Group == "" && subject != "deploy" && e.Kind != "backend.deployed" {
		return nil
	}
	return []binnacle.Group{e.Group}
}

// WithNames returns an event with the groups and the names of its services.
func (d Directory) WithNames(e api.Event) api.Event {
	e.Groups = OfEvent(e)
	var names []string
	for _, g := range e.Groups {
		names = append(names, d.NameOf(g))
	}
	slices.Sort(names)
	e.DisplayName = List(names)
	return e
}
