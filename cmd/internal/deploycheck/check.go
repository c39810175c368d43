// Package deploycheck judges a gateway's file against the traffic that a manager has stored, on the user's machine.
// It also finds the faults with which the file cannot work. What follows from two files is left to package changes,
// and the output to the command binnacle.
package deploycheck

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
	"github.com/binnacle-project/binnacle/internal/schema/mistakes"
)

// MaxDays is the length of the history.
const MaxDays = 30

// A Level says what a finding means for the deploy.
type Level string

// The levels, the gravest first.
const (
	Harm Level = "harm"
	// Unknown is a change that the stored traffic cannot clear.
	Unknown  Level = "unknown"
	Accepted Level = "accepted"
	Note     Level = "note"
)

var levels = []Level{Harm, Unknown, Accepted, Note}

// kindUnused is the kind of an endpoint without requests.
const kindUnused = "endpoint_unused"

// kindAssumed is the kind of a route that works only if the guessed edition is right.
const kindAssumed = "edition_assumed"

// A Finding is one thing that the file changes or shows.
type Finding struct {
	Level   Level  `json:"level"`
	Kind    string `json:"kind"`
	Subject string `json:"subject"`
	// Text begins with a verb, whose subject is the file.
	Text string `json:"text"`
	// Requests counts those that the finding is about, and LastRequest is the latest use of its endpoint.
	Requests    uint64    `json:"requests,omitempty"`
	LastRequest time.Time `json:"last_request,omitzero"`
	// Accept is the value of --accept that lets the finding pass.
	Accept string `json:"accept,omitempty"`
	// Endpoints has those that a change to the file concerns.
	Endpoints []string `json:"endpoints,omitempty"`

	// phrase is the same for the findings that are shown as one, and topic accepts them together. Both can be empty.
	phrase changes.Phrase
	topic  string
	// isSlip says that nobody means the finding, although it is a note.
	isSlip bool
	// mayBeMeant is that of mistakes.Mistake.
	mayBeMeant bool
}

// A Report is the result of a check.
type Report struct {
	Result api.VerdictResult `json:"result"`
	Reason string            `json:"reason"`
	// Evidence says what the file was compared with, and what was not checked.
	Evidence string    `json:"evidence"`
	Findings []Finding `json:"findings"`
	// Unmatched lists the acceptances that no finding has needed.
	Unmatched []string `json:"unmatched,omitempty"`
}

// Input is what a check needs.
type Input struct {
	// Old is the file that runs, or nil.
	New, Old *File
	History  api.UseHistory
	// MinDays is the number of days with requests from which an endpoint without any counts as unused.
	MinDays int
	Accept  []Acceptance
	// Gateway runs the files. If it is empty, the running file tells the edition of KrakenD.
	Gateway effective.Gateway
	Source  Source
	// Variables has the names of the environment's variables.
	Variables []string
	// Unset has those of the variables that a template has asked for, and that have no value.
	Unset []string
}

// A check is an Input with what is in effect of its files.
type check struct {
	Input
	// old is nil without the running file.
	old, now *effective.File
	uses     uses
	// isGuessed is set if the files and the traffic have told the gateway.
	isGuessed bool
	// doubts has a sentence for each thing that can have blinded the check.
	doubts []string
}

func newCheck(in Input) *check {
	c := &check{Input: in, uses: newUses(in.History)}
	if c.Gateway == "" {
		c.Gateway = c.edition()
		c.isGuessed = true
	}
	c.now = effective.Read(in.New.File, c.Gateway)
	if in.Old != nil {
		c.old = effective.Read(in.Old.File, c.Gateway)
	}
	return c
}

// edition tells that of KrakenD from what runs. A new block or wildcard of Enterprise can be the very mistake.
func (c *check) edition() effective.Gateway {
	running := cmp.Or(c.Old, c.New).File
	provesEnterprise := func(e *effective.Endpoint) bool {
		hasRun := c.Old != nil || c.uses.of(e.Name).Requests > 0
		return hasRun && e.IsRegistered() && mistakes.EnterpriseRouting(e) != ""
	}
	if effective.HasEnterpriseBlocks(running) || slices.ContainsFunc(effective.Read(running, effective.Enterprise).Endpoints, provesEnterprise) {
		return effective.Enterprise
	}
	return effective.Community
}

