package forward

import (
	"errors"
	"io/fs"
	"math"
	"sync"
	"time"
)

// An activity is what the writer of a queue spends its time on.
type activity uint8

const (
	idle activity = iota
	compressing
	usingDisk
	numActivities
)

// paceHalfLife is the age at which spent time counts half. It is about as long as a sender waits.
const paceHalfLife = time.Second

// A pace knows what has held up the writer of a queue lately. It is safe for concurrent use.
type pace struct {
	mu      sync.Mutex // guards what follows
	current activity
	since   time.Time
	spent   [numActivities]float64 // seconds up to since, faded by paceHalfLife
	failure error                  // of the last write
}

// begin ends the current activity, and begins another.
func (p *pace) begin(next activity) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.advanceLocked()
	p.current = next
}

func (p *pace) advanceLocked() {
	now := time.Now()
	elapsed := now.Sub(p.since).Seconds()
	fading := math.Exp2(-elapsed / paceHalfLife.Seconds())
	for a := range p.spent {
		p.spent[a] *= fading
	}
	p.spent[p.current] += elapsed
	p.since = now
}

// noteResult notes how a write has ended, and reports whether the one before it had failed.
func (p *pace) noteResult(err error) (hadFailed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	hadFailed = p.failure != nil
	p.failure = err
	return hadFailed
}

// fault says why the last write has failed, or returns "". It names no file, because senders get it.
func (p *pace) fault() string {
	const cannotWrite = "the manager cannot write to its disk"

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failure == nil {
		return ""
	}
	if ofFile, ok := errors.AsType[*fs.PathError](p.failure); ok {
		return cannotWrite + " (" + ofFile.Err.Error() + ")"
	}
	return cannotWrite
}

// cause says why the writer is behind.
func (p *pace) cause() string {
	if fault := p.fault(); fault != "" {
		return fault
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.advanceLocked()
	if p.spent[usingDisk] > p.spent[compressing] {
		return "the manager's disk is too slow"
	}
	return "the manager has too little CPU time to compress the data as fast as it arrives"
}
