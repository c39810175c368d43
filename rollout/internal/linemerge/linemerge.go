// Package linemerge repeats a change of a text in another version of that text, line by line. Package
// rollout uses it for configurations that are not JSON. It writes no conflict marks, and refuses a
// change that it cannot place.
package linemerge

import (
	"fmt"
	"slices"
	"strings"
)

// A hunk replaces the lines of a text from start up to end, counted from 0.
type hunk struct {
	start, end int
	lines      []string
}

func (h hunk) equals(other hunk) bool {
	return h.start == other.start && h.end == other.end && slices.Equal(h.lines, other.lines)
}

func (h hunk) collides(other hunk) bool {
	return h.start == other.start || h.start < other.end && other.start < h.end
}

// Rebase makes the change from before to after in text. If text has the change already, it is returned
// as it is. Lines that both have changed give an error, which quotes none of them.
func Rebase(text, before, after string) (string, error) {
	base := strings.Split(before, "\n")
	theirs := hunks(base, strings.Split(text, "\n"), 0)
	all := slices.Clone(theirs)
	for _, h := range hunks(base, strings.Split(after, "\n"), 0) {
		switch {
		case slices.ContainsFunc(theirs, h.equals):
		case slices.ContainsFunc(theirs, h.collides):
			return "", fmt.Errorf("both have changed line %d", h.start+1)
		default:
			all = append(all, h)
		}
	}
	slices.SortFunc(all, func(a, b hunk) int { return a.start - b.start })

	var merged []string
	next := 0
	for _, h := range all {
		merged = append(merged, base[next:h.start]...)
		merged = append(merged, h.lines...)
		next = h.end
	}
	return strings.Join(append(merged, base[next:]...), "\n"), nil
}

// hunks returns the changes that turn a into b, in order. offset is the number of lines before a.
func hunks(a, b []string, offset int) []hunk {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
		offset++
	}
	for len(a) > 0 && len(b) > 0 && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	if len(a)+len(b) == 0 {
		return nil
	}
	i, j, found := anchor(a, b)
	if !found {
		return []hunk{{start: offset, end: offset + len(a), lines: b}}
	}
	return append(hunks(a[:i], b[:j], offset), hunks(a[i+1:], b[j+1:], offset+i+1)...)
}

// anchor returns the places of a line that stands once in a and once in b. It takes the middle one
// of those, so that the recursion stays shallow.
func anchor(a, b []string) (i, j int, found bool) {
	inA, inB := onlyPlaces(a), onlyPlaces(b)
	var shared []string
	for _, line := range a {
		place, isInB := inB[line]
		if isInB && place != repeated && inA[line] != repeated {
			shared = append(shared, line)
		}
	}
	if len(shared) == 0 {
		return 0, 0, false
	}
	middle := shared[len(shared)/2]
	return inA[middle], inB[middle], true
}

// repeated is the place of a line that stands more than once.
const repeated = -1

func onlyPlaces(lines []string) map[string]int {
	places := make(map[string]int, len(lines))
	for i, line := range lines {
		if _, isSeen := places[line]; isSeen {
			i = repeated
		}
		places[line] = i
	}
	return places
}
