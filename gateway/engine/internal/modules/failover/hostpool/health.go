package hostpool

import (
	"sync/atomic"
	"time"
)

const (
	// firstEjection doubles with each failed trial.
	firstEjection = 2 * time.Second
	// The trial of an unreachable host fails no request, so it can be more frequent.
	maxUnreachableEjection = 10 * time.Second
	maxErrorEjection       = 30 * time.Second
	// forgetAfter ends an ejection whose trial has had no request for that long.
	forgetAfter = 5 * time.Minute
)

// Health is what calls have shown about one host. All backends that name the host share it.
// The zero value is a healthy host, and is safe for concurrent use.
type Health struct {
	ejection atomic.Pointer[ejection] // nil while the host is healthy
}

// ejection is immutable. After until, one call is let through as a trial.
type ejection struct {
	unreachable bool // no connection was made
	length      time.Duration
	until       time.Time
}

// current returns the ejection of the host, or nil.
func (h *Health) current() *ejection {
	e := h.ejection.Load()
	if e != nil && time.Since(e.until) > forgetAfter {
		h.ejection.CompareAndSwap(e, nil)
		return nil
	}
	return e
}

// visit is one call to a host. Its outcome counts only against the state in which it began,
// so that the calls in flight at an ejection neither prolong nor end it.
type visit struct {
	health *Health
	during *ejection
	trial  bool
}

// visit begins a call. If that is the trial, the host stays out of use meanwhile.
func (h *Health) visit() visit {
	e := h.current()
	if e == nil || time.Now().Before(e.until) {
		return visit{h, e, false}
	}
	next := *e
	next.until = time.Now().Add(e.length)
	return visit{h, &next, h.ejection.CompareAndSwap(e, &next)}
}

// succeed reports whether the call has ended an ejection.
func (v visit) succeed() bool {
	if v.during == nil {
		return false
	}
	// A slow trial may have been followed by another one.
	return v.health.ejection.Swap(nil) != nil
}

// eject takes the host out of use, or keeps it out for longer after a trial. It reports
// whether the host was healthy before. earlier is how often the caller has ejected it since its
// own last success.
func (v visit) eject(unreachable bool, earlier int64) bool {
	length, longest := firstEjection<<min(earlier, 8), maxErrorEjection
	if unreachable {
		length, longest = firstEjection, maxUnreachableEjection
	}
	if v.trial {
		length = 2 * v.during.length
	} else if v.during != nil {
		return false
	}
	e := &ejection{unreachable: unreachable, length: min(length, longest)}
	e.until = time.Now().Add(e.length)
	return v.health.ejection.CompareAndSwap(v.during, e) && v.during == nil
}
