package membership

import (
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/internal/auth/loginlimit"
)

const (
	// An address may fail to enroll failuresPerPeer times in a row, and then once per
	// failureEvery. Secrets have 256 bits and cannot be guessed, so this only limits
	// noise.
	failuresPerPeer = 10
	failureEvery    = 6 * time.Second
	// maxLimitedPeers bounds the memory of the limiter.
	maxLimitedPeers = 4096
)

// peerLimiter limits failed enrollments by remote network.
type peerLimiter struct{ *loginlimit.Failures }

func newPeerLimiter() peerLimiter {
	return peerLimiter{loginlimit.NewFailures(failuresPerPeer, failureEvery, maxLimitedPeers)}
}

// allow answers an *api.Problem with status 429 for a peer that failed too
// often.
func (l peerLimiter) allow(peer netip.Addr, now time.Time) error {
	if !l.Allow(peer, now) {
		return problem(http.StatusTooManyRequests, "Too many failed enrollments",
			"%d enrollments from %s failed in a row: check the join token there and try again in %v", failuresPerPeer, peer, failureEvery)
	}
	return nil
}

func (l peerLimiter) failed(peer netip.Addr, now time.Time) { l.Record(peer, now) }

// refusal is one kind of refusal to one peer.
type refusal struct {
	peer  netip.Prefix
	title string
}

// refusalLog remembers which refusals were reported recently.
type refusalLog struct {
	mu        sync.Mutex // guards announced
	announced map[refusal]time.Time
}

// refusalEventInterval is the minimum time between reports of the same refusal.
const refusalEventInterval = time.Hour

// first reports whether x needs an event, and remembers it.
func (l *refusalLog) first(x refusal, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if at, ok := l.announced[x]; ok && now.Sub(at) < refusalEventInterval {
		return false
	}
	if len(l.announced) >= maxLimitedPeers {
		clear(l.announced)
	}
	l.announced[x] = now
	return true
}
