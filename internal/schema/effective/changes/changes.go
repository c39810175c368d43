// Package changes compares what is in effect in two configurations of a gateway. It says what clients and backends
// lose, what else differs, and which changed keys it cannot judge. Checks of files, diffs and pushes share it.
//
// What depends on traffic is left to its callers: the removal of an endpoint, and a shorter timeout. So are
// the faults with which a file cannot work, such as a validator that refuses every request.
package changes

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

// Losses lists the kinds of changes that harm clients or backends, whatever the traffic is.
var Losses = []string{
	api.ImpactProtectionLost, api.ImpactCheckLost, api.ImpactLimitLost, api.ImpactForwardingLost,
	api.ImpactOriginLost, api.ImpactCORSMethodLost, api.ImpactCORSHeaderLost, api.ImpactCORSAccessLost,
}

// ResponseLosses lists the kinds of changes by which clients lose a status or a part of a body.
var ResponseLosses = []string{ErrorHidden, BodyLost}

// These kinds of changes are no api.Impact.
const (
	// ErrorHidden means that the errors of backends reach clients with the status 200.
	ErrorHidden = "error_hidden"
	// BodyLost means that clients no longer get the responses of one backend.
	BodyLost = "body_lost"

	EndpointAdded    = "endpoint_added"
	EndpointReplaced = "endpoint_replaced"
	// Widened means that more is allowed or forwarded, as the file intends.
	Widened = "widened"
	// Changed is any other change that was judged, and is no loss.
	Changed      = "changed"
	BlockIgnored = "block_ignored"
	BlockRemoved = "block_removed"
	NotJudged    = "not_judged"
)

// Service is the subject of a change to the settings that all endpoints share.
const Service = "service"

// A Change is one difference in what a gateway does.
type Change struct {
	Kind string
	// Subject is the endpoint, [Service], or what a CORS policy no longer allows.
	Subject string
	// Topic names what has changed, such as a header. It is the same for all endpoints that share the phrase, and may be empty.
	Topic  string
	Phrase Phrase
	// Endpoints is empty for a change to the service.
	Endpoints []string
	// Takers has the new endpoints that get requests of the subject, in a change of the kind [api.ImpactPathTaken].
	Takers []string
}

// Text describes the change, beginning with a verb whose subject is the file.
func (c Change) Text() string { return c.Phrase.For(c.Endpoints) }

// A Phrase is the text of a change before and after the endpoints that it concerns. It has no secrets.
type Phrase struct{ Before, After string }

// For returns the text for some endpoints, or for the service if there are none.
func (p Phrase) For(endpoints []string) string {
	const maxNamed = 3

	where := words.And(endpoints)
	switch more := len(endpoints) - maxNamed; {
	case len(endpoints) == 0:
		where = "the service"
	case more > 0:
		where = strings.Join(endpoints[:maxNamed], ", ") + " and " + words.Plural(more, "more endpoint")
	}
	return p.Before + where + p.After
}

// phrase formats a text in which @ stands for the endpoints.
func phrase(format string, args ...any) Phrase {
	before, after, _ := strings.Cut(format, "@")
	n := strings.Count(before, "%")
	return Phrase{fmt.Sprintf(before, args[:n]...), fmt.Sprintf(after, args[n:]...)}
}

// shown returns a value of the file without the credentials that a URL can hold.
func shown(value string) string {
	const maxBytes = 100
	masked := credentials.MaskSecrets(strconv.Quote(value))
	return words.Clip(strings.Trim(masked, `"`), maxBytes)
}

// An area is a part of a gateway's behavior that is compared as a whole.
type area string

const (
	access    area = "access"
	inputs    area = "inputs"
	browsers  area = "browsers"
	limits    area = "limits"
	timeouts  area = "timeouts"
	responses area = "responses"
)

// A comparison collects the changes between two files.
type comparison struct {
	old, now *effective.File
	pairs    []Pair
	found    []Change
	// index finds a change again by its kind, subject and phrase.
	index map[changeKey]int
	// area is being compared, and explained has the areas with a change, by endpoint and for the service.
	area      area
	explained map[explanation]bool
}

type changeKey struct {
	kind, subject string
	phrase        Phrase
}

type explanation struct {
	area     area
	endpoint *effective.Endpoint
}

// add records a change to an endpoint of the new file, or to the service if that is nil.
func (c *comparison) add(e *effective.Endpoint, kind, topic string, p Phrase) {
	subject := Service
	if e != nil {
		subject = e.Name
	}
	c.addAbout(subject, e, kind, topic, p)
}

// explain notes that the changes to an endpoint in the present area need no further word.
func (c *comparison) explain(e *effective.Endpoint) {
	c.explained[explanation{c.area, e}] = true
	c.explained[explanation{c.area, nil}] = true
}

// addAbout records a change whose subject need not be the endpoint.
func (c *comparison) addAbout(subject string, e *effective.Endpoint, kind, topic string, p Phrase) {
	c.explain(e)
	key := changeKey{kind, subject, p}
	i, isKnown := c.index[key]
	if !isKnown {
		i = len(c.found)
		c.index[key] = i
		c.found = append(c.found, Change{Kind: kind, Subject: subject, Topic: topic, Phrase: p})
	}
	if e != nil && !slices.Contains(c.found[i].Endpoints, e.Name) {
		c.found[i].Endpoints = append(c.found[i].Endpoints, e.Name)
	}
}

// Between returns the changes from one file to another that the same gateway runs. If old is nil, it only
// returns the blocks that the gateway may not run.
func Between(old, now *effective.File) []Change {
	c := &comparison{old: old, now: now, index: map[changeKey]int{}, explained: map[explanation]bool{}}
	if old == nil {
		c.old = &effective.File{}
		c.idleBlocks()
		return c.found
	}
	c.pairs = Pairs(old, now)
	for _, step := range []struct {
		area    area
		compare func()
	}{
		{access, c.access},
		{inputs, c.inputs},
		{limits, c.limits},
		{browsers, c.browsers},
		{timeouts, c.longerTimeouts},
		{responses, c.responses},
		{"", c.routes},
		{"", c.idleBlocks},
		{"", c.otherKeys}, // This is last, because it lists what the others have not explained.
	} {
		c.area = step.area
		step.compare()
	}
	return c.found
}
