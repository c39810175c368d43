package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/agent/process"
	"github.com/binnacle-project/binnacle/gateway/agent/program"
	"github.com/binnacle-project/binnacle/gateway/agent/relay"
	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/gateway/engine"
	"github.com/binnacle-project/binnacle/gateway/internal/profiles"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/membership/bootstrap"
)

// Agent is the parent process of one node.
type Agent struct {
	opts     Options
	log      *slog.Logger
	state    *stateDir
	redactor *redactor
	exempt   []string // see permissionsOf

	destinations destinations

	managers    *managers
	lease       *leaseHolder
	relay       *relay.Relay
	reporter    *reporter
	diagnostics *diagnostics
	shares      *shares
	credentials *credentialList
	gossip      *gossiper
	supervisor  *supervisor
	peer        *peer

	identity     atomic.Pointer[identity]         // nil: not a member
	lastIdentity atomic.Pointer[identity]         // stays while the node enrolls again
	plan         atomic.Pointer[api.Plan]         // nil: never had one
	fromPeer     atomic.Pointer[bootstrap.Result] // nil: no peer gave a configuration
	lastPoll     atomic.Int64                     // Unix nanoseconds of the last good answer
	turnedAway   atomic.Bool                      // a manager has refused the node, which has followed no plan since
	trafficPort  atomic.Int32
	started      time.Time

	listenIP  string
	ownIPOnce sync.Once
	ownIP     string

	status net.Listener // of socketAgent

	mu         sync.Mutex // guards what follows
	join       string     // one of the join constants
	joinDetail string
	worker     workerView
	stopping   bool
}

// workerView is the worker's state for goroutines other than the supervisor.
type workerView struct {
	pid     int
	since   time.Time
	serving bool
}

// States of membership, as the status command shows them.
const (
	joinWaiting = "standalone" // not enrolled yet
	joinMember  = "member"
	joinAway    = "manager away" // enrolled, but no manager answers
	joinLeft    = "left"         // enrolled, but without a valid lease
)

// New opens the state folder and loads it. It starts nothing yet.
func New(o Options) (_ *Agent, err error) {
	if err := o.validate(); err != nil {
		return nil, fmt.Errorf("the @cluster block: %w", err)
	}
	a := &Agent{opts: o, redactor: new(redactor), join: joinWaiting, started: time.Now()}
	a.diagnostics = newDiagnostics(a.redactor)
	a.log = a.diagnostics.own.Tee(a.redactor.logTo(o.Log)).With("component", "agent")
	a.redactor.log = a.log
	if a.state, err = openState(o.StateDir, a.log); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			a.state.Close()
		}
	}()
	a.managers = newManagers(o.Managers)
	a.lease = newLeaseHolder(a.state, o.VerifyLease, o.Metrics, a.log)
	a.relay = relay.New(relay.Options{
		Dir: a.state.path("spool"), QueueBytes: o.QueueBytes, SpoolBytes: o.SpoolBytes,
		Manager: a.managers.http, Node: a.nodeID,
		Pause:   a.exportPause,
		Metrics: o.Metrics, Log: a.log,
	})
	a.reporter = newReporter(a)
	a.shares = newShares(a)
	a.credentials = newCredentialList(a)
	a.gossip = newGossiper(a)
	a.peer = &peer{a: a, wake: make(chan struct{}, 1)}
	a.supervisor = newSupervisor(a)
	newRunner := a.newWorkerRunner
	if o.Program != nil {
		newRunner = a.newProgramRunner
	}
	r, own, err := newRunner()
	if err != nil {
		return nil, err
	}
	a.supervisor.runner, a.supervisor.own = r, ownConfig(own)
	a.lease.changed = a.leaseChanged
	return a, a.loadState()
}

// newWorkerRunner returns the runner of our own worker, and the node's own file.
func (a *Agent) newWorkerRunner() (runner, []byte, error) {
	o := a.opts
	own, err := o.ReadFile(o.ConfigFile)
	if err != nil {
		return nil, nil, fmt.Errorf("read the node's own file: %w", err)
	}
	settings, err := engine.SettingsOf(own)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", o.ConfigFile, err)
	}
	a.listenIP = settings.ListenIP
	a.trafficPort.Store(int32(settings.Port))
	l := &launcher{state: a.state, relay: a.relay, log: a.log, command: o.WorkerCommand,
		dieWithParent: o.DieWithParent, drainDelay: o.DrainDelay, logFormat: o.LogFormat, logLevel: o.LogLevel, permissions: a.permissionsOf}
	return &workerRunner{launcher: l, file: o.ConfigFile, readFile: o.ReadFile, allow: o.Allow, redactor: a.redactor,
		diagnostics: a.diagnostics, credentials: a.credentials, log: a.supervisor.log}, own, nil
}

