package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// jaegerConfig takes the addresses of OTLP and of queries, and the data folder.
const jaegerConfig = `service:
  extensions: [jaeger_storage, jaeger_query]
  pipelines: {traces: {receivers: [otlp], exporters: [jaeger_storage_exporter]}}
  telemetry: {metrics: {level: none}}
receivers: {otlp: {protocols: {http: {endpoint: %q}}}}
exporters: {jaeger_storage_exporter: {trace_storage: disk}}
extensions:
  jaeger_query: {storage: {traces: disk}, http: {endpoint: %q}, grpc: {endpoint: "127.0.0.1:0"}}
  jaeger_storage: {backends: {disk: {badger: {ephemeral: false, directories: {keys: %[3]q, values: %[3]q}}}}}
`

// jaeger stores spans in Badger. Like the manager, it responds once they are written.
var jaeger = contender{name: "jaeger", binary: "jaeger", setup: func(s *server) ([]string, error) {
	var addrs [2]string
	for i := range addrs {
		var err error
		if addrs[i], err = freeAddr(); err != nil {
			return nil, err
		}
	}
	s.writeSpans, s.ready = "http://"+addrs[0]+"/v1/traces", "http://"+addrs[1]+"/api/services"
	file := filepath.Join(s.dir, "jaeger.yml")
	return []string{"--config", file}, os.WriteFile(file, fmt.Appendf(nil, jaegerConfig, addrs[0], addrs[1], filepath.Join(s.dir, "data")), 0o644)
}}

// traces sends the spans of a real gateway to the manager and to Jaeger, in turns.
func traces(ctx context.Context, o options) error {
	recorded, err := record(ctx, o)
	if err != nil {
		return err
	}
	servers, stop, err := startAll(ctx, o, binnacleNative, jaeger)
	if err != nil {
		return err
	}
	defer stop()
	recorded.removeReservedAttributes()
	p, perTurn := newReplay(recorded, o.nodes), o.rounds*o.nodes*recorded.spans.SpanCount()
	all := make([]*turns, len(servers))
	for i, s := range servers {
		all[i] = &turns{s: s}
	}
	err = takeTurns(o, all, func(t *turns) (float64, error) {
		return t.s.costOf(perTurn, o.settle, func() error {
			for i := range o.rounds * o.nodes {
				body, err := p.nextSpans(i % o.nodes)
				if err != nil {
					return err
				}
				if err := t.s.sendSpans(i%o.nodes, body); err != nil {
					return fmt.Errorf("%s: %w", t.s.name, err)
				}
			}
			return ctx.Err()
		})
	})
	if err != nil {
		return err
	}
	fmt.Printf("%d turns of %d spans and the %v after them; CPU seconds of the process per million spans\n\n", o.reps+1, perTurn, o.settle.Round(time.Second))
	printTurns(all, "spans")
	return nil
}
