package services

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// This file has the sentences about names that select nothing, or too much.

// maxOffered bounds the known names in a sentence.
const maxOffered = 10

// HasService reports whether a name selects a member.
func (d Directory) HasService(name string) bool { return d.Select(Named(name, "")).Members != nil }

// HasEnvironment reports whether a name selects a member. The empty name selects those without an environment.
func (d Directory) HasEnvironment(name string) bool {
	return d.Select(Choice{Environments: filter.Set[string]{Only: []string{name}}}).Members != nil
}

// Notices names the services and environments of a choice that no member has. If all are known and still select
// nothing together, it says that. It also names those that cannot be counted apart from others.
func (d Directory) Notices(c Choice) (notices []api.QueryNotice) {
	check := func(parameter string, names []string, isKnown func(string) bool, explain func(string) string, known []string) {
		for _, name := range names {
			if !isKnown(name) {
				notices = append(notices, api.QueryNotice{
					Kind: api.NoticeUnknownValue, Parameter: parameter, Value: cmp.Or(name, NoEnvironment),
					Nearest: words.Nearest(name, slices.Values(known)), Text: explain(name),
				})
			}
		}
	}
	check(filter.Service, c.Services.Only, d.HasService, d.UnknownService, d.Services())
	check(filter.Not+filter.Service, c.Services.Not, d.HasService, d.UnknownService, d.Services())
	check(filter.Environment, c.Environments.Only, d.HasEnvironment, d.UnknownEnvironment, d.Environments())
	check(filter.Not+filter.Environment, c.Environments.Not, d.HasEnvironment, d.UnknownEnvironment, d.Environments())

	groups := d.Resolve(c)
	selectsNothing := len(groups.Only) == 0 && d.Select(c).Members == nil
	switch selected := d.Select(c); {
	case selected.Others != nil:
		text := selected.Shared() + ", whose requests are counted too. " + selected.Remedy()
		notices = append(notices, api.QueryNotice{Kind: api.NoticeSharedGroup, Parameter: filter.Service, Text: text})
	case selectsNothing && notices == nil && c.HasNames():
		notices = append(notices, api.QueryNotice{Kind: api.NoticeUnknownValue, Parameter: filter.Environment, Text: d.NoneFits()})
	}
	return notices
}

// Unknown returns the sentences of the Notices about names that select nothing.
func (d Directory) Unknown(c Choice) (sentences []string) {
	for _, n := range d.Notices(c) {
		if n.Kind == api.NoticeUnknownValue {
			sentences = append(sentences, n.Text)
		}
	}
	return sentences
}

// UnknownService says that no member has a name, and offers the known ones.
func (d Directory) UnknownService(name string) string {
	text := fmt.Sprintf("No service is called %.200q.", name)
	if d.HasEnvironment(name) {
		return text + " That is the name of an environment."
	}
	return text + Offer("service", d.Services())
}

// UnknownEnvironment says that no member has a name, and offers the known ones.
func (d Directory) UnknownEnvironment(name string) string {
	text := fmt.Sprintf("No environment is called %.200q.", name)
	if name == "" {
		text = "No service is without an environment."
	}
	unnamed := slices.DeleteFunc(slices.Clone(d), func(m Member) bool { return m.Environment != "" || m.IsGone })
	if known := d.Environments(); known != nil || len(unnamed) == 0 {
		text += Offer("environment", known)
	}
	if len(unnamed) > 0 {
		text += " The gateways of " + List(unnamed.Services()) + " name none: select them with the environment " + NoEnvironment +
			", or set deploy_env in their telemetry/opentelemetry."
	}
	return text
}

// NoneFits says that known names select nothing together.
func (d Directory) NoneFits() string {
	return "No service fits all these names." + Offer("service", d.Strings())
}

// Strings returns the names of the members with their environments, in order.
func (d Directory) Strings() []string { return d.names(Member.String) }

// Flags returns the flags that choose each member, in order.
func (d Directory) Flags() []string {
	return d.names(func(m Member) string {
		environment := cmp.Or(m.Environment, NoEnvironment)
		return "--service " + words.Argument(binnacle.Line(d.SelectingName(m))) + " --environment " + words.Argument(binnacle.Line(environment))
	})
}

// Offer returns a space and a sentence that lists known names.
func Offer(noun string, known []string) string {
	if len(known) == 0 {
		return " No " + noun + " is known yet."
	}
	return " The known " + words.Agree(len(known), noun+" is ", noun+"s are ") + List(known) + "."
}

// Shared says why the chosen members cannot be told from others, or returns "". It lacks a full stop, so that
// the caller can add what follows from that.
func (s Selection) Shared() string {
	if s.Others == nil {
		return ""
	}
	chosen := slices.DeleteFunc(slices.Clone(s.Members), func(m Member) bool { return s.Owns(m.Group) })
	names := Directory(chosen).Strings()
	verb := words.Agree(len(names), " is", " are")
	return "The " + words.Agree(len(names), "service ", "services ") + List(names) + verb + " counted together with " + List(Directory(s.Others).Strings())
}

// Remedy returns a sentence that says how to part the members that Shared names.
func (s Selection) Remedy() string {
	switch other := s.Others[0]; {
	case other.HasNodes:
		return "To tell them apart, enroll the nodes of each environment in a group of their own."
	case other.IsDeclared:
		return "To tell them apart, declare each service with a --group of its own, and let the gateways name their environment in their metrics."
	}
	return "To tell them apart, run the managers with --split-unmanaged-group and without --single-unmanaged-group, " +
		"and let the gateways name their environment in their metrics."
}

// List joins the first of some names, and counts the others.
func List(names []string) string {
	var shown []string
	for _, name := range names[:min(len(names), maxOffered)] {
		shown = append(shown, words.Clip(binnacle.Line(name), 2*maxNameBytes))
	}
	if rest := len(names) - len(shown); rest > 0 {
		shown = append(shown, fmt.Sprint(rest, " more"))
	}
	return words.And(shown)
}
