package agent

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/wait/nodetiming"
)

const (
	// credentialsStartWait bounds how long a start waits for a manager that does not respond.
	credentialsStartWait = 5 * time.Second
	// credentialsSpacing is the minimum interval between polls while the list keeps changing.
	credentialsSpacing = 500 * time.Millisecond
	// credentialsPageTimeout bounds the fetch of one page.
	credentialsPageTimeout = 15 * time.Second
	// credentialsSaveRetry is the time between attempts to save the list on a full disk.
	credentialsSaveRetry = 2 * time.Second
)

// credentialList keeps the node's copy of its group's credential list. It fetches changes, saves
// them, and feeds them to all workers. It does not use the supervisor's goroutine, so a slow
// rollout delays no revocation. It is safe for concurrent use.
type credentialList struct {
	a    *Agent
	log  *slog.Logger
	list credentials.List
	wake chan struct{}
	// settled is closed when the list is current for the first time, or cannot be had for now.
	settled chan struct{}
	settle  func()
	// compared is used only by run.
	compared comparison
	// owes is set while the manager has yet to take what it has lost.
	owes atomic.Bool
	// proofsChecked is cleared when a manager may have proofs that the node lacks.
	proofsChecked atomic.Bool

	saving  sync.Mutex // serializes changes and guards journal; locked before mu
	journal credentials.Journal

	mu       sync.Mutex // guards what follows, and the feeds' fields
	position api.CredentialPosition
	saved    api.CredentialPosition // the last position that reached the disk
	unsaved  error                  // why the disk lacks entries, or nil
	failedAt time.Time              // when that began
	wanted   api.CredentialPosition // by the newest plan of this run
	caughtUp bool                   // position has covered wanted in this run
	feeds    map[*feed]bool
}

func newCredentialList(a *Agent) *credentialList {
	c := &credentialList{
		a: a, log: a.log, wake: make(chan struct{}, 1), settled: make(chan struct{}), feeds: map[*feed]bool{},
		journal: credentials.Journal{Path: a.state.path(fileCredentials)},
	}
	c.settle = sync.OnceFunc(func() { close(c.settled) })
	var err error
	if c.position, err = c.journal.Read(func(entries []api.Credential) { c.list.Update(entries) }); err != nil {
		c.log.Warn("could not read all revoked tokens and API keys; a manager will send them again", "err", err)
		c.position = api.CredentialPosition{}
	}
	c.saved = c.position
	return c
}

// want notes the position in a plan.
func (c *credentialList) want(at api.CredentialPosition) {
	c.mu.Lock()
	c.wanted = at
	c.mu.Unlock()
	signal(c.wake)
	if at.List == "" {
		c.settle()
	}
}

// lacking reports whether a manager has a list that this run has yet to fetch for the first time.
func (c *credentialList) lacking() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.caughtUp && c.wanted.Serial > 0 && !c.position.Covers(c.wanted)
}

// run fetches until ctx ends.
func (c *credentialList) run(ctx context.Context) {
	sweep := time.Tick(credentials.Retention)
	var retry, resave <-chan time.Time
	for failures := 0; ; {
		c.mu.Lock()
		if c.unsaved != nil && resave == nil {
			resave = time.After(credentialsSaveRetry)
		}
		c.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-resave:
			resave = nil
			c.commit(nil, nil)
			continue
		case <-sweep:
			if c.list.Len() > 0 {
				c.commit(nil, nil) // any update frees expired entries, in the workers too
			}
			c.proofsChecked.Store(false)
		case <-c.wake:
		case <-retry:
		}
		if err := c.catchUp(ctx); err == nil {
			failures, retry = 0, nil
		} else if ctx.Err() == nil {
			if failures == 0 {
				c.log.Warn("could not exchange revoked tokens and API keys with the manager; retrying", "err", err)
			}
			retry = time.After(nodetiming.RetryDelay(failures, 0, rand.Float64()))
			failures++
		}
	}
}

