package wording

import (
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// UTCClock writes a time for readers whose zone is not known.
func UTCClock(t time.Time) string { return t.UTC().Format("15:04 UTC") }

// A Parts holds the parts of an incident's sentence.
type Parts struct {
	Subject string `json:"subject"`
	// Present and Past are the verb while the incident lasts and after it.
	Present string `json:"present"`
	Past    string `json:"past"`
	// Where follows the time. It is empty or begins with a comma.
	Where string `json:"where,omitempty"`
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
	list = append(list, api.Phrase{Text: w.Where + ": "}, api.Phrase{Text: in.Cause, Link: in.Examples}, api.Phrase{Text: "."})
	if hasReturned {
		list = append(list, api.Phrase{Text: " It first happened at "}, api.Phrase{Time: in.Since}, api.Phrase{Text: "."})
	}
	if text := api.OriginSentence(in.Origins); text != "" {
		list = append(list, api.Phrase{Text: " " + text})
	}
	if w.Inexact {
		list = append(list, api.Phrase{Text: " The times and figures may be inexact, because exports were lost or misdated."})
	}
	if w.Advice != "" && in.Until.IsZero() {
		list = append(list, api.Phrase{Text: " " + w.Advice + "."})
	}
	return list
}
