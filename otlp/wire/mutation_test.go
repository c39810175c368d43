package wire

import (
	"errors"
	"math/rand/v2"
	"testing"

	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/protobuf/encoding/protowire"
)

// mutate re-encodes a message with some fields repeated, moved, renumbered, shortened
// or given a padded tag. Unlike flipped bytes, most results are still valid protobuf.
func mutate(rnd *rand.Rand, message []byte) []byte {
	var out, moved []byte
	for b := message; len(b) > 0; {
		num, typ, n := protowire.ConsumeField(b)
		if n < 0 {
			return message // a string or a packed list
		}
		_, _, tagLen := protowire.ConsumeTag(b)
		tag, value := protowire.AppendTag(nil, num, typ), b[tagLen:n]
		b = b[n:]
		change := rnd.IntN(2000)
		v, _ := protowire.ConsumeBytes(value)
		if typ == protowire.BytesType {
			if change == 0 {
				v = v[:len(v)/2]
			}
			value = protowire.AppendBytes(nil, mutate(rnd, v))
		}
		switch change {
		case 1:
			tag = protowire.AppendTag(nil, protowire.Number(1+rnd.IntN(20)), typ)
		case 2:
			tag[len(tag)-1] |= 0x80
			tag = append(tag, 0)
		case 3, 4:
			moved = append(append(moved, tag...), value...)
		}
		if change != 4 {
			out = append(append(out, tag...), value...)
		}
	}
	return append(out, moved...)
}

// Unless it leaves something out, Decode agrees with pdata on unusual encodings.
func TestDecodesUnusualRequestsAsPdata(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	compared := 0
	check := func(b []byte, left Omitted, err, pdataErr error, diff func() string) {
		t.Helper()
		switch {
		case left != Omitted{}:
		case pdataErr != nil && errors.Is(err, ErrMalformed):
		case pdataErr != nil || err != nil:
			t.Fatalf("Decode(%x): got %v; pdata says %v", b, err, pdataErr)
		default:
			if d := diff(); d != "" {
				t.Fatalf("Decode(%x): %s", b, d)
			}
			compared++
		}
	}
	metrics, spans := encode(sample()), encodeSpans(sampleSpans())
	for range 200 {
		var m Metrics
		b, md := mutate(rnd, metrics), pmetricotlp.NewExportRequest()
		left, err := m.Decode(b, testLimits)
		check(b, left, err, md.UnmarshalProto(b), func() string { return compare(&m, md.Metrics()) })

		var tr Traces
		b, td := mutate(rnd, spans), ptraceotlp.NewExportRequest()
		left, err = tr.Decode(b, testLimits)
		check(b, left, err, td.UnmarshalProto(b), func() string { return compareSpans(&tr, td.Traces()) })
	}
	if compared < 100 {
		t.Errorf("only %d of 400 requests were compared", compared)
	}
}
