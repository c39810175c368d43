package otlp

import (
	"context"
	"net"
	"net/netip"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/encoding"
	_ "google.golang.org/grpc/encoding/gzip" // registers the decompressor
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/stats"
	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	"github.com/binnacle-project/binnacle"
)

// gRPC runs interceptors and unary handlers after it has read the message, which is
// too late for limits. So we enforce them in three other places. The tap handle sees
// the headers before the stream exists. The methods are registered as streams, which
// look the same on the wire and let us act before reading. They read the message
// in pieces, so that its memory is counted as it arrives: see message.go.

// GRPCServer returns a server for the OTLP services, which authenticates senders
// with identify. extra adds options such as credentials. The caller starts and stops
// it.
func (r *Receiver) GRPCServer(identify Identify, extra ...grpc.ServerOption) *grpc.Server {
	opts := append([]grpc.ServerOption{
		grpc.InTapHandle(r.tap(identify)),
		grpc.StatsHandler(callStats{r}),
		grpc.ForceServerCodecV2(codec{encoding.GetCodecV2(proto.Name)}),
		grpc.MaxConcurrentStreams(100),
		// This limits the bytes that arrive before they are read. gRPC opens the window for each larger read.
		grpc.StaticStreamWindowSize(64 << 10),
		grpc.StaticConnWindowSize(1 << 20),
		grpc.MaxHeaderListSize(16 << 10),
		grpc.ConnectionTimeout(10 * time.Second),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 10 * time.Second, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionIdle: 15 * time.Minute, Time: 2 * time.Minute, Timeout: 20 * time.Second}),
	}, extra...)
	s := grpc.NewServer(opts...)
	s.RegisterService(r.serviceDesc("metrics.v1.MetricsService", metricsSignal), nil)
	s.RegisterService(r.serviceDesc("trace.v1.TraceService", tracesSignal), nil)
	s.RegisterService(r.serviceDesc("logs.v1.LogsService", logsSignal), nil)
	return s
}

// originKey is the context key under which the tap handle stores an admitted.
type originKey struct{}

type admitted struct {
	sender Sender
	origin binnacle.Origin
	done   context.CancelFunc // ends the reading of the message, and its timeout
}

// tap authenticates the sender, and can refuse it before the stream exists.
func (r *Receiver) tap(identify Identify) tap.ServerInHandle {
	return func(ctx context.Context, info *tap.Info) (context.Context, error) {
		header := func(name string) string {
			if v := info.Header.Get(name); len(v) > 0 {
				return v[0]
			}
			return ""
		}
		s := Sender{Header: header}
		if p, ok := peer.FromContext(ctx); ok {
			s.Peer = addrPort(p.Addr)
			if t, ok := p.AuthInfo.(credentials.TLSInfo); ok {
				s.TLS = &t.State
			}
		}
		sig, isExport := signalOf(info.FullMethodName)
		o, err := runIdentify(identify, ctx, s)
		if err == nil {
			err = r.admission.check(sig)
		}
		if err != nil {
			ref := classify(err)
			if isExport {
				r.meters.done(sig, overGRPC, time.Now(), Result{}, ref.reason)
				r.report(s, sig, ref)
			}
			return ctx, ref.grpc()
		}
		ctx, cancel := context.WithTimeout(ctx, r.bodies.total)
		return context.WithValue(ctx, originKey{}, admitted{s, o, cancel}), nil
	}
}

const servicePrefix = "opentelemetry.proto.collector."

func signalOf(method string) (signal, bool) {
	switch method {
	case "/" + servicePrefix + "metrics.v1.MetricsService/Export":
		return metricsSignal, true
	case "/" + servicePrefix + "trace.v1.TraceService/Export":
		return tracesSignal, true
	case "/" + servicePrefix + "logs.v1.LogsService/Export":
		return logsSignal, true
	}
	return "", false
}

func addrPort(a net.Addr) netip.AddrPort {
	if t, ok := a.(*net.TCPAddr); ok {
		return t.AddrPort()
	}
	if a == nil {
		return netip.AddrPort{}
	}
	ap, _ := netip.ParseAddrPort(a.String()) // zero if it is not an IP address
	return ap
}

// serviceDesc describes a service with the one method Export.
func (r *Receiver) serviceDesc(name string, sig signal) *grpc.ServiceDesc {
	return &grpc.ServiceDesc{
		ServiceName: servicePrefix + name,
		Streams: []grpc.StreamDesc{{StreamName: "Export", Handler: func(_ any, stream grpc.ServerStream) error {
			return r.export(stream, sig)
		}}},
	}
}

// callStats is a stats.Handler that counts gRPC calls from first byte to last. A method
// handler could not, because gRPC answers some calls without it.
type callStats struct{ r *Receiver }

