package discovery

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/luraproject/lura/v2/sd"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestSRVHosts(t *testing.T) {
	f := func(records []*net.SRV, want ...string) {
		t.Helper()
		if got := srvHosts("http", records); !slices.Equal(got, want) {
			t.Errorf("srvHosts: got %q; want %q", got, want)
		}
	}
	f([]*net.SRV{{Target: "b.", Port: 2}, {Target: "a.", Port: 1}}, "http://a:1", "http://b:2")
	f([]*net.SRV{{Target: "a.", Port: 1, Weight: 10}, {Target: "b.", Port: 1, Weight: 20}}, "http://a:1", "http://b:1", "http://b:1")
	f([]*net.SRV{{Target: "a.", Port: 1, Weight: 10}, {Target: "b.", Port: 1, Weight: 0}}, "http://a:1", "http://b:1")
	f([]*net.SRV{{Target: "spare.", Port: 1, Priority: 2}, {Target: "a.", Port: 1, Priority: 1}}, "http://a:1")
	many := srvHosts("http", []*net.SRV{{Target: "a.", Port: 1, Weight: 65535}, {Target: "b.", Port: 1, Weight: 65534}})
	if len(many) > maxDNSHosts+2 {
		t.Errorf("coprime weights: %d hosts; want at most %d", len(many), maxDNSHosts)
	}
}

func TestDNSSubscriber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var answer atomic.Value // "" is a failure
		answer.Store("")
		s := &Subscriber{name: "_x._tcp.test", Scheme: "https", Log: slog.New(slog.DiscardHandler), Lookup: func(context.Context, string, string, string) (string, []*net.SRV, error) {
			target := answer.Load().(string)
			if target == "" {
				return "", nil, errors.New("no such host")
			}
			return "", []*net.SRV{{Target: target, Port: 8443}}, nil
		}}
		ctx, cancel := context.WithCancel(t.Context())
		s.update(ctx)
		if _, err := s.Hosts(); !errors.Is(err, sd.ErrNoHosts) {
			t.Errorf("before the first answer: %v; want ErrNoHosts", err)
		}
		go s.run(ctx, time.Minute)
		hosts := func() string {
			testkit.Step(time.Minute)
			hs, err := s.Hosts()
			if err != nil || len(hs) != 1 {
				t.Fatalf("Hosts: %q, %v", hs, err)
			}
			return hs[0]
		}
		answer.Store("a.")
		if got := hosts(); got != "https://a:8443" {
			t.Errorf("after a minute: %q", got)
		}
		answer.Store("")
		if got := hosts(); got != "https://a:8443" {
			t.Errorf("after a failed Lookup: %q; want the old host", got)
		}
		answer.Store("b.")
		if got := hosts(); got != "https://b:8443" {
			t.Errorf("after a change: %q", got)
		}
		cancel()
		synctest.Wait() // run has ended, or the bubble fails
	})
}

func TestSRVLookupsDuringAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var up atomic.Bool
		var lookups atomic.Int32
		lookup := func(ctx context.Context, _, _, _ string) (string, []*net.SRV, error) {
			lookups.Add(1)
			if !up.Load() {
				<-ctx.Done()
				return "", nil, ctx.Err()
			}
			return "", []*net.SRV{{Target: "a.", Port: 1}}, nil
		}
		var names []*Subscriber
		for range 8 {
			names = append(names, &Subscriber{Scheme: "http", Log: slog.New(slog.DiscardHandler), Lookup: lookup})
		}
		build := func() time.Duration {
			var l srvLookups
			began := time.Now()
			for _, s := range slices.Concat(names, names) {
				l.start(t.Context(), s, defaultDNSTTL)
			}
			l.first.Wait()
			return time.Since(began)
		}
		if took := build(); took != dnsTimeout || lookups.Load() != 8 {
			t.Errorf("16 backends with 8 names took %v and %d lookups; want %v and 8", took, lookups.Load(), dnsTimeout)
		}
		up.Store(true)
		testkit.Step(minDNSTTL)
		if _, err := names[0].Hosts(); err != nil {
			t.Errorf("a second after DNS returned: %v", err)
		}
		up.Store(false)
		if took := build(); took != 0 {
			t.Errorf("a build with known names waited %v for DNS", took)
		}
	})
}