// newProgramRunner returns the runner of Options.Program, and the node's own file.
func (a *Agent) newProgramRunner() (runner, []byte, error) {
	o := a.opts
	p, own, err := program.New(*o.Program, program.Host{
		ConfigFile: o.ConfigFile, State: a.state, Dir: a.state.dir, Relay: a.relay, Output: o.WorkerCommand, Log: a.log, DieWithParent: o.DieWithParent,
	})
	if err != nil {
		return nil, nil, err
	}
	a.trafficPort.Store(int32(p.Port()))
	return &programRunner{program: p, allow: o.Allow, redactor: a.redactor, diagnostics: a.diagnostics,
		dir: a.state.dir, drainTimeout: o.DrainTimeout, log: a.supervisor.log}, own, nil
}

// loadState reads the files of earlier runs. A damaged file is logged, moved aside and
// skipped.
func (a *Agent) loadState() error {
	key, err := a.state.loadKey()
	if err != nil {
		return err
	}
	id, err := a.state.loadIdentity(key)
	if err != nil {
		a.log.Warn("could not read the node's identity; enrolling again, with the same id if the manager knows its key", "err", err)
	}
	if err := a.state.loadJSON(fileLedger, &a.supervisor.ledger); err != nil && !errors.Is(err, fs.ErrNotExist) {
		a.log.Warn("could not read the ledger; starting with the node's own file", "err", err)
		a.supervisor.ledger = ledger{}
	}
	a.loadDestinations()
	if err := a.loadExempt(); err != nil {
		return err
	}
	if id == nil {
		return nil
	}
	a.setIdentity(id)
	a.lease.load(id)
	// A token with an unknown key is for another cluster, or from after a rotation that the node
	// has missed. An enrolled node ignores a token that cannot be read.
	if tok, err := a.token(); err == nil && tok.Fingerprint != "" && !id.knowsKey(tok.Fingerprint) {
		a.log.Warn("the join token is for another cluster or a new cluster key; enrolling with it", "was", id.Cluster, "key", tok.Fingerprint)
		a.identity.Store(nil)
		return nil
	}
	var p api.Plan
	switch err := a.state.loadJSON(filePlan, &p); {
	case err == nil:
		a.setPlan(&p)
	case !errors.Is(err, fs.ErrNotExist):
		a.log.Warn("could not read the stored plan; the next poll will fetch it", "err", err)
	}
	a.join, a.joinDetail = joinAway, "no manager has responded yet"
	return nil
}

// setIdentity switches all requests to the certificate of id.
func (a *Agent) setIdentity(id *identity) {
	a.managers.use(transport(id.tls)) // first, because an identity implies a link
	a.identity.Store(id)
	a.credentials.checkProofs()
	a.lastIdentity.Store(id)
	a.shares.setGroup(id.Cluster, id.Group)
}

// Run serves until ctx ends, then drains and leaves the cluster. It returns an error
// only if the node could not start, and never because of a manager.
func (a *Agent) Run(ctx context.Context) (err error) {
	defer a.state.Close()
	defer a.managers.close()
	// The background tasks outlive ctx until the worker has drained.
	bg, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	join := sync.OnceFunc(func() {
		wg.Go(func() { a.runMembership(bg) })
		wg.Go(func() { a.credentials.run(bg) })
	})
	wg.Go(func() { profiles.Serve(bg, a.state.dir, profiles.Agent, a.log) })
	a.awaitCredentials(ctx, join)
	if err := a.supervisor.boot(ctx); err != nil {
		err = errors.Join(err, a.supervisor.stop())
		if ctx.Err() != nil {
			return nil // asked to stop before it served
		}
		return err
	}
	a.opts.Notify(PhaseReady)
	if a.status, err = control.Listen(a.state.dir, socketAgent); err != nil {
		a.log.Warn("the status command will not work", "err", err)
	} else {
		defer os.Remove(a.state.path(socketAgent))
		wg.Go(func() {
			if err := control.ServeAt(bg, a.status, a.state.path(socketAgent), a.log, a.handleCall, nil); err != nil {
				a.log.Warn("the status command has stopped working", "err", err)
			}
		})
	}
	join()
	reportCtx, stopReporter := context.WithCancel(bg)
	reporterDone := make(chan struct{})
	go func() {
		defer close(reporterDone)
		a.reporter.run(reportCtx)
	}()
	wg.Go(func() { a.exportOwnMetrics(bg) })
	wg.Go(func() { a.sendDiagnostics(bg) })
	wg.Go(func() { a.shares.run(bg) })
	wg.Go(func() { a.serveQuotas(bg) })
	wg.Go(func() { a.gossip.run(bg) })
	wg.Go(func() { a.lease.run(bg) })
	wg.Go(func() { a.state.writes.run(bg) })
	wg.Go(func() { a.peer.run(bg) })
	relayCtx, stopRelay := context.WithCancel(bg)
	relayDone := make(chan struct{})
	go func() {
		defer close(relayDone)
		a.relay.Run(relayCtx)
	}()

	a.supervisor.loop(ctx)

	a.log.Info("stopping", "drain_delay", a.opts.DrainDelay, "drain_timeout", a.supervisor.drainLimit())
	a.opts.Notify(PhaseStopping)
	a.mu.Lock()
	a.stopping = true
	a.mu.Unlock()
	stopReporter() // so that no older status follows the final ones
	<-reporterDone
	// Load balancers first: they stop sending while the worker still serves.
	last := a.reporter.get()
	last.Draining = true
	silent := errors.Is(a.reportAtStop(bg, last), context.DeadlineExceeded)
	a.supervisor.drainBeforeStop(bg)
	a.shares.collect(bg)
	a.shares.save()
	a.supervisor.runner.closePort()
	stopErr := a.supervisor.stop()
	a.exportOwn()
	stopRelay()
	<-relayDone
	fctx, fcancel := context.WithTimeout(bg, flushTimeout)
	if silent {
		fcancel() // it goes to the spool at once
	}
	if err := a.relay.Flush(fctx); err != nil && a.identity.Load() != nil {
		a.log.Warn("could not send or save the remaining telemetry at shutdown", "err", err)
	}
	fcancel()
	if !silent {
		a.sendDiagnosticsOnce(bg, stopReportTimeout)
		last.Serving, last.Leaving = false, true
		a.reportAtStop(bg, last) //nolint:errcheck // it logs the error
	}
	a.gossip.end(true, true)
	cancel()
	wg.Wait()
	if stopErr != nil {
		a.log.Warn("the worker did not exit cleanly", "err", stopErr)
	}
	a.log.Info("stopped")
	return nil
}

