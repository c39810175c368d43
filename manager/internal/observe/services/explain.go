package services

import (
	"fmt"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// This file has the sentences about names that select nothing, or too much.

// maxOffered bounds the known names in a sentence.
const maxOffered = 10

// HasService reports whether a name selects a member.
func (d Directory) HasService(name string) bool { return d.Select(Named(name, "")).Members != nil }

// HasEnvironment reports whether a name selects a member.
func (d Directory) HasEnvironment(name string) bool { return d.Select(Named("", name)).Members != nil }

// Unknown returns a sentence for each name of a choice that no member has. If all are known and still select
// nothing together, it says that.
func (d Directory) Unknown(c Choice) (sentences []string) {
	for _, name := range slices.Concat(c.Services.Only, c.Services.Not) {
		if !d.HasService(name) {
			sentences = append(sentences, d.UnknownService(name))
		}
	}
	for _, name := range slices.Concat(c.Environments.Only, c.Environments.Not) {
		if !d.HasEnvironment(name) {
			sentences = append(sentences, d.UnknownEnvironment(name))
		}
	}
	if sentences == nil && c.Narrows() && d.Select(c).Members == nil {
		return []string{d.NoneFits()}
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
	unnamed := slices.DeleteFunc(slices.Clone(d), func(m Member) bool { return m.Environment != "" || m.IsGone })
	if known := d.Environments(); known != nil || len(unnamed) == 0 {
		text += Offer("environment", known)
	}
	if len(unnamed) > 0 {
		text += " The gateways of " + list(unnamed.Services()) + " name none: set deploy_env in their telemetry/opentelemetry."
	}
	return text
}

// NoneFits says that known names select nothing together.
func (d Directory) NoneFits() string {
	return "No service fits all these names." + Offer("service", d.Strings())
}

// Strings returns the names of the members with their environments, in order.
func (d Directory) Strings() []string { return d.names(Member.String) }

// Offer returns a space and a sentence that lists known names.
func Offer(noun string, known []string) string {
	if len(known) == 0 {
		return " No " + noun + " is known yet."
	}
	return " The known " + words.Agree(len(known), noun+" is ", noun+"s are ") + list(known) + "."
}

// Shared says why the chosen members cannot be told from others, or returns "". It lacks a full stop, so that
// the caller can add what follows from that.
func (s Selection) Shared() string {
	if s.Others == nil {
		return ""
	}
	chosen := slices.DeleteFunc(slices.Clone(s.Members), func(m Member) bool { return s.Owns(m.Group) })
	names := Directory(chosen).Strings()
	verb := words.Agree(len(names), " shares its", " share their")
	return "The " + words.Agree(len(names), "service ", "services ") + list(names) + verb + " group with " + list(Directory(s.Others).Strings())
}

func list(names []string) string {
	var shown []string
	for _, name := range names[:min(len(names), maxOffered)] {
		shown = append(shown, words.Clip(binnacle.Line(name), 2*maxNameBytes))
	}
	if rest := len(names) - len(shown); rest > 0 {
		shown = append(shown, fmt.Sprint(rest, " more"))
	}
	return words.And(shown)
}
