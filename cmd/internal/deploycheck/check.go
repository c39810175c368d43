// Package deploycheck judges a gateway's file against the traffic that a manager has stored, on the user's machine.
// What follows from two files is left to package configdiff, and the output to the command binnacle.
package deploycheck

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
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

// The kinds of findings that are no api.Impact.
const (
	kindUnused       = "endpoint_unused"
	kindBlockRemoved = "block_removed"
)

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
	uses := newUses(in.History)
	r := Report{Evidence: in.evidence(), Findings: []Finding{}}
	r.Findings = append(r.Findings, slices.Concat(in.removals(uses), in.timeouts(uses), in.changes(uses), in.unused(uses))...)
	r.Unmatched = accept(r.Findings, in.Accept)
	slices.SortStableFunc(r.Findings, func(a, b Finding) int {
		return cmp.Compare(slices.Index(levels, a.Level), slices.Index(levels, b.Level))
	})

	harms, unknowns := r.count(Harm), r.count(Unknown)
	switch {
	case harms > 0:
		r.Result = api.VerdictFail
		r.Reason = words.Plural(harms, "finding") + " can harm clients"
	case unknowns > 0:
		r.Result = api.VerdictInconclusive
		r.Reason = "the stored traffic cannot clear " + words.Plural(unknowns, "change")
	case in.Old == nil && !in.hasEnoughHistory():
		r.Result = api.VerdictInconclusive
		r.Reason = "no harm was found, but there is too little history to know all endpoints that are in use"
	case r.count(Accepted) > 0:
		r.Result = api.VerdictPass
		r.Reason = "no harm was found besides what was accepted"
	default:
		r.Result = api.VerdictPass
		r.Reason = "no harm was found"
	}
	return r
}

func (r *Report) count(l Level) (n int) {
	for _, f := range r.Findings {
		if f.Level == l {
			n++
		}
	}
	return n
}

func (in *Input) evidence() string {
	h := in.History
	var requests uint64
	for _, e := range h.Endpoints {
		requests += e.Requests
	}
	text := "The manager has no requests of the last 30 days."
	if h.Days > 0 {
		text = fmt.Sprintf("The manager has %s to %s, on %d of the last %d days.",
			plural(requests, "request"), words.Plural(len(h.Endpoints), "endpoint"), min(h.Days, MaxDays), MaxDays)
	}
	if h.Days < in.MinDays {
		text += fmt.Sprintf(" With fewer than %s, an endpoint without requests may still be in use.", words.Plural(in.MinDays, "day"))
	}
	if h.Unnamed > 0 {
		text += fmt.Sprintf(" It has lost the endpoints of %s, because there were too many.", plural(h.Unnamed, "more request"))
	}
	if in.Old == nil {
		text += " Without the old file, lost authentication, limits, headers and CORS settings were not looked for."
	}
	return text
}

func plural(n uint64, noun string) string { return words.Plural(int(n), noun) }
