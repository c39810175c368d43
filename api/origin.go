package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/internal/report/words"
)

// IncidentOrigin is a place behind the gateway to which the traces of an incident lead.
type IncidentOrigin struct {
	// Service is empty for the gateway.
	Service string `json:"service,omitempty"`
	// Call is set if the place is a call of that service. It is the name of the service that is called,
	// or else a kind of call, such as "Redis" or "an HTTP service".
	Call string `json:"call,omitempty"`
	// Path lists what lies between the gateway and the place, and ends with the place.
	Path []string `json:"path,omitempty"`
	// Doubt is empty for an origin. It is "incomplete" if the traces only end here, and "disputed" if
	// too many lead elsewhere.
	Doubt string `json:"doubt,omitempty"`
	// Error is one of a fixed list of classes, such as "connection refused" or "status 503".
	Error string `json:"error,omitempty"`
	// Delay is the time that the place adds to a slow request, in seconds. InTransit says that most of it
	// passes between the spans of the service and those of its neighbors.
	Delay     float64 `json:"delay,omitempty"`
	InTransit bool    `json:"in_transit,omitempty"`
	// Waits is set if the traces show only that Service waits for Call, which is a store without spans of its own.
	// It is "response", or "connection" if the time passes while Service gets a connection.
	Waits string `json:"waits,omitempty"`
	// Calls and UsualCalls are set if a request that waits makes at least twice as many calls to that store as before.
	Calls      int `json:"calls,omitempty"`
	UsualCalls int `json:"usual_calls,omitempty"`
	// NoLongerCalls is a store that Service called in every healthy request, and calls in none of those that wait.
	NoLongerCalls string `json:"no_longer_calls,omitempty"`
	// Only is set if the harm is confined to a version or an instance.
	Only ServicePart `json:"only,omitzero"`
	// Traces counts those of the Examined traces that lead here.
	Traces   int `json:"traces"`
	Examined int `json:"examined"`

	// Advice says how to get traces that go further. It is set only in an IncidentDetail.
	Advice string `json:"advice,omitempty"`
	// TraceID is an example, and ErrorText the masked text of its error. They are set only in an
	// IncidentDetail, for readers who may see that trace, and until it expires.
	TraceID   string `json:"trace_id,omitempty"`
	ErrorText string `json:"error_text,omitempty"`
}

// The values of IncidentOrigin.Doubt.
const (
	OriginIncomplete = "incomplete"
	OriginDisputed   = "disputed"
)

// The values of IncidentOrigin.Waits.
const (
	WaitsForResponse   = "response"
	WaitsForConnection = "connection"
)

// ServicePart is a version of a service, an instance, or both.
type ServicePart struct {
	Service  string `json:"service"`
	Version  string `json:"version,omitempty"`
	Instance string `json:"instance,omitempty"`
}

// CertainOrigins returns the origins without a Doubt.
func CertainOrigins(origins []IncidentOrigin) []IncidentOrigin {
	return slices.DeleteFunc(slices.Clone(origins), func(o IncidentOrigin) bool { return o.Doubt != "" })
}

// EndsAtGateway reports whether the traces show nothing of the backends.
func (o IncidentOrigin) EndsAtGateway() bool { return o.Doubt != "" && o.Service == "" }

// OriginSentence says where the traces of an incident lead. It is empty if they end at the gateway.
func OriginSentence(origins []IncidentOrigin) string {
	var sentences []string
	for _, o := range origins {
		first, further := "Root cause", "Another root cause"
		switch {
		case o.EndsAtGateway():
			continue
		case o.Doubt == OriginDisputed:
			first, further = "The traces disagree. Some end", "Others end"
		case o.Doubt != "":
			first, further = "The traces end", "Traces also end"
		case o.Waits != "":
			first, further = "The traces show that", "Traces also show that"
		}
		if len(sentences) > 0 {
			first = further
		}
		sentences = append(sentences, first+" "+o.clause()+".")
	}
	return strings.Join(sentences, " ")
}

// Place says where the origin is, such as "in payments, at its call to Redis".
func (o IncidentOrigin) Place() string {
	text := "in " + cmp.Or(o.Service, "the gateway")
	switch {
	case o.Call != "" && o.Service == "":
		text = "at the gateway's call to " + o.Call
	case o.Call != "":
		text += ", at its call to " + o.Call
	}
	return text + o.confinement()
}

// Where returns the words with which OriginSentence names the origin: its Place, or who waits for what.
func (o IncidentOrigin) Where() string {
	if o.Waits == "" {
		return o.Place()
	}
	awaited := o.Call
	if o.Waits == WaitsForConnection {
		awaited = "a connection to " + o.Call
	}
	return cmp.Or(o.Service, "the gateway") + " waits for " + awaited + o.confinement()
}

func (o IncidentOrigin) confinement() (text string) {
	if o.Only.Service != "" {
		text += ", only"
		if o.Only.Version != "" {
			text += " with version " + o.Only.Version
		}
		if o.Only.Instance != "" {
			text += " on instance " + o.Only.Instance
		}
		if o.Call != "" {
			text += " of " + o.Only.Service
		}
	}
	return text
}

func (o IncidentOrigin) clause() string {
	text := o.Where()
	if o.InTransit {
		text += ", or in its network"
	}
	switch delay := time.Duration(o.Delay * float64(time.Second)); {
	case o.Error == "an error": // Its class is not known.
	case o.Error != "":
		text += ": " + o.Error
	case delay >= time.Second:
		text += fmt.Sprintf(": %.1f s more than usual", o.Delay)
	case delay > 0:
		text += fmt.Sprintf(": %d ms more than usual", delay.Round(10*time.Millisecond).Milliseconds())
	}
	if o.Calls > 0 {
		text += fmt.Sprintf(", with %s instead of %d", words.Plural(o.Calls, "call"), o.UsualCalls)
	}
	if o.NoLongerCalls != "" {
		text += ", and its usual call to " + o.NoLongerCalls + " is gone"
	}
	return text + o.support()
}

// support says how many traces show an origin, unless all do. It has no number, which would be taken for the size of the harm.
func (o IncidentOrigin) support() string {
	switch {
	case o.Doubt == OriginDisputed, o.Traces >= o.Examined: // The sentence of a dispute says "some" already.
		return ""
	case 2*o.Traces > o.Examined:
		return " (in most traces)"
	}
	return " (in some traces)"
}
