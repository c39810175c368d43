package engine

import "time"

// minPause is the shortest gap between two ticks that counts as a pause. It is also the
// time that clients get to catch up afterwards.
const minPause = quietGrace / 3

// pauseDetector notices that the process stood still, as in a virtual machine that is
// migrated or starved. A proxy on the same machine stood still too, so its busy
// connections look idle just when it is about to use them.
type pauseDetector struct{ last, resumed time.Time }

// tick reports whether a pause has just ended. Call it much more often than minPause.
func (d *pauseDetector) tick(now time.Time) (justResumed bool) {
	if !d.last.IsZero() && now.Sub(d.last) >= minPause {
		d.resumed = now
	}
	d.last = now
	return now.Sub(d.resumed) < minPause
}
