// Package mistakes has the rules for what the text of a gateway's file shows to be wrong, whatever the traffic is.
// The check of a deploy, that of binnacle-gateway and a push all read them. What follows from a comparison of
// two files is left to package changes, and what binnacle-gateway cannot build to its modules.
package mistakes

import (
	"fmt"
	"slices"

	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
)

// A Grade says how sure it is that a mistake does harm.
type Grade int

// The grades.
const (
	// Broken cannot work.
	Broken Grade = iota
	// Suspect is not what its author means, but clients may not notice.
	Suspect
	// Advice is wrong only for some clients or backends.
	Advice
)

// A Mistake is one finding of a rule.
type Mistake struct {
	Grade Grade
	// Endpoint is nil for a mistake of the service.
	Endpoint *effective.Endpoint
	// Pointer is the JSON pointer of the setting.
	Pointer string
	// Phrase has the file as its subject. Sentence says the same at the place of Pointer. Neither has a secret.
	Phrase   changes.Phrase
	Sentence string
	// Placeholder is the name of the one that is meant, or "".
	Placeholder string
	// IsHabit says that files repeat the mistake at many endpoints, so that only its first place is given.
	IsHabit bool
	// MayBeMeant says that a change outside the file can make it right.
	MayBeMeant bool

	// what tells mistakes with one sentence apart. It can hold values of the file, and is never shown.
	what string
}

// Identity is equal for the same mistake in another file.
func (m Mistake) Identity() string {
	if m.Endpoint == nil || m.IsHabit {
		return m.what
	}
	return m.Endpoint.Identity + " " + m.what
}

// A Subject is a file that the rules read.
type Subject struct {
	File *effective.File
	// Running is the file that it replaces, or nil. What works with that one settles some doubts.
	Running *effective.File
	// IsMarked is set for JSON with a byte order mark or in UTF-16.
	IsMarked bool
	// Compile returns the error of a condition. A krakendfile.Known says that it is no boolean.
	Compile func(expression string) error
}

// A rule has a function for the service or for each endpoint that the router gets.
type rule struct {
	holdsFor []effective.Gateway
	service  func(*finder)
	endpoint func(*finder, *effective.Endpoint)
}

var (
	all     = effective.Gateways
	krakend = []effective.Gateway{effective.Community, effective.Enterprise}
)

// rules lists them all. binnacle-gateway refuses most files that break those for KrakenD alone.
var rules = []rule{
	{holdsFor: all, service: (*finder).listener},
	{holdsFor: krakend, service: (*finder).unreadableFile},
	{holdsFor: all, service: (*finder).methods},
	{holdsFor: all, service: (*finder).routes},
	{holdsFor: all, service: (*finder).serviceDurations},
	{holdsFor: all, service: (*finder).blockDurations},
	{holdsFor: krakend, service: (*finder).periods},
	{holdsFor: all, service: (*finder).serviceLimits},
	{holdsFor: all, service: (*finder).origins},
	{holdsFor: all, service: (*finder).idleAuthenticators},
	{holdsFor: krakend, service: (*finder).telemetry},
	{holdsFor: krakend, service: (*finder).wrongTypes},
	{holdsFor: all, endpoint: (*finder).tokens},
	{holdsFor: krakend, endpoint: (*finder).unknownValidatorKeys},
	{holdsFor: all, endpoint: (*finder).claims},
	{holdsFor: all, endpoint: (*finder).lockouts},
	{holdsFor: all, endpoint: (*finder).conditions},
	{holdsFor: all, endpoint: (*finder).responses},
	{holdsFor: all, endpoint: (*finder).flatmaps},
	{holdsFor: all, endpoint: (*finder).calls},
	{holdsFor: all, endpoint: (*finder).placeholders},
	{holdsFor: all, endpoint: (*finder).limits},
	{holdsFor: all, endpoint: (*finder).browserMethod},
	{holdsFor: all, endpoint: (*finder).caching},
	{holdsFor: all, endpoint: (*finder).filters},
	{holdsFor: all, endpoint: (*finder).httpDefaults},
}

// Find returns the mistakes that hold for the gateway of a file. Those of the service come first.
func Find(s Subject) []Mistake {
	f := &finder{Subject: s, habits: map[string]bool{}, earlier: map[string]*effective.Endpoint{}}
	if s.Running != nil {
		for _, e := range s.Running.Endpoints {
			f.earlier[e.Identity] = e
		}
	}
	holding := slices.DeleteFunc(slices.Clone(rules), func(r rule) bool { return !slices.Contains(r.holdsFor, s.File.Gateway) })
	for _, r := range holding {
		if r.service != nil {
			r.service(f)
		}
	}
	for _, e := range s.File.Endpoints {
		for _, r := range holding {
			if r.endpoint != nil && e.IsRegistered() {
				r.endpoint(f, e)
			}
		}
	}
	return f.found
}

type finder struct {
	Subject
	found  []Mistake
	habits map[string]bool
	// earlier has the endpoints of the running file by their identities.
	earlier map[string]*effective.Endpoint
}

const doesNotStart = ", so the gateway does not start"

// broken adds what cannot work, at an endpoint or else at the service.
func (f *finder) broken(e *effective.Endpoint, pointer, what string, p changes.Phrase) {
	var place []string
	if e != nil {
		place = []string{"this endpoint"}
	}
	f.found = append(f.found, Mistake{Grade: Broken, Endpoint: e, Pointer: pointer, Phrase: p, Sentence: "the file " + p.For(place), what: what})
}

// say adds a mistake by its sentence, and returns it until the next is added.
func (f *finder) say(g Grade, e *effective.Endpoint, pointer, format string, args ...any) *Mistake {
	sentence := fmt.Sprintf(format, args...)
	p := changes.Phrase{Before: "has a mistake at ", After: ": " + sentence}
	if g == Advice {
		p.Before = "has a pitfall at "
	}
	f.found = append(f.found, Mistake{Grade: g, Endpoint: e, Pointer: pointer, Phrase: p, Sentence: sentence, what: sentence})
	return &f.found[len(f.found)-1]
}

// sayOnce gives advice at the first place of a habit.
func (f *finder) sayOnce(e *effective.Endpoint, sentence string) {
	if !f.habits[sentence] {
		f.habits[sentence] = true
		f.say(Advice, e, e.Pointer, "%s", sentence).IsHabit = true
	}
}

// settingsOf returns the members of a block, or nil.
func settingsOf(s effective.Settings, block string) map[string]any {
	settings, _ := s.Blocks[block].(map[string]any)
	return settings
}
