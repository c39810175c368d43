package agent

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// A machine that vanishes sends no reset. Keepalives end a poll held there after
// eleven seconds.
var dialer = &net.Dialer{
	Timeout:         5 * time.Second,
	KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 3},
}

// rankManagers orders addresses by a node's preference. Those of the plan come
// first, by rendezvous hash: nodes spread evenly, and a manager that comes or goes
// moves only its own share. The configured addresses follow as written, because
// they may be all that the node can reach.
func rankManagers(node binnacle.NodeID, planned, configured []string) []string {
	weight := func(addr string) uint64 { return xxhash.Sum64String(string(node) + "\x00" + addr) }
	planned = slices.DeleteFunc(slices.Clone(planned), func(addr string) bool {
		_, _, err := net.SplitHostPort(addr)
		return err != nil || strings.Contains(addr, "/")
	})
	slices.SortFunc(planned, func(a, b string) int { return cmp.Compare(weight(b), weight(a)) })
	return distinct(planned, configured)
}

// distinct joins lists and keeps the first occurrence of each address.
func distinct(lists ...[]string) []string {
	var out []string
	for _, addr := range slices.Concat(lists...) {
		if !slices.Contains(out, addr) {
			out = append(out, addr)
		}
	}
	return out
}

// managers knows the addresses of a manager group and which one is in use. Polls,
// reports and exports all go to that one and move together. It is safe for
// concurrent use.
type managers struct {
	configured []string
	succeeded  chan struct{} // signalled when a request on a link succeeds

	mu        sync.Mutex // guards what follows
	ranked    []string   // replaced as a whole, never edited
	transport *http.Transport
	link      *link // nil until the node has a certificate
}

func newManagers(configured []string) *managers {
	return &managers{configured: configured, succeeded: make(chan struct{}, 1), ranked: distinct(configured)}
}

// setPlanned ranks the managers of a new plan. The manager in use stays in use.
func (m *managers) setPlanned(node binnacle.NodeID, planned []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ranked = rankManagers(node, planned, m.configured)
}

// ranking returns all addresses, the first choice first. Callers must not edit it.
func (m *managers) ranking() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ranked
}

// several reports whether the node has another manager to move to.
func (m *managers) several() bool { return len(m.ranking()) > 1 }

// use sends all further requests over rt, which carries a new certificate.
func (m *managers) use(rt *http.Transport) {
	m.mu.Lock()
	defer m.mu.Unlock()
	addr := m.configured[0]
	if m.link != nil {
		addr = m.link.addr
		m.transport.CloseIdleConnections()
	}
	m.transport = rt
	m.link = newLink(m, addr, rt)
}

// current returns the link in use, or nil while the node has no certificate.
func (m *managers) current() *link {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.link
}

// client returns a client of the manager in use, or nil while the node has no
// certificate. A request that this manager fails makes the node move.
func (m *managers) client() *api.NodeClient {
	l := m.current()
	if l == nil {
		return nil
	}
	return api.NewNodeClient(l.addr, l)
}

// http is like client, for the relay, which builds its own requests.
func (m *managers) http() (http.RoundTripper, string) {
	l := m.current()
	if l == nil {
		return nil, ""
	}
	return l, "https://" + l.addr
}

// clientOf returns a client of any manager. Its failures do not change the manager in
// use.
func (m *managers) clientOf(addr string) *api.NodeClient {
	m.mu.Lock()
	defer m.mu.Unlock()
	return api.NewNodeClient(addr, m.transport)
}

// moveTo puts addr in use. Requests in flight finish where they are.
func (m *managers) moveTo(addr string) *link {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.link.addr != addr {
		m.link = newLink(m, addr, m.transport)
	}
	return m.link
}

// failed ends all requests on l, the held poll among them, and puts the next
// manager in use. It does nothing if l is no longer in use or has no alternative.
func (m *managers) failed(l *link, cause error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next := m.ranked[(slices.Index(m.ranked, l.addr)+1)%len(m.ranked)]
	if m.link == l && next != l.addr {
		m.link = newLink(m, next, m.transport)
		l.abandon(cause)
	}
}

// awaitSuccess waits for least, and then until a report or an export has succeeded since
// the call, or until longest has passed in all. Only the poll loop may call it.
func (m *managers) awaitSuccess(ctx context.Context, least, longest time.Duration) error {
	select {
	case <-m.succeeded:
	default:
	}
	if err := sleep.For(ctx, least); err != nil {
		return err
	}
	select {
	case <-m.succeeded:
	case <-time.After(longest - least):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// close ends idle connections.
func (m *managers) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.transport != nil {
		m.transport.CloseIdleConnections()
	}
}

// reply is the outcome of one poll.
type reply struct {
	api.PlanAnswer
	addr string
	err  error
}

// outcomeRank ranks the outcomes of a request by how informative they are: success, a refusal,
// a server error or another cluster key, and no answer.
func outcomeRank(err error) int {
	switch status := api.RefusedWith(err); {
	case err == nil:
		return 3
	case status/100 == 4:
		return 2
	case status != 0, missedRotation(err):
		return 1
	}
	return 0
}

// upToDate reports whether a manager answered and is not behind.
func (r reply) upToDate() bool { return r.err == nil && !r.Behind }

// headStart is how long a manager is asked alone before the next is asked as well. Each
// address that drops packets costs that much time. A shorter one would multiply the
// polls of a fleet whose managers are merely busy.
const headStart = 2 * time.Second

// bestReply asks addrs in order; there must be at least one. It returns the first reply
// that is up to date, or else the most informative one.
//
// Source: the staggered attempts of RFC 8305, section 5.
func bestReply(ctx context.Context, addrs []string, ask func(context.Context, string) reply) reply {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	replies := make(chan reply, len(addrs))
	var best reply
	for asked, replied := 0, 0; replied < len(addrs); {
		var next <-chan time.Time
		if asked < len(addrs) {
			addr := addrs[asked]
			wg.Go(func() { replies <- ask(ctx, addr) })
			asked++
			next = time.After(headStart)
		}
		select {
		case r := <-replies:
			if r.upToDate() {
				return r
			}
			if replied == 0 || outcomeRank(r.err) > outcomeRank(best.err) {
				best = r
			}
			replied++
		case <-next:
		}
	}
	return best
}
