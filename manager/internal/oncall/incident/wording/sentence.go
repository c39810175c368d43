package wording

import (
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// UTCClock writes a time for readers whose zone is not known.
func UTCClock(t time.Time) string { return t.UTC().Format("15:04 UTC") }

// A Clause is a sentence in two tenses.
type Clause struct {
	Subject string `json:"subject"`
	Present string `json:"present"`
	Past    string `json:"past"`
}

// pastTense has each verb that a cause, a place or an origin can have in the present tense. They are stored in that
// tense, and a sentence changes them once its incident has ended.
var pastTense = strings.NewReplacer(
	" is slow, and ", " was slow, and ",
	" are slow, and ", " were slow, and ",
	"they take ", "they took ",
	"the gateways are still reporting", "the gateways were still reporting",
	"the gateway does not report", "the gateway did not report",
	"the body has ", "the body had ",
	"the route has vanished", "the route had vanished",
	"one consumer floods it", "one consumer flooded it",
	"the manager refuses ", "the manager refused ",
	"; binnacle senders says what to change", "",
	"the objective allows ", "the objective allowed ",
	"The errors begin ", "The errors began ",
	"Errors also begin ", "Errors also began ",
	"The delay begins ", "The delay began ",
	"Delay also begins ", "Delay also began ",
	"The traces disagree. Some end ", "The traces disagreed. Some ended ",
	"Others end ", "Others ended ",
	"The traces end ", "The traces ended ",
	"Traces also end ", "Traces also ended ",
	"The traces show that ", "The traces showed that ",
	"Traces also show that ", "Traces also showed that ",
	" waits for ", " waited for ",
)

// inTense returns a cause, or another part of a sentence, in the past tense if its incident has ended.
func inTense(text string, in *api.Incident) string {
	if in.Until.IsZero() {
		return text
	}
	return pastTense.Replace(text)
}

// A Parts holds the parts of an incident's sentence.
type Parts struct {
	Subject string `json:"subject"`
	// Present and Past are the verb while the incident lasts and after it.
	Present string `json:"present"`
	Past    string `json:"past"`
	// Where follows the time. It is empty or begins with a comma.
	Where string `json:"where,omitempty"`
	// Others says what has happened at the endpoints whose requests have not failed.
	Others Clause `json:"others,omitzero"`
	// Named says that the cause has the name of a service beside its address.
	Named bool `json:"named,omitempty"`
	// Traced is the reason that the cause has from spans, if the counts do not know it.
	Traced reason.Reason `json:"traced,omitempty"`
	// Inexact says that some of its requests count at other times than their own.
	Inexact bool `json:"inexact,omitempty"`
	// Advice follows the sentence while the incident lasts.
	Advice string `json:"advice,omitempty"`
}

// Phrases returns the Summary of an incident. returned is when its cause last came back, or zero.
func (w Parts) Phrases(in *api.Incident, returned time.Time) []api.Phrase {
	hasReturned := in.Returns > 0 && in.Until.IsZero() && returned.After(in.Since)
	list := []api.Phrase{{Text: w.Subject, Severity: in.Severity, Link: in.Link}}
	if in.Marked.Lowered && in.Until.IsZero() {
		list[0].Severity = api.Warning
	}
	if in.Returns > 0 {
		w.Past += " intermittently"
	}
	switch {
	case hasReturned:
		list = append(list, api.Phrase{Text: " " + w.Present + " since "}, api.Phrase{Time: returned})
	case in.Until.IsZero():
		list = append(list, api.Phrase{Text: " " + w.Present + " since "}, api.Phrase{Time: in.Since})
	case in.Until.Truncate(time.Minute).Equal(in.Since.Truncate(time.Minute)): // times are shown in minutes
		list = append(list, api.Phrase{Text: " " + w.Past + " at "}, api.Phrase{Time: in.Since})
	default:
		list = append(list, api.Phrase{Text: " " + w.Past + " from "}, api.Phrase{Time: in.Since}, api.Phrase{Text: " to "}, api.Phrase{Time: in.Until})
	}
	cause := api.Phrase{Text: inTense(in.Cause, in), Link: in.Examples}
	list = append(list, api.Phrase{Text: inTense(w.Where, in) + ": "}, cause, api.Phrase{Text: "."})
	if w.Others.Subject != "" {
		verb := w.Others.Past
		if in.Until.IsZero() {
			verb = w.Others.Present
		}
		list = append(list, api.Phrase{Text: " " + w.Others.Subject + " " + verb + "."})
	}
	if text := Marked(in); text != "" {
		list = append(list, api.Phrase{Text: " " + text})
	}
	if hasReturned {
		list = append(list, api.Phrase{Text: " It first happened at "}, api.Phrase{Time: in.Since}, api.Phrase{Text: "."})
	}
	if text := api.OriginSentence(in.Origins); text != "" {
		list = append(list, api.Phrase{Text: " " + inTense(text, in)})
	}
	if w.Inexact {
		list = append(list, api.Phrase{Text: " The times and figures may be inexact, because exports were lost or misdated."})
	}
	if w.Advice != "" && in.Until.IsZero() {
		list = append(list, api.Phrase{Text: " " + w.Advice + "."})
	}
	return list
}
