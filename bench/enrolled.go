package main

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"net/url"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/wait/nodetiming"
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
	begin := time.Now().Truncate(o.pace).Add(o.pace)
	p := newReplayAt(recorded, o.nodes, begin)
	if err := paced(ctx, o, servers, begin, nodeFlows(ctx, o, p, servers)...); err != nil {
		return err
	}
	for _, s := range servers {
		printQueues(s, o.nodes, time.Since(begin))
	}
	if o.restarts { // Each series then has one sample, from which Prometheus computes no rate.
		return nil
	}
	return compareNodeAnswers(ctx, servers, p.lives[0].mark)
}

// nodeFlows returns what nodes send, with the timing of real ones.
func nodeFlows(ctx context.Context, o options, p *replay, servers []*server) []flow {
	workers := flow{to: servers, period: exportInterval, isBurst: true}
	workers.export = func(node int) (func(*server) error, error) {
		if o.restarts {
			p.restart(node)
		}
		body, err := p.nextMetrics(node, binnacle.ServiceGateway)
		return func(s *server) error { return s.sendCounts(node, body) }, err
	}
	agents := flow{to: servers, period: exportInterval}
	agents.export = func(node int) (func(*server) error, error) {
		body, err := p.nextMetrics(node, binnacle.ServiceAgent)
		return func(s *server) error {
			if err := s.sendCounts(node, body); err != nil || !s.ours {
				return err
			}
			return s.agents[node].reportClients(ctx)
		}, err
	}
	spans := nodeSpanFlow(p)
	for _, s := range servers {
		if s.getsSpans {
			spans.to = append(spans.to, s)
		}
	}
	return []flow{workers, agents, spans}
}

// nodeSpanFlow joins a worker's batches of each period into one request, as a relay does.
func nodeSpanFlow(p *replay) flow {
	const period = nodetiming.SpanInterval
	batches := splitTraces(p.spans, int(exportInterval/nodetiming.SpanBatch))
	sent := make([]int, len(p.lives))
	return flow{period: period, export: func(node int) (func(*server) error, error) {
		var joined []byte
		for range period / nodetiming.SpanBatch {
			sent[node]++
			body, err := renewSpans(batches[(node+sent[node])%len(batches)], nodeName(node, p.lives[node].number))
			if err != nil {
				return nil, err
			}
			joined = append(joined, body...)
		}
		return func(s *server) error {
			s.awaitCounts(node)
			return s.sendSpans(node, joined)
		}, nil
	}}
}

// compareNodeAnswers fails unless all servers tell the same about the requests up to a time.
func compareNodeAnswers(ctx context.Context, servers []*server, at time.Time) error {
	const durations = `http_server_request_duration_seconds{http_route=~"/api/v1/resource-.*"}`

	instant := func(title, query string) panelRequest {
		return panelRequest{title, "query", url.Values{"query": {query}, "time": {seconds(at)}}}
	}
	// The windows are short, because a manager asks its engine about the time before its start.
	requests := []panelRequest{
		instant("requests", "sum by (http_route, http_response_status_code) (histogram_count(last_over_time("+durations+"[10s])))"),
		instant("rate", "sum by (http_route) (histogram_count(rate("+durations+"[20s])))"),
		instant("p95", "histogram_quantile(0.95, sum by (http_route) (rate("+durations+"[20s])))"),
	}
	var ours []chart
	for i, s := range servers {
		var counts answerCounts
		charts := s.refresh(ctx, requests, &counts)
		switch {
		case counts.failed > 0:
			return fmt.Errorf("%s: %s", s.name, counts.firstFailure)
		case i == 0:
			ours = charts
		case !printAgreement(ctx, s.name, requests, ours, charts, nil):
			return errors.New("the servers' answers differ, so their costs cannot be compared")
		}
	}
	return nil
}
