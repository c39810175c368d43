package engine

import (
	"context"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
)

// Credentials is the list of revoked tokens and API keys that engines check requests against,
// whatever configuration they serve. It is safe for concurrent use.
type Credentials struct {
	list    credentials.List
	arrived chan struct{} // signals that local has grown
	engines sync.Map      // its keys are the open engines that use the list

	mu    sync.Mutex
	local map[string]api.Credential // by value; not taken yet
}

// NewCredentials returns an empty list.
func NewCredentials() *Credentials {
	return &Credentials{arrived: make(chan struct{}, 1), local: map[string]api.Credential{}}
}

// Update merges entries into the list. They apply from the next request on, and at once to
// open WebSockets.
func (c *Credentials) Update(entries []api.Credential) {
	if len(c.list.Update(entries)) > 0 {
		c.closeRevoked()
	}
}

// closeRevoked closes the WebSockets whose credentials are revoked.
func (c *Credentials) closeRevoked() {
	for e := range c.engines.Range {
		e.(*Engine).closeRevoked()
	}
}

// TakeLocal waits for revocations that have arrived at the RPC port, and returns each once.
func (c *Credentials) TakeLocal(ctx context.Context) (taken []api.Credential, _ error) {
	for {
		c.mu.Lock()
		for value, e := range c.local {
			if len(taken) == credentials.PageSize {
				break
			}
			taken = append(taken, e)
			delete(c.local, value)
		}
		c.mu.Unlock()
		if len(taken) > 0 {
			return taken, nil
		}
		select {
		case <-c.arrived:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// addLocal revokes an element of the RPC port, and reports whether the list had room for it.
func (c *Credentials) addLocal(element []byte, life time.Duration) bool {
	e := credentials.Local(element, time.Now(), life)
	if len(c.list.Update([]api.Credential{e})) == 0 {
		return false
	}
	c.mu.Lock()
	if len(c.local) < credentials.Limit { // nobody takes them in a standalone gateway
		c.local[e.Value] = e
	}
	c.mu.Unlock()
	select {
	case c.arrived <- struct{}{}:
	default:
	}
	return true
}

// forModules returns c as an Env has it.
func (c *Credentials) forModules() module.Credentials {
	return module.Credentials{List: &c.list, AddLocal: c.addLocal, CloseRevoked: c.closeRevoked}
}
