package agent

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/agent/process"
	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
)

// supervisor owns the serving process and the ledger, and reconciles them with the
// plan. It works in the goroutine of loop; other goroutines only call wakeUp.
type supervisor struct {
	a    *Agent
	log  *slog.Logger
	wake chan struct{}
	hup  chan struct{} // the node's own file may have changed

	runner     runner
	own        config           // the node's own file as last read
	worker     *process.Process // our worker or a program; nil until it is (re)started
	killed     *process.Process // died while applying, so the running configuration is not at fault
	run        *prepared        // nil before the first configuration serves
	ledger     ledger
	restarting bool           // a program is restarting, so the node reports that it drains
	ordered    orders         // as last accepted by the worker
	refused    refusal        // the last desired revision that cannot be run
	stored     storedRetry    // while the node is unavailable or runs a stand-in
	retryAt    time.Time      // of a failed fetch; zero if there is none
	retries    int            // of the fetch
	startAt    time.Time      // when to start a worker again
	retiring   sync.WaitGroup // workers that drain
	probeBusy  bool
	probed     chan probeResult
	healthy    bool // the last probe was answered, or there was none yet
	unhealthy  int  // consecutive failed probes

	// runsStandIn is set while run only takes the place of the revision that the ledger holds. It then does not become last good.
	runsStandIn bool
	withheld    string // why the last fallback was not permitted
	lastOrdered config // in case that the disk could not take it

	replaced    []*process.Process        // workers that may drain for long, oldest first
	lastCut     atomic.Pointer[time.Time] // when one of them last aborted requests
	outOfMemory []time.Time               // the last ends for lack of memory

	previews     previews
	tries        tries
	certificates []api.Certificate // of the last probe that was answered
	proxies      api.ProxyStatus

	receipt receipt
	kept    string // see api.Status.Kept

	triedFromPeer bool
	drainOrdered  bool // by the last plan that was followed
}

const (
	// applyTimeout bounds applying one configuration.
	applyTimeout = 60 * time.Second
	// callTimeout bounds the small calls to a worker.
	callTimeout = 5 * time.Second
	// probeInterval is the pause between two health probes.
	probeInterval = time.Second
)

func newSupervisor(a *Agent) *supervisor {
	return &supervisor{a: a, log: a.log.With("part", "supervisor"), wake: make(chan struct{}, 1), hup: make(chan struct{}, 1), probed: make(chan probeResult, 1)}
}

// wakeUp makes the supervisor reconcile.
func (s *supervisor) wakeUp() { signal(s.wake) }

// loop supervises until ctx ends. It leaves the worker running.
func (s *supervisor) loop(ctx context.Context) {
	tick := time.NewTicker(probeInterval)
	defer tick.Stop()
	defer s.previews.wg.Wait() // they end with ctx
	defer s.tries.wg.Wait()
	for {
		s.reconcile(ctx)
		s.report()
		var exited <-chan struct{}
		if s.worker != nil {
			exited = s.worker.Exited()
		}
		timer := time.NewTimer(s.nextTry())
		select {
		case <-s.wake:
		case <-timer.C:
		case <-exited:
			s.handleCrash()
		case <-s.hup:
			s.a.opts.Notify(PhaseReloading)
			s.reread(ctx)
			s.awaitHandover(ctx)
			s.a.opts.Notify(PhaseReady)
		case <-tick.C:
			s.probe()
			s.upgradeWorker(ctx)
			s.checkExemption(ctx)
		case r := <-s.probed:
			s.recordProbe(r)
		case <-ctx.Done():
			timer.Stop()
			return
		}
		timer.Stop()
	}
}

// nextTry returns the time until the next retry of a fetch or a start.
func (s *supervisor) nextTry() time.Duration {
	d := time.Hour
	if !s.retryAt.IsZero() && !s.needsWorker() {
		d = min(d, time.Until(s.retryAt))
	}
	if s.needsWorker() {
		d = min(d, time.Until(s.startAt))
	} else if s.awaitsRevision() {
		d = min(d, time.Until(s.stored.at))
	}
	return max(d, 0)
}

