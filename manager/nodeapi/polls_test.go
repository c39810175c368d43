package nodeapi

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"math"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/api"
)

func TestNodeBounds(t *testing.T) {
	for _, c := range []struct {
		want         int
		files        uint64
		polls, conns int
	}{
		{20_000, 1 << 20, 20_000, 40_000 + maxHandshakes},
		{20_000, math.MaxUint64, 20_000, 40_000 + maxHandshakes},
		{20_000, 20_000, 14_232, 18_976}, // polls before second connections
		{100, 4096, 100, 200 + maxHandshakes},
		{100, 10, 6, 8},
	} {
		if polls, conns := nodeBounds(c.want, c.files); polls != c.polls || conns != c.conns {
			t.Errorf("nodeBounds(%d, %d): got %d, %d; want %d, %d", c.want, c.files, polls, conns, c.polls, c.conns)
		}
	}
}

// Short of memory a manager takes no other poll, and keeps those that it holds.
func TestPollsAreShedForMemory(t *testing.T) {
	p := newPolls(10, nil, metrics.NewSet())
	now := time.Now()
	if err := p.admit(&parkedPoll{}, p.seen(), now); err != nil {
		t.Fatal(err)
	}
	p.soft, p.used = 1<<20, func() uint64 { return 2 << 20 }
	var problem *api.Problem
	if err := p.admit(&parkedPoll{}, p.seen(), now.Add(time.Second)); !errors.As(err, &problem) || problem.Status != http.StatusServiceUnavailable {
		t.Errorf("got %v; want 503", err)
	}
	if n := p.shortOfMemory.Get(); n != 1 || p.count() != 1 {
		t.Errorf("binnacle_node_shed_total counts %d for memory, and %d polls are held; want 1 and 1", n, p.count())
	}
}

// Connections beyond the bound are closed before a handshake.
func TestConnectionsAreShed(t *testing.T) {
	raw, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := listenForNodes(raw, &tls.Config{}, nil, 0, slog.New(slog.DiscardHandler), metrics.NewSet())
	defer l.Close()
	c, err := tls.Dial("tcp", l.Addr().String(), &tls.Config{InsecureSkipVerify: true})
	if err == nil {
		c.Close()
		t.Fatal("a connection too many got a handshake")
	}
	if n := l.shed.Get(); n != 1 {
		t.Errorf("binnacle_node_shed_total counts %d connections; want 1", n)
	}
}

func TestPreferWait(t *testing.T) {
	for in, want := range map[string]time.Duration{
		"": 0, "wait=30": 30 * time.Second, "respond-async, wait=10": 10 * time.Second, "Wait=\"5\"": 5 * time.Second,
		"wait=-1": 0, "wait=x": 0, "wait=999999": time.Minute,
	} {
		if got := preferWait(http.Header{"Prefer": {in}}, time.Minute); got != want {
			t.Errorf("preferWait(%q): got %v; want %v", in, got, want)
		}
	}
}

func TestPreferWaitIsCapped(t *testing.T) {
	if got := preferWait(http.Header{"Prefer": {"wait=86400"}}, maxWait); got != maxWait {
		t.Errorf("got %v; want %v", got, maxWait)
	}
}

func TestOpenFilesWarnOnlyNearTheirLimit(t *testing.T) {
	var log strings.Builder
	// No limit on open files allows this many polls.
	p := New(Options{MaxPolls: math.MaxInt, Log: slog.New(slog.NewTextHandler(&log, nil)), Metrics: metrics.NewSet()}).polls
	p.max = 10
	for held := 1; held <= p.max; held++ {
		if err := p.admit(&parkedPoll{}, p.seen(), time.Now()); err != nil {
			t.Fatal(err)
		}
		want := 0
		if held >= 8 {
			want = 1
		}
		if got := strings.Count(log.String(), "open files"); got != want {
			t.Errorf("%d of %d polls: got %d warnings; want %d", held, p.max, got, want)
		}
	}
}
