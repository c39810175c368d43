package nodeapi

import (
	"bytes"
	"context"
	"math"
	"net/http"
	"runtime/debug"
	"sync"
	"syscall"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// A poll that waits is taken from the HTTP server (Hijack) and held here, because
// ten thousand of them are what a manager's memory goes into: the server keeps
// buffers of 10 KiB, the request, and the large stacks of two goroutines; here a
// poll has a small one, which waits for the connection to break, and whose read
// times out when there is something to tell (parkedpoll.go). After its answer the
// connection goes back to the server when the next request begins (nodeconn.go).

// polls is the set of held long polls.
type polls struct {
	max  int
	soft uint64 // bytes in use beyond which none is taken; 0 is no bound
	used func() uint64
	// nearLimit is called for each poll that is admitted beyond nearLimitShare of max. It may be nil.
	nearLimit func()

	answering chan struct{}   // holds one of each poll that is being answered
	stopped   context.Context // ends at stop
	cancel    context.CancelFunc

	mu            sync.Mutex // guards what follows
	held          map[*parkedPoll]struct{}
	licenses      int // changes of the license
	stopping      bool
	memoryChecked time.Time // when used was asked
	short         bool      // what it said

	wg                     sync.WaitGroup // counts held
	tooMany, shortOfMemory *metrics.Counter
}

// nearLimitShare leaves an operator time to raise the limit before polls are refused.
const nearLimitShare = 0.8

// spareFiles is the number of file descriptors reserved for uses other than nodes.
const spareFiles = 1024

// nodeBounds returns the limits on held polls and node connections, given the wanted
// polls and the limit on open files. A node has a second connection for all that is no
// poll, most of the time; where files are few, it may find none, and polls come first.
func nodeBounds(want int, files uint64) (polls, conns int) {
	free := max(int(min(files, math.MaxInt32))-spareFiles, 8)
	polls = min(want, free*3/4)
	return polls, min(2*polls+maxHandshakes, free)
}

// openFiles is how many files this process may open.
func openFiles() uint64 {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return math.MaxInt32
	}
	return files.Cur
}

// pollsMemoryShare is how much of the process's soft limit (GOMEMLIMIT) may be in use
// while polls are still taken. What is beyond it is for answers and for a push.
const pollsMemoryShare = 0.9

// maxAnswering is how many polls are answered at a time. It is work for the
// processors alone, but for a node that reads nothing at all (answerTimeout).
const maxAnswering = 256

// memoryInterval is how old a reading of the memory may be.
const memoryInterval = 100 * time.Millisecond

func newPolls(most int, used func() uint64, set *metrics.Set) *polls {
	p := &polls{
		max: most, used: used, held: make(map[*parkedPoll]struct{}),
		answering:     make(chan struct{}, maxAnswering),
		tooMany:       set.GetOrCreateCounter(`binnacle_node_shed_total{what="poll",reason="polls"}`),
		shortOfMemory: set.GetOrCreateCounter(`binnacle_node_shed_total{what="poll",reason="memory"}`),
	}
	p.stopped, p.cancel = context.WithCancel(context.Background())
	if limit := debug.SetMemoryLimit(-1); used != nil && limit < math.MaxInt64 {
		p.soft = uint64(float64(limit) * pollsMemoryShare)
	}
	set.GetOrCreateGauge(`binnacle_polls_held`, func() float64 { return float64(p.count()) })
	return p
}

func (p *polls) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.held)
}

// seen returns the count of license changes, to be passed to admit.
func (p *polls) seen() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.licenses
}

// admit registers a poll, or refuses it with Retry-After. seen is the count of license
// changes at the time the poll was evaluated. release must follow.
func (p *polls) admit(h *parkedPoll, seen int, now time.Time) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.soft > 0 && now.Sub(p.memoryChecked) > memoryInterval {
		p.memoryChecked, p.short = now, p.used() > p.soft
	}
	switch {
	case p.stopping:
		return httpkit.Fail(http.StatusServiceUnavailable, "the manager is shutting down: try again later")
	case len(p.held) >= p.max:
		p.tooMany.Inc()
		return httpkit.Fail(http.StatusServiceUnavailable, "the manager has %d open polls, the limit set by --max-polls or by its file descriptors: try again later", p.max)
	case p.short:
		p.shortOfMemory.Inc()
		return httpkit.Fail(http.StatusServiceUnavailable, "the manager is low on memory (more than %d MiB in use, 90%% of GOMEMLIMIT): try again later", p.soft>>20)
	}
	p.held[h] = struct{}{}
	p.wg.Add(1)
	isNearLimit := float64(len(p.held)) >= nearLimitShare*float64(p.max)
	if isNearLimit && p.nearLimit != nil {
		p.nearLimit()
	}
	if p.licenses != seen {
		h.answerBy(now)
	}
	return nil
}

func (p *polls) release(h *parkedPoll) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.held, h)
	p.wg.Done()
}

// licenseChanged schedules answers to all polls, spread over a window.
func (p *polls) licenseChanged(share func(phase float64) time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.licenses++
	now := time.Now()
	for h := range p.held {
		h.answerBy(now.Add(share(h.phase)))
	}
}

// stop answers all polls now and refuses new ones.
func (p *polls) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopping = true
	p.cancel()
	p.answerAllLocked()
}

// answerAll has all polls answered now.
func (p *polls) answerAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.answerAllLocked()
}

func (p *polls) answerAllLocked() {
	now := time.Now()
	for h := range p.held {
		h.answerBy(now)
	}
}

func (p *polls) isStopping() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stopping
}

// wait returns when all polls are answered, or ctx ends.
func (p *polls) wait(ctx context.Context) {
	done := make(chan struct{})
	go func() { p.wg.Wait(); close(done) }()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// answer is an http.ResponseWriter that keeps what is written.
type answer struct {
	status int
	header http.Header
	body   bytes.Buffer
}

func newAnswer() *answer { return &answer{status: http.StatusOK, header: make(http.Header)} }

func (a *answer) Header() http.Header         { return a.header }
func (a *answer) WriteHeader(status int)      { a.status = status }
func (a *answer) Write(b []byte) (int, error) { return a.body.Write(b) }