// stopReportTimeout bounds each of the two reports at a stop. If the first one times
// out, the second is skipped.
const stopReportTimeout = 1500 * time.Millisecond

// flushTimeout bounds the sending of telemetry at a stop. With the default times for draining, the
// stop stays within a grace period of 30 s.
const flushTimeout = 10 * time.Second

// reportAtStop sends s directly, after the reporter has ended.
func (a *Agent) reportAtStop(ctx context.Context, s api.Status) error {
	a.reporter.set(s)
	if a.identity.Load() == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stopReportTimeout)
	defer cancel()
	err := a.reporter.send(ctx)
	if err != nil {
		a.log.Warn("could not report the shutdown; the manager will see the node as unreachable, then down", "err", err)
	}
	return err
}

// runMembership enrolls, polls, and enrolls again should the manager forget the node,
// until ctx ends.
func (a *Agent) runMembership(ctx context.Context) {
	for ctx.Err() == nil {
		id := a.identity.Load()
		if id == nil {
			var resp *api.EnrollResponse
			var err error
			if id, resp, err = a.enroll(ctx, a.lastIdentity.Load()); err != nil {
				if ctx.Err() != nil {
					return
				}
				// The node's own key or disk is at fault.
				a.log.Error("the node cannot enroll", "err", err)
				a.setJoin(joinWaiting, err.Error())
				if sleep.For(ctx, refusedCap) != nil {
					return
				}
				continue
			}
			a.becomeMember(id, resp)
		}
		err := a.poll(ctx, id)
		if !errors.Is(err, errForgotten) {
			return
		}
		a.log.Warn("enrolling again", "err", err)
		a.setJoin(joinWaiting, err.Error())
		// The identity stays on disk until an enrollment replaces it.
		a.identity.Store(nil)
		a.gossip.end(false, false)
	}
}

// becomeMember puts id in use. resp is that of its enrollment, or nil for a former identity.
func (a *Agent) becomeMember(id *identity, resp *api.EnrollResponse) {
	if last := a.lastIdentity.Load(); resp != nil && (last == nil || last.NodeID != id.NodeID || last.Cluster != id.Cluster) {
		// Drop the plan and lease of an earlier enrollment, whose serials are unrelated.
		a.plan.Store(nil)
		a.lease.drop()
	}
	a.setIdentity(id)
	a.setJoin(joinMember, "")
	if resp != nil {
		a.lease.offer(resp.Lease, id, 0, time.Time{})
		a.acceptPlan(resp.Plan)
	}
	a.reporter.resend()
	a.supervisor.wakeUp()
	a.gossip.wakeUp()
}

// Reload reads the node's own file again, as SIGHUP asks for.
func (a *Agent) Reload() { signal(a.supervisor.hup) }

// Addr returns the advertised host:port of the gateway.
func (a *Agent) Addr() string { return a.advertised() }

// nodeID returns the node's id, or "" if it is not enrolled.
func (a *Agent) nodeID() binnacle.NodeID {
	if id := a.identity.Load(); id != nil {
		return id.NodeID
	}
	return ""
}

func (a *Agent) metric(name string) *metrics.Counter { return a.opts.Metrics.GetOrCreateCounter(name) }

func (a *Agent) setJoin(state, detail string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.join, a.joinDetail = state, detail
}

// setStatus publishes the supervisor's newest status.
func (a *Agent) setStatus(s api.Status, p *process.Process) {
	v := workerView{serving: s.Serving}
	if p != nil {
		v.pid, v.since = p.PID, p.Started
	}
	a.mu.Lock()
	a.worker = v
	a.mu.Unlock()
	a.gossip.set(s)
	a.reporter.set(s)
}
