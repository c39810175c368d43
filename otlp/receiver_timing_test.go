package otlp

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// BenchmarkReceive times an export up to its sink, with the batch of a small gateway and that of a Collector.
// Over gRPC it includes the client.
func BenchmarkReceive(b *testing.B) {
	r := New(Options{Sink: SinkFuncs{}})
	server := r.GRPCServer(anyone)
	defer server.Stop()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	go server.Serve(ln)
	conn, err := grpc.NewClient(ln.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		b.Fatal(err)
	}
	defer conn.Close()
	handler, client := r.HTTPHandler(anyone), ptraceotlp.NewGRPCClient(conn)
	for _, spans := range []int{20, 8192} {
		export := ptraceotlp.NewExportRequestFromTraces(sampleTraces(spans))
		body, _ := export.MarshalProto()
		b.Run(fmt.Sprint("HTTP/", spans), func(b *testing.B) {
			for b.Loop() {
				req, _ := http.NewRequest(http.MethodPost, "/v1/traces", bytes.NewReader(body))
				req.Header.Set("Content-Type", mediaProto)
				w := &discardWriter{h: http.Header{}}
				handler.ServeHTTP(w, req)
				if w.status != http.StatusOK {
					b.Fatal(w.status)
				}
			}
		})
		for _, compressor := range []string{"identity", "gzip"} {
			b.Run(fmt.Sprint("gRPC/", compressor, "/", spans), func(b *testing.B) {
				for b.Loop() {
					if _, err := client.Export(b.Context(), export, grpc.UseCompressor(compressor)); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
