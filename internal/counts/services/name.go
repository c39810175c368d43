package services

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// This file writes the names of services for people.

// maxNameBytes bounds a name in a sentence. A sender chooses its own.
const maxNameBytes = 60

// String returns a name such as "shop (staging)".
func (m Member) String() string {
	name := m.Service
	if m.isKnownByAlias() {
		name = m.Alias
	}
	name = words.Clip(binnacle.Line(name), maxNameBytes)
	if m.Environment == "" {
		return name
	}
	return name + " (" + words.Clip(binnacle.Line(m.Environment), maxNameBytes) + ")"
}

// isKnownByAlias holds for nodes that have named their service, but not their group.
func (m Member) isKnownByAlias() bool { return m.Alias != "" && m.Group == binnacle.DefaultGroup }

// unnamed stands for the first service while the manager does not know it.
const unnamed = "unmanaged gateways"

// NameOf returns what people call a group, such as "shop (staging)": its members, or else its own name.
func (d Directory) NameOf(g binnacle.Group) string {
	const mostNames = 3

	names := d.named(g).Strings()
	if len(names) > mostNames {
		names = append(names[:mostNames-1], strconv.Itoa(len(names)-mostNames+1)+" more")
	}
	return cmp.Or(words.And(names), string(g), unnamed)
}

// NameIn is NameOf for one service of a group that can hold several. A name that is unknown there stays as it is.
func (d Directory) NameIn(g binnacle.Group, service string) string {
	own := slices.DeleteFunc(d.named(g), func(m Member) bool { return m.Service != service })
	if len(own) == 0 {
		return Member{Service: service}.String()
	}
	return own.NameOf(own[0].Group)
}

// Describe is NameOf with a noun, such as "service shop (staging)". Only a service of nodes is called a group.
func (d Directory) Describe(g binnacle.Group) string {
	members := d.named(g)
	switch {
	case len(members) == 0 && g == "":
		return unnamed
	case len(members) == 0, members[0].HasNodes && !members[0].isKnownByAlias():
		return "group " + d.NameOf(g)
	}
	return words.Agree(len(members), "service ", "services ") + d.NameOf(g)
}

// named returns the members that give a group its name. A group in which a service has counted only during
// its rename has none of its own.
func (d Directory) named(g binnacle.Group) Directory {
	if members := d.Of(g); members != nil {
		return members
	}
	return d.Of(d.Heirs().Of(g))
}
