package wire

import (
	"bytes"
	"errors"
	"math"
	"runtime"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pmetric"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/binnacle-project/binnacle"
)

// within wraps b in the given fields, the outermost first.
func within(b []byte, fields ...protowire.Number) []byte {
	for _, field := range slices.Backward(fields) {
		b = appendMessage(nil, field, b)
	}
	return b
}

func allocatedBy(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

// emptyMessages is field 1, many times: the resources of a request, or the values of
// an array.
var emptyMessages = bytes.Repeat([]byte{1<<3 | bytesType, 0}, 100_000)

func TestGroupHidesNothingFromTheLimits(t *testing.T) {
	b := slices.Concat([]byte{15<<3 | byte(protowire.StartGroupType), 1 << 3, 0}, emptyMessages, []byte{15<<3 | byte(protowire.EndGroupType)})
	for signal, decode := range map[string]func([]byte, Limits) (Omitted, error){"metrics": new(Metrics).Decode, "traces": new(Traces).Decode} {
		var err error
		if n := allocatedBy(func() { _, err = decode(b, testLimits) }); n > len(b) || !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: %d bytes allocated %d, error %v; want ErrMalformed before anything is decoded", signal, len(b), n, err)
		}
	}
}

func TestVarintHasAtMost64Bits(t *testing.T) {
	tenBytes := func(tag, first, last byte) []byte {
		return slices.Concat([]byte{tag, first | 0x80}, bytes.Repeat([]byte{0x80}, 8), []byte{last})
	}
	attribute := func(value []byte) []byte {
		return within(append(within([]byte("k"), 1), within(value, 2)...), 1, 2, 2, 5, 1, 7)
	}
	scope := within(nil, 2, 5, 1)
	for name, c := range map[string]struct {
		b    []byte
		want error
	}{
		"length":          {within(append(tenBytes(2<<3|bytesType, byte(len(scope)), 2), scope...), 1), ErrMalformed},
		"attribute":       {attribute(tenBytes(tagInt, 0, 2)), ErrMalformed},
		"negative number": {attribute(tenBytes(tagInt, 0, 1)), nil},
	} {
		var m Metrics
		if _, err := m.Decode(c.b, testLimits); !errors.Is(err, c.want) {
			out, _ := m.AppendRequest(nil)
			t.Errorf("%s: got %v, and %d points are forwarded as %x; want %v", name, err, m.Points(), out, c.want)
		}
	}
}

func TestTextOfLargeArrayIsCharged(t *testing.T) {
	var m Metrics
	var charged int
	lim := testLimits
	lim.Memory = func(total int64) error { charged = int(total); return nil }
	if err := m.Read(within(emptyMessages, 1, 1, 1, 2, 5), lim); err != nil {
		t.Fatal(err)
	}
	// A buffer that doubles leaves as much garbage as it holds.
	if n := allocatedBy(func() { m.Resources[0].Attrs[0].Value.View() }); n > 3*charged {
		t.Errorf("View of %d bytes allocated %d; the request was charged %d", len(emptyMessages), n, charged)
	}
}

// The text becomes a label, so a change would split stored series.
func TestTextIsThatOfPdata(t *testing.T) {
	values := []any{nil, "<a>\"\x00\xff\u2028", true, math.MinInt64, 1.5, 1e21, 1e-7, math.Copysign(0, -1), math.NaN(), math.Inf(1), math.Inf(-1), []byte{}, []byte{0xff}, []any{}, map[string]any{}}
	for _, v := range values {
		for _, raw := range []any{v, []any{v, v}, map[string]any{"b": v, "a<\xff": []any{v}, "": 1}} {
			md := pmetric.NewMetrics()
			want := md.ResourceMetrics().AppendEmpty().Resource().Attributes().PutEmpty("k")
			if err := want.FromRaw(raw); err != nil {
				t.Fatal(err)
			}
			m, err := FromPdata(md)
			if err != nil {
				t.Fatal(err)
			}
			if got := m.Resources[0].Attrs[0].Value.View(); got != want.AsString() {
				t.Errorf("View(%#v): got %q; want %q", raw, got, want.AsString())
			}
		}
	}
}

func TestRemovingReservedPointsDecodesNoValues(t *testing.T) {
	kept := within(emptyMessages, 1, 7, 2, 5)
	b := within(append(within([]byte(binnacle.AttrPrefix+"x"), 1, 7, 1), kept...), 1, 2, 2, 5)
	var m Metrics
	err := m.Read(b, testLimits)
	if err != nil {
		t.Fatal(err)
	}
	m.Resources[0].filtered = true
	var out []byte
	if n := allocatedBy(func() { out, err = m.AppendRequest(nil) }); err != nil || n > 8*len(b) {
		t.Errorf("AppendRequest of %d bytes allocated %d, error %v", len(b), n, err)
	}
	if err := m.Read(out, testLimits); err != nil || m.Points() != 1 || !bytes.Contains(out, kept) {
		t.Errorf("got %d points, error %v; want only the one without a reserved attribute", m.Points(), err)
	}
}

func TestRemovesReservedPointsOfEveryType(t *testing.T) {
	for data, attrs := range map[protowire.Number]protowire.Number{5: 7, 7: 7, 9: 9, 10: 1, 11: 7} {
		good, bad := within([]byte("k"), 1, attrs, 1), within([]byte(binnacle.AttrPrefix+"x"), 1, attrs, 1)
		got := withoutReservedPoints(within(slices.Concat(bad, good, bad), 2, 2, data))
		if want := within(good, 2, 2, data); !bytes.Equal(got, want) {
			t.Errorf("field %d of a metric: got %x; want %x", data, got, want)
		}
	}
}
