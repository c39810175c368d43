package events

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestACompressedEventKeepsItsData(t *testing.T) {
	const brief = `{"rows":[]}`
	whole := `{"rows":[` + strings.Repeat(`"GET /orders",`, 1000) + `""]}`
	ctx, store := t.Context(), statetest.Memory(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	want := func(what string, e api.Event, data string) {
		t.Helper()
		if string(e.Data) != data {
			t.Errorf("%s: got %.40s; want %.40s", what, e.Data, data)
		}
	}
	l, err := Open(ctx, Options{Store: store})
	check(err)
	stream := l.Subscribe(ctx)
	e, err := l.AppendCompressed(ctx, api.Event{Kind: DeployPassed, Data: json.RawMessage(whole)}, json.RawMessage(brief))
	check(err)
	want("the stream", testkit.Receive(t, stream), whole)

	reopened, err := Open(ctx, Options{Store: store})
	check(err)
	for _, l := range []*Log{l, reopened} {
		for isBrief, data := range map[bool]string{false: whole, true: brief} {
			list, err := l.List(ctx, Filter{Brief: isBrief})
			check(err)
			want("List", list[0], data)
		}
		got, _ := l.Get(e.ID)
		want("Get", got, whole)
	}

	stored, err := store.List(ctx, prefix)
	check(err)
	var ofOlderManager api.Event
	check(json.Unmarshal(stored[0].Value, &ofOlderManager))
	want("an older manager", ofOlderManager, brief)
	if n := len(stored[0].Value); n > len(whole)/10 {
		t.Errorf("got %d stored bytes for %d", n, len(whole))
	}
}

func FuzzUnpack(f *testing.F) {
	f.Add(pack([]byte(`{"service":"shop"}`)))
	f.Add(pack([]byte(`"` + strings.Repeat("x", MaxEventBytes) + `"`)))
	f.Fuzz(func(t *testing.T, packed []byte) {
		data, err := unpack(packed)
		if err == nil && (len(data) > MaxEventBytes || !json.Valid(data)) {
			t.Errorf("got %d bytes that no event can have", len(data))
		}
	})
}
