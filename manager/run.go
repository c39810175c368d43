package manager

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/operatorapi"
	"github.com/binnacle-project/binnacle/manager/peering"
)

// Run serves until ctx ends, then stops everything and returns. It may be
// called once.
func (m *Manager) Run(ctx context.Context) (err error) {
	defer func() {
		stopCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
		defer cancel()
		err = errors.Join(err, m.Stop(stopCtx))
	}()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	defer wg.Wait()
	// run starts a part that lives as long as the manager; one that ends with an
	// error ends the manager.
	run := func(what string, f func(context.Context) error) {
		wg.Go(func() {
			if err := f(ctx); err != nil && ctx.Err() == nil {
				cancel(fmt.Errorf("%s: %w", what, err))
			}
		})
	}
	run("manager group", m.runGroup)
	run("nodes of other managers", m.nodeAPI.FollowGroup)
	run("events", m.events.Run)
	run("tokens and sessions", m.access.Run)
	run("declared credentials", m.followDeclared)
	run("remote storage", m.remotes.run)
	run("node registry", m.registry.Run)
	run("license", m.keeper.Run)
	run("license changes", m.nodeAPI.FollowLicense)
	run("rollouts", m.rollout.Run)
	run("features", m.operatorAPI.Run)
	run("refused senders", m.reportRefusedSenders)
	run("ghosts", m.forgetGhosts)
	run("short-lived nodes", m.forgetShortLived)
	run("backups", m.backups.Run)
	run("cluster key", m.rotator.Run)
	run("revocations", m.revocations.Run)
	run("audit log", m.followAudit)
	run("copies of audit logs", m.exchangeAuditLogs)
	run("refused calls", func(ctx context.Context) error { m.refusals.Run(ctx); return nil })
	run("garbage collector", m.tuneGC)
	run("memory", m.guardMemory)
	if m.dns != nil {
		run("DNS", m.dns.Run)
	}
	run("gossip keys", func(ctx context.Context) error { return m.keys.Run(ctx, m.registry.GossipReports, m.gossipKeysChanged) })

	operator := httpkit.Server(m.prefix.Wrap(m.self.instrument(m.handler)), m.log)
	m.group.HandleForwarded(operatorapi.ForwardedPrefix, operator.Handler)
	operator.Handler = m.proxies.Wrap(operator.Handler) // a follower forwards the client's address
	httpLn := m.httpLn
	if m.pageTLS != nil {
		httpLn = tls.NewListener(httpLn, m.pageTLS)
	} else if !loopback(httpLn.Addr()) {
		m.log.Warn("the web UI and the API use plain HTTP on a non-loopback address: set --tls-cert and --tls-key, or --tls=auto", "addr", m.HTTPAddr())
	}
	run("operator API", serving(operator, httpLn))
	nodes, nodeConns := m.nodeAPI.Server(m.nodeLn, nil)
	run("node API", serving(nodes, nodeConns))
	servers := []*http.Server{operator, nodes}
	grpcLn, otlpLn := m.encryptOTLP()
	if otlpLn != nil {
		s := m.receiver.HTTPServer(m.identifierOf(m.opts.OTLPHTTPTLS))
		servers = append(servers, s)
		run("OTLP over HTTP", serving(s, m.receiver.LimitConnections(otlpLn, "http")))
	}
	var grpcServer *grpc.Server
	if grpcLn != nil {
		grpcServer = m.receiver.GRPCServer(m.identifierOf(m.opts.OTLPGRPCTLS))
		run("OTLP over gRPC", func(context.Context) error { return grpcServer.Serve(m.receiver.LimitConnections(grpcLn, "grpc")) })
	}
	run("own metrics", m.ownMetricsCopier())
	m.record(ctx, api.Event{Kind: events.ManagerStarted, Actor: "manager", Message: m.title() + " started"})
	m.ready.Store(true)
	m.log.Info("ready", "http", m.HTTPAddr(), "nodes", m.NodeAddr(), "otlp_grpc", m.OTLPGRPCAddr(), "otlp_http", m.OTLPHTTPAddr(), "cluster", m.authority.Cluster())

	<-ctx.Done()
	// Red first, then no new requests, then let those under way end.
	m.ready.Store(false)
	m.operatorAPI.StopStreams()
	m.nodeAPI.StopPolls()
	m.recordStop(ctx)
	shutCtx, shutCancel := context.WithTimeout(context.WithoutCancel(ctx), lastRequests)
	defer shutCancel()
	var shut sync.WaitGroup
	for _, s := range servers {
		shut.Go(func() {
			if s.Shutdown(shutCtx) != nil {
				_ = s.Close() // waited long enough
			}
		})
	}
	if grpcServer != nil {
		shut.Go(func() {
			done := make(chan struct{})
			go func() { grpcServer.GracefulStop(); close(done) }()
			select {
			case <-done:
			case <-shutCtx.Done():
				grpcServer.Stop()
			}
		})
	}
	shut.Go(func() { m.nodeAPI.AwaitPolls(shutCtx) })
	shut.Wait()
	m.group.Resign(context.WithoutCancel(ctx))
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		return cause
	}
	return nil
}

// lastRequests is how long requests under way may take while the manager stops. It
// leaves time to close the stores within the ten seconds that a container has.
const lastRequests = 7 * time.Second

// serving adapts a server to run; its orderly end is no error.
func serving(s *http.Server, ln net.Listener) func(context.Context) error {
	return func(context.Context) error {
		if err := s.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	}
}

// recordStop tells of a stop on purpose. It does not wait for a store that cannot
// take it. A manager that was removed from its group can no longer write.
func (m *Manager) recordStop(ctx context.Context) {
	if errors.Is(context.Cause(ctx), peering.ErrNoMember) {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	m.record(ctx, api.Event{Kind: events.ManagerStopped, Actor: "manager", Message: m.title() + " stops"})
}
