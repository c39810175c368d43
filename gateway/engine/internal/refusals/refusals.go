// Package refusals limits how often an address is dialed while it refuses every connection.
// A refused dial takes half as much CPU as a whole request, so a dead backend would
// otherwise add that much to the load of a busy gateway.
package refusals

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"
)

const (
	// minRefusals in a row show that all of an address is down, and not just some of the
	// servers behind it.
	minRefusals = 64
	// pause is how long a refusal stands for further dials. A backend that is back is
	// noticed that much later at most.
	pause = 10 * time.Millisecond
	// maxAddresses bounds memory. Redirects can name any number of hosts.
	maxAddresses = 4096
)

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// streak is the refusals of an address since its last other outcome.
type streak struct {
	count int
	last  time.Time
	err   error
}

// Wrap returns a dial function that repeats a recent refusal instead of dialing.
func Wrap(dial dialFunc) dialFunc {
	var mu sync.Mutex // guards streaks
	streaks := map[string]streak{}
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		mu.Lock()
		s := streaks[addr]
		mu.Unlock()
		if s.count >= minRefusals && time.Since(s.last) < pause {
			return nil, s.err
		}
		conn, err := dial(ctx, network, addr)
		mu.Lock()
		defer mu.Unlock()
		if !errors.Is(err, syscall.ECONNREFUSED) {
			delete(streaks, addr)
			return conn, err
		}
		if len(streaks) >= maxAddresses {
			clear(streaks)
		}
		streaks[addr] = streak{streaks[addr].count + 1, time.Now(), err}
		return nil, err
	}
}
