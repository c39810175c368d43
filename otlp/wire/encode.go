package wire

import (
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"google.golang.org/protobuf/encoding/protowire"
)

// Normal re-encodes a request with pdata, so that Read accepts it. Use it after
// ErrOdd. It fails if the request is not OTLP.
func Normal(b []byte) ([]byte, error) {
	req := pmetricotlp.NewExportRequest()
	if err := req.UnmarshalProto(b); err != nil {
		return nil, err
	}
	return req.MarshalProto()
}

// AppendRequest encodes m, with any changes, as an ExportMetricsServiceRequest.
func (m *Metrics) AppendRequest(b []byte) ([]byte, error) {
	for i := range m.Resources {
		res := &m.Resources[i]
		whole := appendResource(nil, res.Attrs, res.desc, res.raw)
		if res.filtered {
			whole = withoutReservedPoints(whole)
		}
		if res.Edited {
			whole = withEditedPoints(whole, res.Metrics)
		}
		b = appendMessage(b, 1, whole)
	}
	return b, nil
}

// appendResource appends raw, a ResourceMetrics or ResourceSpans message, with its
// attributes replaced by attrs. desc is the Resource message within raw.
func appendResource(b []byte, attrs Attrs, desc, raw []byte) []byte {
	var now []byte
	for _, a := range attrs {
		now = appendMessage(now, 1, a.message())
	}
	now = appendFieldsExcept(now, desc, 1)
	b = appendMessage(b, 1, now)
	return appendFieldsExcept(b, raw, 1)
}

// message returns the KeyValue message.
func (a *Attr) message() []byte {
	if a.raw != nil {
		return a.raw
	}
	var value []byte
	switch a.Value.Type {
	case Bool:
		value = protowire.AppendVarint([]byte{tagBool}, a.Value.num)
	case Array:
		value = []byte(a.Value.data)
	default:
		value = protowire.AppendString([]byte{tagString}, a.Value.data)
	}
	kv := protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), a.Key)
	return appendMessage(kv, 2, value)
}

func appendMessage(b []byte, field protowire.Number, v []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), v)
}

// appendFieldsExcept appends all fields of a message except one field number.
func appendFieldsExcept(b, message []byte, but protowire.Number) []byte {
	for len(message) > 0 {
		num, _, n := protowire.ConsumeField(message)
		if n < 0 {
			return b // unreachable: Read has checked the message
		}
		if num != but {
			b = append(b, message[:n]...)
		}
		message = message[n:]
	}
	return b
}
