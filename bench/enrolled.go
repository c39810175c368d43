package main

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
)

// enrolled measures managers as users run them: with default settings and alert rules, an open
// page, and enrolled nodes that poll and send a real gateway's telemetry over mutual TLS.
// Prometheus gets the same metrics without TLS, and does nothing else.
func enrolled(ctx context.Context, o options) error {
	recorded, err := record(ctx, o)
	if err != nil {
		return err
	}
	fmt.Printf("A node serves %d requests a second, and sends %v every %v.\n", recordedRate, recorded, exportInterval)
	ours, traced := defaultManager("binnacle"), defaultManager("binnacle with traces")
	traced.getsSpans = true
	engine := absentEngine()
	defer engine.Close()
	working := emptyEngine()
	defer working.Close()
	managers := []contender{ours, traced, forwardingManager(engine.URL), managerWithEngine(working.URL)}
	// Other builds get the settings of the first manager that runs.
	first := max(slices.IndexFunc(managers, func(c contender) bool { return o.only.MatchString(c.name) }), 0)
	servers, stop, err := startAll(ctx, o, slices.Concat(managers, besides(o, managers[first]), []contender{promNative})...)
	if err != nil {
		return err
	}
	defer stop()
	serving := httptest.NewServer(nil) // managers check that a node takes connections
	defer serving.Close()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	for _, s := range servers {
		if !s.ours {
			s.ownConnections(o.nodes)
			continue
		}
		err := s.enroll(ctx, o.nodes, serving.Listener.Addr().String(), fail)
		if err == nil && o.page {
			err = s.openPage(ctx, fail)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	o.pace = exportInterval
	time.Sleep(time.Until(time.Now().Truncate(o.pace).Add(o.pace)))
	p, started := newReplay(recorded, o.nodes), time.Now()
	defer func() {
		for _, s := range servers {
			printQueues(s, o.nodes, time.Since(started))
		}
	}()
	return paced(ctx, o, servers, func(node int) (func(*server) error, error) {
		if o.restarts {
			p.restart(node)
		}
		worker, err1 := p.nextMetrics(node, binnacle.ServiceGateway)
		own, err2 := p.nextMetrics(node, binnacle.ServiceAgent)
		spans, err3 := p.nextSpans(node)
		return func(s *server) error {
			err := errors.Join(s.sendOne(node, worker), s.sendOne(node, own))
			if s.getsSpans {
				err = errors.Join(err, s.sendSpans(node, spans))
			}
			if s.ours {
				err = errors.Join(err, s.agents[node].reportClients(ctx))
			}
			return err
		}, errors.Join(err1, err2, err3)
	})
}
