package membudget

import "time"

// peakFor is the least time for which a peak is remembered. A garbage collection sees the memory of a request
// within that time.
const peakFor = 10 * time.Second

// A peak is the most that a budget has held in the present period of peakFor, and in the one before.
type peak struct {
	period       time.Time
	bytes, older int64
}

func (p *peak) note(bytes int64) {
	period := time.Now().Truncate(peakFor)
	switch period.Sub(p.period) {
	case 0:
	case peakFor:
		*p = peak{period: period, older: p.bytes}
	default:
		*p = peak{period: period}
	}
	p.bytes = max(p.bytes, bytes)
}

// Passing estimates how much of the live heap belongs to large requests, and will be free without further action.
// It is twice what they have held of late, because a collection also counts the garbage that they make meanwhile.
func (b *Budget) Passing() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	var held int64
	if len(b.large) > 0 {
		held = b.Used()
	}
	b.peak.note(held)
	return 2 * max(b.peak.bytes, b.peak.older)
}
