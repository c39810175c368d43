package main

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"syscall"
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

// openPage shows the manager's page in a headless Chromium until ctx ends.
func (s *server) openPage(ctx context.Context, fail func(error)) error {
	admin, base, err := s.admin()
	if err != nil {
		return err
	}
	login, err := admin.LoginCode(ctx)
	if err != nil {
		return err
	}
	profile, err := os.MkdirTemp("", "binnacle-bench-browser-")
	if err != nil {
		return err
	}
	args := []string{"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
		"--disable-component-update", "--disable-sync", "--remote-debugging-port=0", "--user-data-dir=" + profile}
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox")
	}
	browser := exec.CommandContext(ctx, "chromium", append(args, base+"/login?code="+login.Code)...)
	browser.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	browser.Cancel = func() error { return browser.Process.Signal(syscall.SIGTERM) }
	if err := browser.Start(); err != nil {
		return err
	}
	s.background.Go(func() {
		fail(fmt.Errorf("the browser has ended: %v", browser.Wait()))
		os.RemoveAll(profile)
	})
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(200 * time.Millisecond) {
		own, err := usageOf([]*server{s})
		if err != nil || own[0]["binnacle_events_subscribers"] > 0 {
			return err
		} else if time.Now().After(deadline) {
			return errors.New("the page did not open within a minute")
		}
	}
}
