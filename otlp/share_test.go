package otlp

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/membudget"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// A spanSender sends spans on a connection of its own, which delivers only its first bytes. It reports whether
// they were taken.
type spanSender func(spans, delivered int) bool

func exporterOverGRPC(t *testing.T, r *rig) spanSender {
	srv := r.GRPCServer(anyone)
	ln := serveInMemory(t, srv.Serve, srv.Stop)
	return func(spans, delivered int) bool {
		client := ptraceotlp.NewGRPCClient(ln.dialGRPC(t, delivered))
		_, err := client.Export(t.Context(), ptraceotlp.NewExportRequestFromTraces(sampleTraces(spans)))
		if code := grpcstatus.Code(err); !slices.Contains([]codes.Code{codes.OK, codes.Unavailable, codes.DeadlineExceeded}, code) {
			t.Errorf("got %v; want an answer that senders repeat", err)
		}
		return err == nil
	}
}

func exporterOverHTTP(t *testing.T, r *rig) spanSender {
	ln := r.httpInMemory(t)
	return func(spans, delivered int) bool {
		body, _ := ptraceotlp.NewExportRequestFromTraces(sampleTraces(spans)).MarshalProto()
		conn, err := ln.Dial()
		if err != nil {
			t.Error(err)
			return false
		}
		defer conn.Close()
		const head = "POST /v1/traces HTTP/1.1\r\nHost: x\r\nUser-Agent: %d spans\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n%s"
		go fmt.Fprintf(&slowConn{conn, delivered}, head, spans, mediaProto, len(body), body)
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Error(err)
			return false
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK && resp.Header.Get("Retry-After") == "" {
			t.Errorf("got %s; want an answer that senders repeat", resp.Status)
		}
		return resp.StatusCode == http.StatusOK
	}
}

// refusals collects what a receiver reports.
type refusals struct {
	mu   sync.Mutex
	list []Refused
}

func (r *refusals) add(one Refused) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = append(r.list, one)
}

func (r *refusals) holdingUp() []Refused {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.list), func(one Refused) bool { return one.Reason != api.ReasonHoldsUp })
}

const everyByte = 1 << 30

func TestASlowSenderTakesOnlyItsShare(t *testing.T) {
	const slowExports = 16
	for protocol, connect := range map[string]func(*testing.T, *rig) spanSender{"gRPC": exporterOverGRPC, "HTTP": exporterOverHTTP} {
		for _, tt := range []struct {
			name     string
			bytes    int64
			inFlight int
			isNamed  bool
		}{
			{"with room for all", 64 << 20, 512, false},
			{"with all memory", 1 << 20, 512, true},
			{"with all places", 64 << 20, slowExports, true},
		} {
			t.Run(protocol+" "+tt.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var told refusals
					r := newBareRig(t, Options{Budget: membudget.New(tt.bytes), MaxInFlight: tt.inFlight, Refused: told.add})
					export := connect(t, r)
					var slow sync.WaitGroup
					for range slowExports {
						slow.Go(func() {
							if export(2000, 100_000) {
								t.Error("an export that never ends was taken")
							}
						})
						synctest.Wait()
					}
					time.Sleep(time.Second)
					began := time.Now()
					if isTaken := export(1, everyByte); !isTaken || time.Since(began) > time.Second {
						t.Errorf("another sender: got taken %v after %v; want it taken within a second", isTaken, time.Since(began))
					}
					slow.Wait()
					synctest.Wait()
					if got := told.holdingUp(); len(got) > 0 != tt.isNamed {
						t.Errorf("got %+v as holding up others; want any: %v", got, tt.isNamed)
					}
					if r.admission.inFlight() != 0 || r.o.Budget.Used() != 0 {
						t.Errorf("%d requests and %d bytes are left; want none", r.admission.inFlight(), r.o.Budget.Used())
					}
				})
			})
		}
	}
}

func TestABusySenderIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var told refusals
		slowStore := func(context.Context, binnacle.Origin, *wire.Traces) (Result, error) {
			time.Sleep(time.Minute)
			return Result{}, nil
		}
		r := newBareRig(t, Options{Budget: membudget.New(8 << 20), Sink: SinkFuncs{Traces: slowStore}, Refused: told.add})
		export := exporterOverHTTP(t, r)
		var all sync.WaitGroup
		defer all.Wait()
		all.Go(func() { export(20_000, everyByte) })
		synctest.Wait()
		if export(19_000, everyByte) {
			t.Error("a second large export was taken; want it to lack memory")
		}
		if got := told.holdingUp(); len(got) != 1 || got[0].UserAgent != "20000 spans" || got[0].LosesMetrics {
			t.Errorf("got %+v as holding up others; want the first sender", got)
		}
		if status := postEmpty(r.Receiver, metricsSignal); status != http.StatusOK {
			t.Errorf("counts meanwhile: got %d; want 200", status)
		}
	})
}

func TestCountsDoNotSufferForTheMemoryOfOtherRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newBareRig(t, Options{SoftMemory: 100 << 20})
		r.admission.live = func() uint64 { return 120 << 20 }
		large := r.o.Budget.Open(membudget.Spans, membudget.Owner{})
		if _, err := large.Grow(t.Context(), 30<<20, 0); err != nil {
			t.Fatal(err)
		}
		large.Release()
		if spans, counts := postEmpty(r.Receiver, tracesSignal), postEmpty(r.Receiver, metricsSignal); spans == http.StatusOK || counts != http.StatusOK {
			t.Errorf("after a large request: got %d for spans and %d for counts; want only counts taken", spans, counts)
		}
		time.Sleep(time.Minute)
		if got := postEmpty(r.Receiver, metricsSignal); got != http.StatusServiceUnavailable {
			t.Errorf("with a heap that stays full: got %d for counts; want 503", got)
		}
	})
}
