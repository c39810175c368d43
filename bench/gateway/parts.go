package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/bench/internal/usage"
)

// Connections of a turn. A paced one has more, so that a request that is due seldom
// waits for one.
const conns, pacedConns = 16, 64

// endpoints are the rows of the tables.
var endpoints = []struct {
	label, path string
	calls       []string // of the backend
	requests    int      // in a turn, which should span several garbage collections
}{
	{"`no-op`", "/noop/7", []string{"/record/7"}, 4000},
	{"JSON, one backend", "/json/7", []string{"/record/7"}, 4000},
	{"three backends merged", "/merged/7", slices.Repeat([]string{"/record/7"}, 3), 1500},
	{"4 KB through `allow`", "/4k/7", []string{"/4k/7"}, 1200},
	{"100 KB through `allow`", "/100k/7", []string{"/100k/7"}, 80},
}

// sameAnswers warms up all contenders, and makes sure that the gateways do the same work.
func sameAnswers(all []*process) error {
	for _, e := range endpoints {
		answers := make([]strings.Builder, len(all))
		for i, p := range all {
			if err := errors.Join(saturate(p, conns, e.requests/4, get(e.path, io.Discard)), saturate(p, 1, 1, get(e.path, &answers[i]))); err != nil {
				return fmt.Errorf("%s: %w", p.role, err)
			}
			if got, want := answers[i].String(), answers[0].String(); p.role != roleBare && got != want {
				return fmt.Errorf("%s answers %s with %.200q; want %.200q", p.role, e.path, got, want)
			}
		}
	}
	return nil
}

// cpuOf measures the microseconds of CPU time that a request takes, over n of them.
func cpuOf(n int, r request) turn {
	return func(p *process) (float64, error) {
		before, err := usage.Of(p.cmd.Process.Pid)
		if err != nil {
			return 0, err
		}
		if err := saturate(p, conns, n, r); err != nil {
			return 0, err
		}
		after, err := usage.Of(p.cmd.Process.Pid)
		return float64((after.CPU - before.CPU).Microseconds()) / float64(n), err
	}
}

func (b *bench) cpu(all []*process) error {
	heading(fmt.Sprintf("CPU time per request in µs: ratio to Lura (lowest to highest of %d rounds)", b.rounds), all)
	for _, e := range endpoints {
		if err := compare(e.label, all, b.rounds, cpuOf(e.requests, get(e.path, io.Discard))); err != nil {
			return err
		}
	}
	return nil
}

// fresh takes a turn on a new process in the contender's role.
func (b *bench) fresh(measure turn) turn {
	return func(like *process) (float64, error) {
		p, err := start(like.role, b.backend.addrs)
		if err != nil {
			return 0, err
		}
		defer p.stop()
		return measure(p)
	}
}

// peakOf measures the memory that a new process needs for n requests.
func (b *bench) peakOf(conns, n int, r request) turn {
	return b.fresh(func(p *process) (float64, error) {
		if err := saturate(p, conns, n, r); err != nil {
			return 0, err
		}
		return p.peakMiB()
	})
}

func (b *bench) memory(all []*process) error {
	heading("Peak resident memory in MiB", all[:pair])
	// The heap of each must have time to grow to its full size.
	return compare("1,000 busy connections", all[:pair], b.slowRounds, b.peakOf(1000, 40_000, get("/delayed/7", io.Discard)))
}

func (b *bench) latency(all []*process) error {
	heading("99th percentile of latency in ms, at 70 % of the rate that saturates Lura", all[:pair])
	for _, e := range endpoints {
		r, n, begin := get(e.path, io.Discard), 2*e.requests, time.Now()
		if err := saturate(all[0], pacedConns, n, r); err != nil {
			return err
		}
		rate := 0.7 * float64(n) / time.Since(begin).Seconds()
		if err := compare(fmt.Sprintf("%s, %.0f/s", e.label, rate), all[:pair], b.slowRounds, func(p *process) (float64, error) {
			p99, err := pacedP99(p, pacedConns, rate, b.pacedTurn, r)
			return p99.Seconds() * 1000, err
		}); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) connections(all []*process) error {
	heading("Connections", all[:gateways])
	for _, row := range []struct {
		label   string
		measure turn
	}{
		{"backend with TLS that offers HTTP/2: requests of 100 that use it", b.http2},
		{"the same: µs of CPU", cpuOf(1000, get("/tls/7", io.Discard))},
		{"POST with `Expect: 100-continue`: µs of CPU", cpuOf(1000, upload("/upload/7"))},
		{"4 bursts of 200 requests: connections to the backend", b.fresh(b.bursts)},
		{"100 slow readers of 100 KB: peak MiB", b.peakOf(100, 100, get("/100k/7", slowReader{}))},
	} {
		if err := compare(row.label, all[:gateways], b.slowRounds, row.measure); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) http2(p *process) (float64, error) {
	seen, err := b.backend.during(func() error { return saturate(p, conns, 100, get("/tls/7", io.Discard)) })
	return float64(seen.HTTP2), err
}

func (b *bench) bursts(p *process) (float64, error) {
	seen, err := b.backend.during(func() (err error) {
		for i := 0; i < 4 && err == nil; i++ {
			err = saturate(p, 200, 200, get("/delayed/7", io.Discard))
		}
		return err
	})
	return float64(seen.Connections), err
}

// profile prints where the fast path spends its time over all endpoints.
func (b *bench) profile(all []*process) error {
	p := all[slices.Index(contenders, roleFast)]
	if _, err := p.ask(orderStartProfile); err != nil {
		return err
	}
	for _, e := range endpoints {
		if err := saturate(p, conns, b.slowRounds*e.requests, get(e.path, io.Discard)); err != nil {
			return err
		}
	}
	r, err := p.ask(orderStopProfile)
	if err != nil {
		return err
	}
	const file = "bin/gateway.pprof"
	if err := errors.Join(os.MkdirAll("bin", 0o755), os.WriteFile(file, r.Profile, 0o644)); err != nil {
		return err
	}
	fmt.Printf("\nProfile of the fast path, kept in %s\n\n", file)
	top := exec.Command("go", "tool", "pprof", "-top", "-nodecount=15", file)
	top.Stdout, top.Stderr = os.Stdout, os.Stderr
	return top.Run()
}
