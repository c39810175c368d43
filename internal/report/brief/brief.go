// Package brief builds and writes an api.Brief. Its functions change none of their arguments.
package brief

import (
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

var order = []api.BriefLabel{api.BriefImpact, api.BriefCause, api.BriefChange, api.BriefSince, api.BriefTime, api.BriefNote}

// Words returns a text without times or links.
func Words(text string) []api.Phrase { return []api.Phrase{{Text: text}} }

// Text writes some phrases. moment writes their times.
func Text(phrases []api.Phrase, moment func(time.Time) string) string {
	return (&api.Health{Summary: phrases}).Sentence(moment)
}

// Line returns the text of a line, or nil.
func Line(b api.Brief, label api.BriefLabel) []api.Phrase {
	for _, l := range b.Lines {
		if l.Label == label {
			return l.Text
		}
	}
	return nil
}

// With replaces a line. An empty text removes it.
func With(b api.Brief, label api.BriefLabel, text []api.Phrase) api.Brief {
	b.Lines = slices.DeleteFunc(slices.Clone(b.Lines), func(l api.BriefLine) bool { return l.Label == label })
	if text = trimmed(text); len(text) > 0 {
		b.Lines = append(b.Lines, api.BriefLine{Label: label, Text: text})
	}
	slices.SortFunc(b.Lines, func(x, y api.BriefLine) int { return slices.Index(order, x.Label) - slices.Index(order, y.Label) })
	return b
}

// trimmed returns a text without empty phrases, the spaces at its start, and its final period.
func trimmed(text []api.Phrase) []api.Phrase {
	if len(text) == 0 {
		return nil
	}
	text = slices.Clone(text)
	first, last := &text[0], &text[len(text)-1]
	first.Text = strings.TrimLeft(first.Text, " ")
	last.Text = strings.TrimSuffix(strings.TrimRight(last.Text, " "), ".")
	return slices.DeleteFunc(text, func(p api.Phrase) bool { return p.Text == "" && p.Time.IsZero() })
}

// Add ends a line with a further sentence, unless that is empty.
func Add(b api.Brief, label api.BriefLabel, sentence []api.Phrase) api.Brief {
	sentence = trimmed(sentence)
	if len(sentence) == 0 {
		return b
	}
	if before := Line(b, label); before != nil {
		sentence = slices.Concat(before, Words(". "), sentence)
	}
	return With(b, label, sentence)
}

// Note ends the note with some sentences.
func Note(b api.Brief, sentences ...string) api.Brief {
	for _, text := range sentences {
		b = Add(b, api.BriefNote, Words(text))
	}
	return b
}

// During sets the line with the times. until is zero while it lasts.
func During(b api.Brief, since, until time.Time) api.Brief {
	b = With(With(b, api.BriefSince, nil), api.BriefTime, nil)
	switch {
	case since.IsZero():
		return b
	case until.IsZero():
		return With(b, api.BriefSince, []api.Phrase{{Time: since}})
	case !until.Truncate(time.Minute).After(since): // Times are shown in minutes.
		return With(b, api.BriefTime, []api.Phrase{{Time: since}})
	}
	return With(b, api.BriefTime, []api.Phrase{{Time: since}, {Text: " to "}, {Time: until}})
}

// Mention adds some other problems to the note. Each follows a word such as "Also", and repeats nothing.
func Mention(b api.Brief, word string, others ...api.Brief) api.Brief {
	const mostNamed = 2

	for _, other := range others[:min(len(others), mostNamed)] {
		if plain(other, api.BriefCause) == plain(b, api.BriefCause) {
			other = With(other, api.BriefCause, nil)
		}
		isNoted := strings.Contains(plain(b, api.BriefNote), plain(other, api.BriefNote))
		b = Add(b, api.BriefNote, slices.Concat(Words(word+": "+other.Headline), timeAndCause(other)))
		if !isNoted {
			b = Add(b, api.BriefNote, Line(other, api.BriefNote))
		}
	}
	if more := len(others) - mostNamed; more > 0 {
		b = Note(b, "Its page lists "+words.Plural(more, "further problem"))
	}
	return b
}

// plain returns the text of a line, with its times in UTC.
func plain(b api.Brief, label api.BriefLabel) string {
	return Text(Line(b, label), func(t time.Time) string { return t.UTC().Format("15:04 UTC") })
}

// OfText returns the brief of a problem that has only a sentence. If that is too long for a headline, the part after
// its first colon becomes the note.
func OfText(text string) api.Brief {
	const longestHeadline = 90

	b := api.Brief{Headline: strings.TrimSuffix(strings.TrimSpace(text), ".")}
	if headline, rest, isFound := strings.Cut(b.Headline, ": "); isFound && len(b.Headline) > longestHeadline {
		b.Headline = headline
		b = Note(b, rest)
	}
	return b
}

// Title returns the service and the headline.
func Title(b api.Brief) string {
	if b.Service != "" {
		return b.Service + ": " + b.Headline
	}
	first, size := utf8.DecodeRuneInString(b.Headline)
	if size == 0 {
		return ""
	}
	return string(unicode.ToUpper(first)) + b.Headline[size:]
}

// Sentence returns a brief as one text. Its first phrase is the title, and the change comes last.
func Sentence(b api.Brief) []api.Phrase {
	all := slices.Concat(Words(Title(b)), timeAndCause(b), Words("."))
	for _, label := range []api.BriefLabel{api.BriefImpact, api.BriefNote, api.BriefChange} {
		if text := Line(b, label); text != nil {
			if label == api.BriefImpact { // The others are whole sentences.
				text = slices.Concat(Words("Impact: "), text)
			}
			all = slices.Concat(all, Words(" "), text, Words("."))
		}
	}
	return all
}

func timeAndCause(b api.Brief) (all []api.Phrase) {
	if since := Line(b, api.BriefSince); since != nil {
		all = slices.Concat(Words(" (since "), since, Words(")"))
	}
	if during := Line(b, api.BriefTime); during != nil {
		all = slices.Concat(Words(" ("), during, Words(")"))
	}
	if cause := Line(b, api.BriefCause); cause != nil {
		all = slices.Concat(all, Words(": "), cause)
	}
	return all
}

// Summary returns that of an incident with a brief, which has its change apart.
func Summary(in *api.Incident, b api.Brief) []api.Phrase {
	all := Sentence(With(b, api.BriefChange, nil))
	all[0].Severity, all[0].Link = in.Severity, in.Link
	if in.Marked.Lowered && in.Until.IsZero() {
		all[0].Severity = api.Warning
	}
	return all
}

// Trouble returns the subject and the text of a line in the status, whose readers add the time.
func Trouble(b api.Brief) (subject, text string) {
	var sentences []string
	for _, label := range []api.BriefLabel{api.BriefCause, api.BriefNote} {
		if text := plain(b, label); text != "" {
			sentences = append(sentences, text)
		}
	}
	if sentences == nil {
		return Title(b), ""
	}
	return Title(b) + ":", strings.Join(sentences, ". ")
}
