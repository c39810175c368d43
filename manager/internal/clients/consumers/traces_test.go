package consumers

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
)

const userAttribute = "http.request.header.x-user"

// storeWithHeader finds one span, which was stored with the header of its user.
type storeWithHeader struct{ jaegerapi.Store }

func (storeWithHeader) Find(context.Context, jaegerapi.Query) (jaegerapi.Answer, error) {
	td := ptrace.NewTraces()
	span := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	span.Attributes().PutEmptySlice(userAttribute).AppendEmpty().SetStr("alice")
	return jaegerapi.Answer{Traces: []ptrace.Traces{td}}, nil
}

func TestTheHeaderOfAUserIsHiddenAndErased(t *testing.T) {
	var erased string
	store := Traces{Store: storeWithHeader{}, UserAttribute: userAttribute, Erased: func(name string, _ time.Time) bool { return name == erased }}
	byTag := jaegerapi.Query{Tags: map[string]string{userAttribute: `["alice"]`}}
	hasHeader := func(ctx context.Context) bool {
		a, _ := store.Find(ctx, jaegerapi.Query{})
		return a.Traces[0].ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0).Attributes().Len() > 0
	}
	if a, err := store.Find(t.Context(), byTag); err != nil || len(a.Traces) != 1 || !hasHeader(t.Context()) {
		t.Errorf("with the right: got %d traces, %v; want one with the header", len(a.Traces), err)
	}
	if _, err := store.Find(WithoutNames(t.Context()), byTag); !errors.Is(err, ErrHidden) || hasHeader(WithoutNames(t.Context())) {
		t.Errorf("without the right: got %v, or the header; want a refusal, and no header", err)
	}
	erased = "alice"
	if a, err := store.Find(t.Context(), byTag); err != nil || len(a.Traces) > 0 || hasHeader(t.Context()) {
		t.Errorf("after the erasure: got %d traces, %v, or the header; want nothing", len(a.Traces), err)
	}
}
