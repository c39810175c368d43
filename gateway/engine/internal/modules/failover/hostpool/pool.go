// Package hostpool keeps a failing host of a backend from failing requests. A Pool leaves
// ejected hosts out of the list that the balancer chooses from, and its transport sends a
// call to another host if no connection was made. Retries and health checks are options.
//
// The package balances nothing and exports no telemetry. Package engine connects it to both,
// and keeps its state over swaps. See docs/reference/backend-hosts.md.
package hostpool

import (
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// Observer is told what happens to hosts. Its methods must be fast and safe for concurrent use.
type Observer interface {
	// Ejected and Returned report that a host has left the list, and that it is back.
	Ejected(host *url.URL, why reason.Reason)
	Returned(host *url.URL)
	// Repeated reports that a failed call to host is made again. sent tells a retry from a failover.
	Repeated(host *url.URL, why reason.Reason, sent bool)
}

// Options configure a Pool.
type Options struct {
	Settings
	// Source returns the base URLs of the hosts, each as often as its weight. It returns the
	// same slice while they stay the same.
	Source func() ([]string, error)
	// Health and Checker return the state of a host, and a function that releases it.
	// That may be called
	// twice. Checker is nil without health checks.
	Health  func(host *url.URL) (*Health, func())
	Checker func(host *url.URL) (*Checker, func())
	// CheckTransport sends the health checks. A checker that several pools share uses that of
	// the newest, and so follows a change of certificates.
	CheckTransport http.RoundTripper
	// Budget is needed only for retries.
	Budget   *Budget
	Observer Observer
}

// Pool is the hosts of one backend. It is safe for concurrent use.
type Pool struct {
	o    Options
	view atomic.Pointer[view]

	mu                sync.Mutex // guards what follows, and serializes changes of view
	checking, retired bool
}

// member is a host in a pool.
type member struct {
	name    string // as the source has it
	url     *url.URL
	health  *Health
	checker *Checker // may be nil

	releaseHealth, releaseChecker func()

	errors atomic.Int64 // of this backend's calls, in a row
	// ejections counts those that these errors have caused. Another backend's call can end an
	// ejection, and the next one must still be longer.
	ejections atomic.Int64
	blamed    atomic.Bool // see Pool.Outlier
}

// standing says whether a host is in use.
type standing uint8

const (
	inUse   standing = iota
	erring           // ejected for errors
	offline          // ejected because it is unreachable, or fails its health check
)

func (m *member) standing() standing {
	if m.checker.isFailing() {
		return offline
	}
	switch e := m.health.current(); {
	case e == nil || !time.Now().Before(e.until):
		return inUse
	case e.unreachable:
		return offline
	}
	return erring
}

// view is an immutable state of a pool.
type view struct {
	source    []string
	members   []*member  // each host once
	standings []standing // of members
	used      []*member
	hosts     []string // source, without the hosts that are not used
}

// New returns a pool that holds the state of its hosts until Close.
func New(o Options) *Pool {
	p := &Pool{o: o}
	p.view.Store(new(view))
	p.current()
	return p
}

// Hosts returns the hosts to choose from, each as often as its weight. It is empty only if the
// source is. The caller must not change it.
func (p *Pool) Hosts() ([]string, error) {
	if hosts := p.current().hosts; len(hosts) > 0 {
		return hosts, nil
	}
	return p.o.Source()
}

func (p *Pool) current() *view {
	source, _ := p.o.Source() // without hosts, Hosts returns the error
	if v := p.view.Load(); v.isCurrent(source) {
		return v
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	source, _ = p.o.Source() // it may have changed during the wait
	v := p.view.Load()
	members := v.members
	if !sameSlice(v.source, source) {
		members = p.membersLocked(members, source)
	}
	v = newView(source, members)
	p.view.Store(v)
	return v
}

func (v *view) isCurrent(source []string) bool {
	for i, m := range v.members {
		if m.standing() != v.standings[i] {
			return false
		}
	}
	return sameSlice(v.source, source)
}

func sameSlice(a, b []string) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// membersLocked returns the members for source. It keeps those of old that remain, and releases the others.
func (p *Pool) membersLocked(old []*member, source []string) (members []*member) {
	gone := map[string]*member{}
	for _, m := range old {
		gone[m.name] = m
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(source))) {
		m := gone[name]
		delete(gone, name)
		if m == nil {
			m = p.newMemberLocked(name)
		}
		members = append(members, m)
	}
	for _, m := range gone {
		m.releaseChecker()
		m.releaseHealth()
	}
	return members
}

func (p *Pool) newMemberLocked(name string) *member {
	u, err := url.Parse(name)
	if err != nil { // Lura fails the calls for it, so none will match
		u = new(url.URL)
	}
	m := &member{name: name, url: u, health: new(Health), releaseHealth: func() {}, releaseChecker: func() {}}
	if p.retired {
		return m
	}
	m.health, m.releaseHealth = p.o.Health(u)
	if p.o.Checker != nil {
		m.checker, m.releaseChecker = p.o.Checker(u)
		if p.checking {
			m.checker.start(&p.o)
		}
	}
	return m
}

func newView(source []string, members []*member) *view {
	v := &view{source: source, members: members, standings: make([]standing, len(members))}
	var count [offline + 1]int
	for i, m := range members {
		v.standings[i] = m.standing()
		count[v.standings[i]]++
	}
	// Errors may come from overload, which fewer hosts would make worse.
	worstUsed := inUse
	if count[erring] > count[inUse] {
		worstUsed = erring
	} else if count[inUse] == 0 {
		worstUsed = offline
	}
	unused := map[string]bool{}
	for i, m := range members {
		if v.standings[i] <= worstUsed {
			v.used = append(v.used, m)
		} else {
			unused[m.name] = true
		}
	}
	v.hosts = slices.DeleteFunc(slices.Clone(source), func(name string) bool { return unused[name] })
	return v
}

// find returns the member that u belongs to, or nil. Redirects and modifiers can lead elsewhere.
func (v *view) find(u *url.URL) (found *member) {
	for _, m := range v.members {
		if m.url.Host == u.Host && m.url.Scheme == u.Scheme && strings.HasPrefix(u.Path, m.url.Path) &&
			(found == nil || len(m.url.Path) > len(found.url.Path)) {
			found = m
		}
	}
	return found
}

// anyExcept returns a random one of members that is not in tried, or nil.
func anyExcept(members, tried []*member) (chosen *member) {
	n := 0
	for _, m := range members {
		if !slices.Contains(tried, m) {
			if n++; rand.IntN(n) == 0 {
				chosen = m
			}
		}
	}
	return chosen
}

// Outlier records whether a call to u has failed, and reports whether at least half of the hosts
// in use have not failed their last call. A failure then says nothing about the whole backend.
func (p *Pool) Outlier(u *url.URL, failed bool) bool {
	v := p.view.Load()
	m := v.find(u)
	if m == nil {
		return false
	}
	m.blamed.Store(failed)
	if !failed {
		return false
	}
	blamed := 0
	for _, m := range v.used {
		if m.blamed.Load() {
			blamed++
		}
	}
	return 2*blamed <= len(v.used)
}

// Each calls f for every host. A host counts as ejected until its trial or health check has
// succeeded, even if it is used for lack of others.
func (p *Pool) Each(f func(host *url.URL, ejected bool)) {
	for _, m := range p.current().members {
		f(m.url, m.checker.isFailing() || m.health.current() != nil)
	}
}

// Check runs the health checks until done is closed. It follows the source also while there are
// no calls. The checks of a host go on for as long as another pool has them.
func (p *Pool) Check(done <-chan struct{}) {
	p.mu.Lock()
	p.checking = true
	for _, m := range p.view.Load().members {
		m.checker.start(&p.o)
	}
	p.mu.Unlock()
	tick := time.NewTicker(p.o.HealthCheck.Interval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			p.current()
		case <-done:
			p.retire(func(m *member) { m.releaseChecker() })
			return
		}
	}
}

// Close releases the state of all hosts.
func (p *Pool) Close() {
	p.retire(func(m *member) {
		m.releaseChecker()
		m.releaseHealth()
	})
}

func (p *Pool) retire(release func(*member)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.retired = true
	for _, m := range p.view.Load().members {
		release(m)
	}
}