// reconcile starts a worker if there is none. It then applies the desired revision, any
// restart order, the drain order and the export interval.
func (s *supervisor) reconcile(ctx context.Context) {
	if s.needsWorker() {
		if time.Now().Before(s.startAt) {
			return
		}
		s.resumeWithDesired(ctx)
		if s.worker == nil {
			s.restartAfterCrash(ctx)
		}
	}
	s.retryStored(ctx)
	s.sendLimit(ctx)
	s.sendDrain(ctx) // a new worker must not wait for a slow fetch
	defer s.sendDrain(ctx)
	p := s.a.plan.Load()
	if p == nil && !s.needsWorker() {
		s.reconcileBootstrap(ctx)
	}
	if p == nil || !s.a.lease.member() {
		return // without a lease, the plan is ignored
	}
	// A new node takes on its group's routes only once it knows what is revoked.
	if id := s.a.identity.Load(); id != nil && (s.run.ref.Number != 0 || !s.a.credentials.lacking()) {
		s.reconcileRevision(ctx, *p, id)
	}
	if s.worker == nil || s.isUnavailable() && s.a.opts.Program != nil {
		return
	}
	if p.Restart != nil && p.Restart.ID != s.ledger.RestartDone && s.run != nil {
		s.restart(ctx, p.Restart.ID)
	}
	s.drainOrdered = p.Drain
	s.sendInterval(ctx)
	if s.worker != nil {
		s.reconcilePreview(ctx, p.Preview)
		s.reconcileTries(ctx, p.Try)
	}
}

func (s *supervisor) saveLedger() {
	signed, former := s.ledger.Mandate, s.ledger.Former
	s.ledger = redactAll(s.a.redactor, s.ledger)       // the next agent may not know the values
	s.ledger.Mandate, s.ledger.Former = signed, former // their names may equal such a value
	if err := s.a.state.saveJSON(fileLedger, s.ledger); err != nil {
		s.log.Error("could not save the ledger", "err", err)
	}
}

// report publishes the node's status to the reporter and to gossip.
func (s *supervisor) report() {
	if port := s.runner.port(); port != 0 {
		s.a.trafficPort.Store(int32(port))
	}
	st := api.Status{
		Version: binnacle.Version, Commit: buildinfo.Commit(), Address: s.a.advertised(), GossipAddress: s.a.gossipAdvertised(),
		Serving:  s.worker != nil && s.run != nil && !s.worker.Gone() && (s.runner.failureThreshold() == 0 || s.healthy),
		Draining: s.ordered.draining || s.restarting || s.isUnavailable(), Restarts: s.runner.restarts(), LeaseEnded: !s.a.lease.member(),
		Attempted: s.ledger.Attempted, Applied: s.ledger.Applied, LastGood: s.ledger.lastGood(),
		RestartDone: s.ledger.RestartDone, GossipKeyID: s.a.gossip.keyID(), NotReady: s.notReady(),
		Crashes: s.a.metric("binnacle_agent_worker_crashes_total").Get(), Previews: s.previewSupport(), Certificates: s.certificates,
	}
	st.Kept = s.kept
	st.OwnProtections = s.ownProtections()
	st.ProxyStatus = s.proxies
	st.Unavailable, st.Refused = s.whyUnavailable(), s.ledger.Refused
	st.Unsaved, st.UnsavedSince = s.a.state.writes.problem()
	st.Tries = st.Previews == api.PreviewsSupported
	if s.run != nil {
		st.Overridden = s.run.overridden
		st.Exemption = s.run.exemption
		st.LastGood = cmp.Or(s.run.goodUnsaved, st.LastGood)
	}
	if s.worker != nil {
		st.Process = s.worker.Instance
	}
	if n := len(s.outOfMemory); n > 0 {
		st.OutOfMemory = s.outOfMemory[n-1].UTC()
	}
	if at := s.lastCut.Load(); at != nil {
		st.RequestsCut = *at
	}
	s.a.setStatus(st, s.worker)
}

// drainBeforeStop fails the readiness check and keeps serving, so that load balancers
// turn away before the listeners close. It returns when traffic has ceased, or after
// the drain delay.
func (s *supervisor) drainBeforeStop(ctx context.Context) {
	if s.worker == nil || s.ordered.draining || s.a.opts.DrainDelay <= 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.a.opts.DrainDelay)
	defer cancel()
	if err := s.worker.Drain(ctx, true); err != nil {
		s.log.Warn("could not drain the worker", "err", err)
	}
	control.AwaitQuiet(ctx, s.worker.Exited(), func() time.Duration {
		quiet, err := s.worker.Quiet(ctx)
		if err != nil {
			return 0
		}
		return quiet
	})
}

// stop shuts the worker down gracefully, and waits for replaced workers to drain.
func (s *supervisor) stop() error {
	var err error
	if s.ledger.Unproven != nil { // a clean stop does not count against the revision
		s.ledger.Unproven = nil
		s.saveLedger()
	}
	for _, p := range s.replaced {
		s.shortenDrain(p)
	}
	if s.worker != nil {
		err = s.worker.Stop(s.drainLimit())
		s.worker.Release()
	}
	s.retiring.Wait()
	s.runner.close()
	return err
}
