package login

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
)

// Failures tells of logins that failed, of one address once in a while, and of
// few addresses: somebody who guesses, from many of them too, must not push
// everything else out of the event log.
type Failures struct {
	Record func(context.Context, api.Event)

	mu     sync.Mutex           // guards what follows
	told   map[string]time.Time // by address
	begun  time.Time            // of the period that events counts in
	events int
	missed int // failures that no event tells of
}

const (
	tellFailureEvery = 5 * time.Minute
	maxFailures      = 1000
	// maxFailureEvents is how many events there are in each tellFailureEvery.
	maxFailureEvents = 10
)

// first reports whether a failure from that address is to be told, and how many were
// not since the last one that was.
func (f *Failures) first(address string, now time.Time) (tell bool, missed int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now.Sub(f.begun) >= tellFailureEvery {
		f.begun, f.events = now, 0
	}
	if at, ok := f.told[address]; ok && now.Sub(at) < tellFailureEvery || f.events == maxFailureEvents {
		f.missed++
		return false, 0
	}
	f.events++
	if f.told == nil || len(f.told) >= maxFailures {
		f.told = map[string]time.Time{}
	}
	f.told[address] = now
	missed, f.missed = f.missed, 0
	return true, missed
}

// Add tells that the caller of r showed what opens nothing.
func (f *Failures) Add(r *http.Request, what string) {
	address, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		address = r.RemoteAddr
	}
	tell, missed := f.first(address, time.Now())
	if !tell {
		return
	}
	message := "somebody at " + address + " showed " + what
	if missed > 0 {
		message += fmt.Sprintf("; %d more logins from this or other addresses failed since the previous event", missed)
	}
	f.Record(context.WithoutCancel(r.Context()), api.Event{Kind: events.LoginFailed, Actor: address, Message: message})
}
