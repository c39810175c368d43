// Package nodelog keeps the recent warnings and errors of a node. Each process collects its
// lines in a Capture. The agent takes them from there, masks them, and folds them into a
// Buffer. The manager keeps a copy of that Buffer. Writing the log itself is left to others.
package nodelog

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// Sources of lines.
const (
	Agent   = "agent"
	Worker  = "worker"
	Program = "program"
)

const (
	// MaxBytes is the size of a node's Buffer: some 150 lines of usual length.
	MaxBytes = 32 << 10
	// maxMessage is the length at which a Buffer cuts a message.
	maxMessage = 1 << 10
	// lineOverhead is the memory of a line without its message.
	lineOverhead = 112
	// foldWithin is the longest pause after which a line still counts as a repetition.
	foldWithin = 5 * time.Minute
	// maxSimilar is how many similar lines a full Buffer keeps at the expense of older ones.
	maxSimilar = 10
)

// Buffer holds the lines of one node. The zero value is empty. It is not safe for
// concurrent use.
type Buffer struct{ lines []api.LogLine }

// Fold adds newly logged lines. A repetition only raises the count of its first occurrence.
func (b *Buffer) Fold(lines []api.LogLine) {
	if len(lines) == 0 {
		return
	}
	type key struct{ source, level, message string }
	keyOf := func(l api.LogLine) key { return key{l.Source, l.Level, incidental.ReplaceAllString(l.Message, "")} }
	newest := make(map[key]int, len(b.lines))
	for i, l := range b.lines {
		newest[keyOf(l)] = i
	}
	for _, l := range lines {
		l = clean(l)
		k := keyOf(l)
		if i, ok := newest[k]; ok && l.First.Sub(b.lines[i].Last) <= foldWithin {
			b.lines[i].Count += l.Count
			b.lines[i].Last = timerange.Later(b.lines[i].Last, l.Last)
			continue
		}
		newest[k] = len(b.lines)
		b.lines = append(b.lines, l)
	}
	b.Trim(MaxBytes)
}

// incidental matches what differs between repetitions: times, the local port of a
// connection, and numbers and UUIDs in a path.
var incidental = regexp.MustCompile(`\d{4}[-/]\d\d[-/]\d\d|\d\d:\d\d:\d\d(?:[.,]\d+)?|:\d+->|(?:/(?:\d+|[0-9a-f-]{36}))+(?:[/?"\s]|$)`)

// Merge adds lines from another copy of the Buffer, and trims it to maxBytes. Of two versions
// of a line it keeps the one with the higher count. The lines need not be trusted.
func (b *Buffer) Merge(lines []api.LogLine, maxBytes int) {
	if len(lines) == 0 {
		return
	}
	index := make(map[api.LogLine]int, len(b.lines))
	for i, l := range b.lines {
		index[identity(l)] = i
	}
	for _, l := range lines {
		if l = clean(l); !plausible(l.First) || !plausible(l.Last) {
			continue
		}
		if i, ok := index[identity(l)]; !ok {
			index[identity(l)] = len(b.lines)
			b.lines = append(b.lines, l)
		} else if l.Count > b.lines[i].Count {
			b.lines[i] = l
		}
	}
	b.Trim(maxBytes)
}

// identity returns l without the fields that a repetition changes.
func identity(l api.LogLine) api.LogLine {
	l.Last, l.Count = time.Time{}, 0
	return l
}

// plausible excludes the times that JSON cannot encode.
func plausible(t time.Time) bool { return t.Year() >= 1970 && t.Year() <= 9999 }

// Trim drops the oldest lines until the rest fit into maxBytes. It begins with floods of
// similar lines, so that one failing endpoint does not push out everything else.
func (b *Buffer) Trim(maxBytes int) {
	slices.SortStableFunc(b.lines, func(x, y api.LogLine) int { return x.Last.Compare(y.Last) })
	excess := -maxBytes
	for _, l := range b.lines {
		excess += size(l)
	}
	if excess <= 0 {
		return
	}
	similar := map[string]int{}
	for _, l := range b.lines {
		similar[shape(l)]++
	}
	for _, keep := range []int{maxSimilar, 0} {
		b.lines = slices.DeleteFunc(b.lines, func(l api.LogLine) bool {
			if excess <= 0 || similar[shape(l)] <= keep {
				return false
			}
			similar[shape(l)]--
			excess -= size(l)
			return true
		})
	}
	b.lines = slices.Clone(b.lines) // frees the capacity
}

func size(l api.LogLine) int { return lineOverhead + len(l.Message) }

// shape is the same for similar lines: it holds the first letters of the message.
func shape(l api.LogLine) string {
	letters := make([]rune, 0, 24)
	for _, r := range l.Message {
		if len(letters) == cap(letters) {
			break
		}
		if unicode.IsLetter(r) {
			letters = append(letters, r)
		}
	}
	return l.Level + string(letters)
}

// Lines returns a copy of the lines, oldest first.
func (b *Buffer) Lines() []api.LogLine { return append([]api.LogLine{}, b.lines...) }

// clean bounds all fields of l and makes its text printable. It is idempotent.
func clean(l api.LogLine) api.LogLine {
	l.First, l.Last, l.Count = l.First.UTC(), l.Last.UTC(), cmp.Or(l.Count, 1)
	if l.Level != api.LogError {
		l.Level = api.LogWarning
	}
	if l.Source != Worker && l.Source != Program {
		l.Source = Agent
	}
	if l.Message = binnacle.Line(l.Message); len(l.Message) > maxMessage {
		l.Message = strings.ToValidUTF8(l.Message[:maxMessage-len(ellipsis)], "") + ellipsis
	}
	return l
}

const ellipsis = "…"