// call is the state of one gRPC call, kept in its context.
type call struct {
	sig     signal
	start   time.Time
	handled bool // export counts it
}

type callKey struct{}

// TagRPC implements stats.Handler.
func (w callStats) TagRPC(ctx context.Context, info *stats.RPCTagInfo) context.Context {
	sig, ok := signalOf(info.FullMethodName)
	if !ok {
		return ctx
	}
	return context.WithValue(ctx, callKey{}, &call{sig: sig, start: time.Now()})
}

// HandleRPC implements stats.Handler.
func (w callStats) HandleRPC(ctx context.Context, s stats.RPCStats) {
	switch s := s.(type) {
	case *stats.Begin:
		w.r.admission.calls.Add(1)
	case *stats.End:
		w.r.admission.calls.Add(-1)
		if c, ok := ctx.Value(callKey{}).(*call); ok && !c.handled && s.Error != nil {
			ref := classify(classifyReceive(s.Error))
			w.r.meters.done(c.sig, overGRPC, c.start, Result{}, ref.reason)
			w.r.reportCall(ctx, c.sig, ref)
		}
	}
}

// TagConn implements stats.Handler.
func (callStats) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }

// HandleConn implements stats.Handler.
func (callStats) HandleConn(context.Context, stats.ConnStats) {}

// export handles one Export call.
func (r *Receiver) export(stream grpc.ServerStream, sig signal) error {
	start := time.Now()
	if c, ok := stream.Context().Value(callKey{}).(*call); ok {
		c.handled = true
	}
	resp, res, err := r.serveGRPC(stream, sig)
	why := accepted
	if err == nil {
		if err = stream.SendMsg(resp); err != nil {
			err = classifyReceive(err) // the sender has left
		}
	}
	if err != nil {
		ref := classify(err)
		why = ref.reason
		if why == internal {
			r.log.Error("could not store a batch", "signal", string(sig), "err", err)
		}
		r.reportCall(stream.Context(), sig, ref)
		err = ref.grpc()
	}
	r.meters.done(sig, overGRPC, start, res, why)
	return err
}

// reportCall reports the refusal of a call that the tap handle has admitted.
func (r *Receiver) reportCall(ctx context.Context, sig signal, ref *refusal) {
	if from, ok := ctx.Value(originKey{}).(admitted); ok {
		r.report(from.sender, sig, ref)
	}
}

func (r *Receiver) serveGRPC(stream grpc.ServerStream, sig signal) (*grpcResponse, Result, error) {
	var none Result
	if sig == logsSignal && r.o.Logs == nil {
		return nil, none, errLogs
	}
	ctx := stream.Context()
	from, ok := ctx.Value(originKey{}).(admitted)
	if !ok {
		return nil, none, refuse(unauthenticated, "the sender was not identified")
	}
	defer from.done()
	if err := r.awaitRoom(ctx, sig); err != nil {
		return nil, none, err
	}
	sh := r.openShare(from.sender, sig)
	defer sh.Release()
	body, err := sh.whileReading(func() ([]byte, error) {
		return r.bodies.readMessage(ctx, r.o.MaxBytes, sh)
	}, func(error) { from.done() })
	if err != nil {
		return nil, none, err
	}
	defer r.bodies.put(body)
	defer r.overload.noteExport(sig, time.Now())
	b := r.newBatch(sig, len(body))
	defer b.release()
	res, err := r.receive(ctx, sig, from.origin, body, false, b, sh)
	if err != nil {
		return nil, none, err
	}
	response, err := b.response(res, false)
	if err != nil {
		return nil, none, err
	}
	return &grpcResponse{response}, res, r.sync(sig)
}

// awaitRoom waits for room in the backlog. Meanwhile the call does not count as in flight.
func (r *Receiver) awaitRoom(ctx context.Context, sig signal) error {
	if !r.isBacklogFull(sig) {
		return nil
	}
	r.admission.calls.Add(-1)
	defer r.admission.calls.Add(1)
	return r.awaitBacklog(ctx, sig, 0)
}

// classifyReceive classifies an error that gRPC met on a stream.
func classifyReceive(err error) error {
	switch st := grpcstatus.Convert(err); st.Code() {
	case codes.Canceled, codes.DeadlineExceeded, codes.Unavailable:
		return &refusal{reason: gone, retry: time.Second, err: err}
	default:
		return refuse(badRequest, "%s", st.Message())
	}
}

// grpcResponse is an encoded answer.
type grpcResponse struct{ body []byte }

// codec carries our own responses, and any other service's
// messages by protobuf's own codec.
type codec struct{ encoding.CodecV2 }

func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	if resp, ok := v.(*grpcResponse); ok {
		return mem.BufferSlice{mem.SliceBuffer(resp.body)}, nil
	}
	return c.CodecV2.Marshal(v)
}
