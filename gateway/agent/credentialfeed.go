package agent

import (
	"context"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
)

// feed passes the credential list to one worker. Each worker has its own, so that one that
// hangs delays no other.
type feed struct {
	client *control.Client
	wake   chan struct{}

	queue     []api.Credential
	confirmed api.CredentialPosition
}

// add queues entries. The queue of a worker that hangs stays about as long as the list.
func (f *feed) add(entries []api.Credential, list *credentials.List) {
	if f.queue = append(f.queue, entries...); len(f.queue) > 2*list.Len() {
		f.queue = list.Entries()
	}
	signal(f.wake)
}

// attach feeds a worker until its connection ends, and collects the revocations that arrive at
// its RPC port. The returned channel is closed once the worker has the whole list, or cannot
// take it.
func (c *credentialList) attach(client *control.Client) (fed <-chan struct{}) {
	f, done := &feed{client: client, wake: make(chan struct{}, 1)}, make(chan struct{})
	c.mu.Lock()
	f.queue, c.feeds[f] = c.list.Entries(), true
	c.mu.Unlock()
	go c.collectLocal(client)
	go func() {
		c.flush(f)
		close(done)
		for {
			select {
			case <-f.wake:
				c.flush(f)
			case <-client.Gone():
				c.mu.Lock()
				delete(c.feeds, f)
				c.mu.Unlock()
				c.a.reporter.refresh()
				return
			}
		}
	}()
	return done
}

// flush sends a feed's queue. A call fails only if the worker has ended.
func (c *credentialList) flush(f *feed) {
	c.mu.Lock()
	entries, at := f.queue, c.position
	f.queue = nil
	c.mu.Unlock()
	for i := range entries {
		entries[i].Proof = "" // a worker has no use for it
	}
	var err error
	for _, page := range credentials.Pages(entries) {
		if err = f.client.Call(context.Background(), control.MethodCredentials, page, nil); err != nil {
			break
		}
	}
	c.mu.Lock()
	if err == nil {
		f.confirmed = at
	}
	c.mu.Unlock()
	c.a.reporter.refresh()
}

// collectLocal keeps what arrives at a worker's RPC port for the node's other workers. It is
// never sent to a manager or a peer, because anybody who reaches that port can add to it.
func (c *credentialList) collectLocal(client *control.Client) {
	for {
		var entries []api.Credential
		if client.Call(context.Background(), control.MethodLocalRevocations, nil, &entries) != nil {
			return
		}
		c.commit(entries, nil)
	}
}
