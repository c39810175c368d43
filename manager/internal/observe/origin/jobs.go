package origin

import (
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"
)

// A job is a message that a visit sends to a queue, with the work of its consumer. It is a call that lasts from
// the sending to the end of that work. Most requests do not wait for their jobs; baseline.isDetached tells which do.

// addConsumer notes a span of the kind consumer below s, which may be nil.
func (s *span) addConsumer(consumer *span) {
	switch {
	case s == nil:
	case s.Kind() == ptrace.SpanKindConsumer && s.sender == consumer.sender: // one span receives a message, and the next processes it
		s.children = append(s.children, consumer)
	case s.isCall() || s.sender.Service != consumer.sender.Service:
		s.consumers = append(s.consumers, consumer)
	}
}

// workInterval returns the interval of a span. That of a consumer includes the processing that follows it.
func (s *span) workInterval() interval {
	work := s.interval()
	for _, child := range s.children {
		if child.Kind() == ptrace.SpanKindConsumer {
			work.end = max(work.end, child.interval().end)
		}
	}
	return work
}

// jobsBelow returns the jobs that a visit sends within a span.
func jobsBelow(s *span, v *visit, depth int) (jobs []*call) {
	for _, consumer := range s.consumers {
		if worker := visitOf(consumer, v, depth+1); worker != nil {
			jobs = append(jobs, &call{interval: jobInterval(s.interval(), worker.interval, v.interval), kind: kindOther, callee: worker, isJob: true})
		}
	}
	for _, child := range s.children {
		if !s.calls(child) {
			jobs = append(jobs, jobsBelow(child, v, depth)...)
		}
	}
	return jobs
}

// jobInterval places the work on a message on the clock of its sender. The worker's own clock is believed,
// unless the work begins before the message was sent, or lies after a visit whose rest it would mostly fill.
func jobInterval(sending, work, visit interval) interval {
	rest := visit.end - sending.start
	isEarly := work.start < sending.start
	fillsRest := work.duration() <= rest && work.duration() >= rest/2
	if isEarly || (work.start > visit.end && fillsRest) {
		work = interval{sending.start, sending.start + work.duration()}
	}
	return interval{min(sending.end, work.start), work.end}
}

// outlasts reports whether a call ends after its visit.
func (c *call) outlasts(v *visit) bool { return c.end > v.end+slack }

// jobAwaitedBy returns the job for whose reply a call waits, or nil. Such a call is slow because the worker is.
func (b *baseline) jobAwaitedBy(v *visit, c *call) *call {
	if !c.carriesMessages {
		return nil
	}
	for _, job := range slices.Backward(v.calls) {
		if job.isJob && !b.isDetached(v, job) && c.start >= job.start-slack && c.start < job.end {
			return job
		}
	}
	return nil
}

// directCalls counts the calls of a visit without its jobs, whose spans may come much later.
func (v *visit) directCalls() (n int) {
	for _, c := range v.calls {
		if !c.isJob {
			n++
		}
	}
	return n
}

// isWaitForLateJob reports whether a call has waited for the reply to a job that has outlasted the visit.
func (b *baseline) isWaitForLateJob(v *visit, c *call) bool {
	job := b.jobAwaitedBy(v, c)
	return job != nil && job.outlasts(v)
}