// assumptions notes the routes that pass only because the edition was taken for Enterprise. The running file can
// be one with which no gateway has ever started.
func (c *check) assumptions() (found []Finding) {
	if !c.isGuessed || c.Gateway != effective.Enterprise {
		return nil
	}
	for _, e := range c.now.Endpoints {
		feature := mistakes.EnterpriseRouting(e)
		if feature == "" || !e.IsRegistered() {
			continue
		}
		p := changes.Phrase{
			Before: "has " + feature + " at ",
			After: ", with which the Community Edition does not start; the check assumes Enterprise from what runs now, " +
				"so give --gateway krakend if that is wrong, or --gateway enterprise to drop this note",
		}
		found = append(found, about(e.Name, Note, kindAssumed, p))
	}
	return found
}

func (in *Input) hasEnoughHistory() bool {
	return in.History.Days >= in.MinDays && in.History.Unnamed == 0
}

// unproven returns the level of a change that no stored request speaks against.
func (in *Input) unproven() Level {
	if in.hasEnoughHistory() {
		return Note
	}
	return Unknown
}

// Check judges a file.
func Check(in Input) Report {
	c := newCheck(in)
	r := Report{Findings: []Finding{}}
	r.Findings = append(r.Findings, withoutEchoes(slices.Concat(c.faults(), c.assumptions(), c.removals(), c.timeouts(), c.changes(), c.unused()))...)
	r.Evidence = c.evidence()
	r.Unmatched = accept(r.Findings, in.Accept)
	slices.SortStableFunc(r.Findings, func(a, b Finding) int {
		return cmp.Compare(slices.Index(levels, a.Level), slices.Index(levels, b.Level))
	})

	harms, unknowns := r.count(Harm), r.count(Unknown)
	unjudged := c.describeUnjudged(&r)
	r.Result = api.VerdictPass
	r.Reason = "no harm was found"
	if unjudged != "" {
		r.Reason = "what could be judged is harmless"
	}
	switch {
	case harms > 0:
		r.Result = api.VerdictFail
		r.Reason = words.Plural(harms, "finding") + " can harm clients"
	case unknowns > 0:
		r.Result = api.VerdictInconclusive
		r.Reason = "the stored traffic cannot clear " + words.Plural(unknowns, "change")
	case in.Old == nil && !in.hasEnoughHistory():
		r.Result = api.VerdictInconclusive
		r.Reason += ", but there is too little history to know all endpoints that are in use"
	case r.count(Accepted) > 0:
		r.Reason += " besides what was accepted"
	}
	r.Reason += unjudged
	return r
}

// isUnjudged reports whether the check cannot tell what a finding does to clients. No traffic shows which of them
// have the credentials for a stricter check, or how many requests they send at once.
func isUnjudged(level Level, kind string) bool {
	return level == Note && slices.Contains([]string{changes.NotJudged, changes.BlockRemoved, api.ImpactEndpointRestricted}, kind)
}

// describeUnjudged returns the end of the reason, or "" if all was judged.
func (c *check) describeUnjudged(r *Report) string {
	n := r.countLines(func(l Line) bool { return isUnjudged(l.Level, l.Kind) })
	if n == 0 {
		return ""
	}
	reached, reachesAll := map[string]bool{}, false
	for _, f := range r.Findings {
		if !isUnjudged(f.Level, f.Kind) {
			continue
		}
		reachesAll = reachesAll || len(f.Endpoints) == 0
		for _, name := range f.Endpoints {
			reached[name] = true
		}
	}
	var endpoints int
	var requests uint64
	for _, e := range c.now.Endpoints {
		if reachesAll || reached[e.Name] {
			endpoints++
			requests += c.uses.of(e.Name).Requests
		}
	}
	return fmt.Sprintf("; %s not judged, and %s %s with %s in the stored traffic",
		words.Plural(n, "change")+words.Agree(n, " was", " were"), words.Agree(n, "reaches", "reach"), words.Plural(endpoints, "endpoint"), plural(requests, "request"))
}

func (r *Report) count(level Level) int {
	return r.countLines(func(l Line) bool { return l.Level == level })
}

func (r *Report) countLines(matches func(Line) bool) (n int) {
	for _, l := range r.Lines() {
		if matches(l) {
			n++
		}
	}
	return n
}

func plural(n uint64, noun string) string { return words.Plural(int(n), noun) }
