package usage

import (
	"math"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// The bounds of an Objective.
const (
	// MinTarget also catches a fraction that is written in place of a percentage.
	MinTarget            = 50
	MinWindow, MaxWindow = time.Hour, 90 * 24 * time.Hour
)

// Objective says how well requests should be served (ADR 26).
type Objective struct {
	// Target is the percentage of requests that should be Good.
	Target float64
	// Latency is the longest that a good request takes. With 0, any duration is good.
	Latency time.Duration
	Window  time.Duration
}

// The verdicts. They take the place of the status in the counts of an objective, and are stored.
const (
	Uncounted = iota
	Good
	Failed
	Slow
)

// Verdict says how a finished request counts.
func (o *Objective) Verdict(status int, why reason.Reason, took time.Duration) int {
	var kind reason.Kind
	if why != "" && (why != reason.BackendStatus || status/100 != 4) { // A backend's 404 that reaches the client is a response.
		kind = why.Describe().Kind
	}
	switch {
	case kind == reason.Rejected:
		return Uncounted
	case kind == reason.Failed:
		return Failed
	case o.Latency > 0 && took > o.Latency && status != http.StatusSwitchingProtocols:
		return Slow
	case kind == reason.Abandoned:
		return Uncounted
	}
	return Good
}

func (o *Objective) append(b []byte) []byte {
	return AppendNumbers(b, math.Float64bits(o.Target), uint64(o.Latency), uint64(o.Window))
}

func (d *Decoder) objective() Objective {
	o := Objective{math.Float64frombits(d.Uvarint()), time.Duration(d.Uvarint()), time.Duration(d.Uvarint())}
	if valid := o.Target >= MinTarget && o.Target < 100 && o.Latency >= 0 && o.Window >= MinWindow && o.Window <= MaxWindow; !valid {
		d.fail("an objective is out of range")
	}
	return o
}

// OfObjectives reports whether an encoded report has Report.Objectives set.
func OfObjectives(report []byte) bool { return len(report) > 0 && report[0] == kindObjectives }

// NewObjectiveCounter returns a Counter of verdicts.
func NewObjectiveCounter() *Counter {
	c := NewCounter()
	c.header.Objectives = true
	return c
}

// Declare sets the objectives that are in force. Each Take then reports them, also without
// requests, so that the manager can tell an idle node from a silent one.
func (c *Counter) Declare(objectives []*Endpoint) {
	c.taking.Lock()
	defer c.taking.Unlock()
	c.declared = objectives
}
