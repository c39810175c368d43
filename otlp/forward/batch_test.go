package forward

import (
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"
)

// Splitting a batch runs outside the receiver's memory budget.
func TestCountingItemsDecodesNoValues(t *testing.T) {
	td := ptrace.NewTraces()
	list := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans().AppendEmpty().Attributes().PutEmptySlice("k")
	for range 10_000 {
		list.AppendEmpty().SetEmptySlice()
	}
	body, err := new(ptrace.ProtoMarshaler).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	var items int
	if allocs := testing.AllocsPerRun(1, func() { items = countItems(tracesSignal, body) }); items != 1 || allocs > 1000 {
		t.Errorf("got %d spans in %v allocations; want 1, and none for each value", items, allocs)
	}
}
