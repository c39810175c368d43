package intake

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// nameOfSpans passes spans with the instance ID "blue" from an address that ends in some number, and returns their name.
func (r *rig) nameOfSpans(scope string, address byte) (name string) {
	td := ptrace.NewTraces()
	res := td.ResourceSpans().AppendEmpty()
	res.Resource().Attributes().PutStr(attrService, "gw")
	res.Resource().Attributes().PutStr(attrInstance, "blue")
	res.Resource().Attributes().PutStr("deployment.environment", "production")
	spans := res.ScopeSpans().AppendEmpty()
	spans.Scope().SetName(scope)
	spans.Spans().AppendEmpty().SetName("GET /")
	receive := func(_ context.Context, _ binnacle.Origin, batch *wire.Traces) (otlp.Result, error) {
		name = meaning.Text(batch.Resources[0].Attrs, attrInstance)
		return otlp.Result{}, nil
	}
	batch, err := wire.TracesFromPdata(td)
	if err == nil {
		_, err = r.Sink(otlp.SinkFuncs{Traces: receive}).WriteTraces(r.t.Context(), binnacle.Origin{Peer: netip.AddrFrom4([4]byte{192, 0, 2, address})}, batch)
	}
	if err != nil {
		r.t.Fatal(err)
	}
	if left := meaning.Text(batch.Resources[0].Attrs, attrInstance); left != "blue" {
		r.t.Errorf("the batch was left with the name %q; want it as it came", left)
	}
	return name
}

func TestSpansGetTheNameOfTheirCounts(t *testing.T) {
	const ofKrakenD = "io.krakend.krakend-otel"

	r := newRig(t)
	var dropped binnacle.NodeID
	r.o.DropAlias = func(id binnacle.NodeID, _ string) { dropped = id }
	counted := r.send(sender{start: time.Now().Add(-time.Minute)}, 1)
	if got := r.nameOfSpans("another library", 1); got != "blue" {
		t.Errorf("another product: got the name %q; want its own", got)
	}
	if got := r.nameOfSpans(ofKrakenD, 2); got != "blue" {
		t.Errorf("another address: got the name %q; want its own", got)
	}
	if got := r.nameOfSpans(ofKrakenD, 1); got != counted || dropped != "blue" {
		t.Errorf("got the name %q, and %q was dropped; want %q in place of blue", got, dropped, counted)
	}
}
