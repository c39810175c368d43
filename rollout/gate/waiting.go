package gate

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// A request is counted when it ends. So an endpoint that hangs looks unused until its timeout, and no comparison shows it.

const (
	// SteadyRequests is how many requests an endpoint needs before a change for its silence to count.
	SteadyRequests = 20
	// missedRequests is how many an endpoint must lack, by its share of the traffic, before chance explains that no more.
	missedRequests = 10
	// Waiting requests hold a step once they make up holdAfter seconds of their endpoint's traffic, and fail it at failAfter.
	holdAfter, failAfter = 3.0, 10.0
	// That takes at least so many of them.
	holdWaiting, failWaiting = 3, 5
	// slowestFactor leaves room for the slowest requests of the previous revision, such as long polls.
	slowestFactor = 2
)

// Requests are those of one cohort at one endpoint, during a step.
type Requests struct{ Waiting, Answered float64 }

func (r Requests) waitingShare() float64 { return r.Waiting / max(r.Waiting+r.Answered, 1) }

// A Queue is an endpoint that had steady requests, and may have stopped answering.
type Queue struct {
	Endpoint        string
	Canary, Control Requests
	// HasControl is false if the time before the step is the control.
	HasControl bool
	// IsAffected says that the revision can change how the endpoint responds.
	IsAffected bool
	// IsUnreported says that the canary cannot report waiting requests. Missed then estimates those that it lacks.
	IsUnreported bool
	Missed       float64
	// Seconds is the length of the step so far, and Slowest the 99th percentile of the latency before it.
	Seconds, Slowest float64
}

// IsSilent reports whether the answers are missing at an endpoint that cannot report waiting requests.
func (q Queue) IsSilent() bool {
	isQuiet := q.HasControl && q.Control.Answered == 0
	return q.IsUnreported && q.Canary.Answered == 0 && q.Missed >= missedRequests && !isQuiet
}

// MayHang reports whether the queue can count, whatever the former latency was.
func (q Queue) MayHang() bool { return q.IsSilent() || q.Canary.Waiting >= holdWaiting }

// result returns "" if the queue says nothing against the revision.
func (q Queue) result() api.VerdictResult {
	// The control answers if its requests wait far less often.
	const controlShare = 0.25

	// By Little's law, this is how long requests take if the queue is steady. It grows for as long as they hang.
	piled := q.Canary.waitingShare() * q.Seconds
	usual := slowestFactor * q.Slowest
	controlAnswers := q.Control.Answered > 0 && q.Control.waitingShare() <= controlShare*q.Canary.waitingShare()
	isBlamed := controlAnswers || (!q.HasControl && q.IsAffected)
	switch {
	case q.IsSilent() && q.Seconds >= usual:
		return api.VerdictInconclusive
	case q.Canary.Waiting < holdWaiting || piled < max(usual, holdAfter):
		return ""
	case isBlamed && q.Canary.Waiting >= failWaiting && piled >= failAfter:
		return api.VerdictFail
	}
	return api.VerdictInconclusive
}

func (q Queue) describe() string {
	if q.IsUnreported {
		return fmt.Sprintf("%s has had no answers, although about %.0f were due; the gateway cannot report requests that wait for their timeout", q.Endpoint, q.Missed)
	}
	text := fmt.Sprintf("%s to %s wait for a response, and %.0f have been answered", words.Plural(int(q.Canary.Waiting), "request"), q.Endpoint, q.Canary.Answered)
	if q.HasControl {
		text += fmt.Sprintf("; on the control, %.0f wait and %.0f have been answered", q.Control.Waiting, q.Control.Answered)
	}
	return text
}

// hanging returns a sentence about the worst of some queues, and its result. It removes all that hang from untested.
func hanging(queues []Queue, untested *[]string) (reason string, result api.VerdictResult) {
	queues = slices.DeleteFunc(slices.Clone(queues), func(q Queue) bool { return q.result() == "" })
	if len(queues) == 0 {
		return "", ""
	}
	*untested = slices.DeleteFunc(*untested, func(name string) bool {
		return slices.ContainsFunc(queues, func(q Queue) bool { return q.Endpoint == name })
	})
	worst := slices.MaxFunc(queues, func(a, b Queue) int {
		fails := func(q Queue) float64 { return indicator(q.result() == api.VerdictFail) }
		return cmp.Or(cmp.Compare(fails(a), fails(b)), cmp.Compare(a.Canary.Waiting+a.Missed, b.Canary.Waiting+b.Missed), cmp.Compare(b.Endpoint, a.Endpoint))
	})
	reason = worst.describe()
	if len(queues) > 1 {
		reason += " (and " + words.Plural(len(queues)-1, "more endpoint") + ")"
	}
	if worst.result() == api.VerdictFail {
		reason += "; if this is intended, roll out with --expect " + api.ExpectSlow
	}
	return reason, worst.result()
}

// JudgeQueues adds the endpoints that have stopped answering to a verdict. Each holds the step. One fails it if its
// requests pile up on the canary alone.
func JudgeQueues(v *api.Verdict, queues []Queue) {
	switch reason, result := hanging(queues, &v.Untested); {
	case result == "":
	case v.Result == api.VerdictFail: // It has seen only the quickest requests, so its reason alone would mislead.
		v.Reason = reason + "; among the answered: " + v.Reason
	default:
		v.Result, v.Reason = result, reason
	}
}

// JudgeQueues does the same for a rollout without a gate.
func (c *Collapse) JudgeQueues(queues []Queue) {
	switch reason, result := hanging(queues, &c.Untested); result {
	case api.VerdictFail:
		c.Reason = cmp.Or(c.Reason, reason)
	case api.VerdictInconclusive:
		c.Suspected, c.Doubt = true, reason
	}
}