// catchUp fetches what the node lacks of the wanted position, and returns what the manager lacks.
func (c *credentialList) catchUp(ctx context.Context) error {
	c.mu.Lock()
	at, wanted := c.position, c.wanted
	c.mu.Unlock()
	if wanted.List == "" {
		return nil
	}
	if at.List != wanted.List || at.Serial == 0 && !c.compared.done {
		whole, at, err := c.fetchWhole(ctx, wanted)
		if err != nil {
			return err
		}
		c.commit(append(whole, c.list.Corrections(whole)...), &at)
	} else if !at.Covers(wanted) {
		entries, at, err := c.fetch(ctx, at, wanted)
		if err != nil {
			return err
		}
		c.commit(entries, &at)
	}
	c.mu.Lock()
	first := !c.caughtUp
	c.caughtUp = true
	c.mu.Unlock()
	if first {
		c.settle()
		c.a.supervisor.wakeUp()
	}
	if err := c.fetchProofs(ctx, wanted); err != nil || !c.owes.Load() {
		return err
	}
	if _, err := c.returnLost(ctx); err != nil {
		return err
	}
	c.commit(nil, nil) // it saves the position
	return nil
}

// fetch returns the changes from at up to wanted or beyond, and the position after them.
func (c *credentialList) fetch(ctx context.Context, at, wanted api.CredentialPosition) (entries []api.Credential, _ api.CredentialPosition, _ error) {
	for !at.Covers(wanted) {
		ctx, cancel := context.WithTimeout(ctx, credentialsPageTimeout)
		page, err := c.a.managers.client().Credentials(ctx, at.Serial)
		cancel()
		if err != nil {
			return nil, at, err
		}
		if page.Position.List != at.List || page.Position.Serial <= at.Serial {
			return nil, at, fmt.Errorf("the manager is at %v, but the plan requires %v", page.Position, wanted)
		}
		entries, at = append(entries, page.Items...), page.Position
	}
	return entries, at, nil
}

// commit applies entries, passes them to the workers and saves them. at is the position that
// they lead to, or nil if they are not from a manager.
func (c *credentialList) commit(entries []api.Credential, at *api.CredentialPosition) {
	c.saving.Lock()
	defer c.saving.Unlock()
	c.mu.Lock()
	entries = c.list.Update(entries)
	if at != nil {
		c.position = *at
	}
	position := c.position
	for f := range c.feeds {
		f.add(entries, &c.list)
	}
	c.mu.Unlock()
	resume := position
	if c.owes.Load() {
		resume.Serial = 0 // so that a restart compares the lists again
	}
	size := c.list.Len()
	err := c.journal.Save(entries, resume, size, c.list.Entries)
	if size == 0 { // a restart would lose nothing
		err = nil
	}
	c.noteSave(position, err)
	c.a.reporter.refresh()
}

// noteSave records the result of saving the list at a position.
func (c *credentialList) noteSave(at api.CredentialPosition, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil:
		if c.unsaved != nil {
			c.log.Info("saved the revoked tokens and API keys")
		}
		c.saved, c.unsaved = at, nil
	case c.unsaved == nil:
		c.log.Error("could not save revoked tokens and API keys; they apply, but a restart without a manager would lose them; retrying", "err", err)
		c.unsaved, c.failedAt = err, time.Now().UTC()
		signal(c.wake) // run starts the retries
	}
}

// status returns the position that is saved, and that all of the node's workers have confirmed.
func (c *credentialList) status() *api.CredentialStatus {
	if c.a.opts.Program != nil {
		return &api.CredentialStatus{Unsupported: "it supervises another gateway, which cannot enforce revocations or API keys of the group"}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	st := &api.CredentialStatus{Position: c.saved, Returns: true}
	if c.unsaved != nil {
		st.Unsaved, st.UnsavedSince = c.unsaved.Error(), c.failedAt
	}
	for f := range c.feeds {
		if f.confirmed.List != c.saved.List {
			st.Position.Serial = 0
		}
		st.Position.Serial = min(st.Position.Serial, f.confirmed.Serial)
	}
	return st
}

// awaitCredentials lets the node get the current list before its first worker serves, if that
// worker will check tokens or keys. join starts the contact with the managers. A node whose
// managers are away starts with the list that it has.
func (a *Agent) awaitCredentials(ctx context.Context, join func()) {
	first, err := a.supervisor.load(a.supervisor.ledger.held())
	if err != nil || a.opts.Program != nil || !checksCredentials(first.raw) {
		return
	}
	a.supervisor.report() // tells needsBootstrap whether the node is new
	join()
	select {
	case <-a.credentials.settled:
	case <-ctx.Done():
	case <-time.After(credentialsStartWait):
		a.log.Warn("starting before a manager has sent the newest revoked tokens and API keys", "waited", credentialsStartWait)
	}
}

// checksCredentials reports whether a configuration names a block that uses the list.
func checksCredentials(config []byte) bool {
	return bytes.Contains(config, []byte("validator")) || bytes.Contains(config, []byte("api-keys"))
}
