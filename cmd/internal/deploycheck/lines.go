package deploycheck

import (
	"slices"

	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
)

// A Line tells people of one change, once for all endpoints that it concerns.
type Line struct {
	Level Level
	Kind  string
	// Text begins with a verb, whose subject is the file.
	Text string
	// Accept has the values of --accept that let the change pass, here or in `deploys wait`.
	Accept []string
}

// Lines returns the findings, with those of the same change joined.
func (r *Report) Lines() (lines []Line) {
	type key struct {
		level  Level
		kind   string
		phrase changes.Phrase
	}
	var groups [][]Finding
	index := map[key]int{}
	for _, f := range r.Findings {
		k := key{f.Level, f.Kind, f.phrase}
		i, isKnown := index[k]
		if !isKnown || len(f.Endpoints) == 0 {
			i = len(groups)
			groups = append(groups, nil)
		}
		if len(f.Endpoints) > 0 {
			index[k] = i
		}
		groups[i] = append(groups[i], f)
	}
	for _, group := range groups {
		lines = append(lines, join(group))
	}
	return lines
}

func join(group []Finding) Line {
	// maxFlags is as many flags as one would copy for one change.
	const maxFlags = 5

	first := group[0]
	l := Line{Level: first.Level, Kind: first.Kind, Text: first.Text}
	var endpoints []string
	for _, f := range group {
		endpoints = append(endpoints, f.Endpoints...)
		if f.Accept != "" && !slices.Contains(l.Accept, f.Accept) {
			l.Accept = append(l.Accept, f.Accept)
		}
	}
	if len(group) > 1 {
		l.Text = first.phrase.For(endpoints)
	}
	// `deploys wait` knows removals and stricter checks only by their endpoints, so these have no topic.
	if len(l.Accept) > maxFlags && first.topic != "" {
		l.Accept = []string{first.Kind + ":" + first.topic}
	}
	return l
}
