package wire

import (
	"slices"
	"sync"

	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
)

// NormalTraces does for spans what Normal does for metrics.
func NormalTraces(b []byte) ([]byte, error) {
	req := ptraceotlp.NewExportRequest()
	if err := req.UnmarshalProto(b); err != nil {
		return nil, err
	}
	return req.MarshalProto()
}

// AppendRequest encodes t, with any changes, as an ExportTraceServiceRequest.
func (t *Traces) AppendRequest(b []byte) ([]byte, error) {
	size := 0
	for i := range t.Resources {
		size += len(t.Resources[i].raw) + addedBytes
	}
	b = slices.Grow(b, size)
	scratch := scratches.Get().(*[]byte)
	defer putScratch(scratch)
	for i := range t.Resources {
		res := &t.Resources[i]
		*scratch = appendResource((*scratch)[:0], res.Attrs, res.desc, res.raw)
		whole := *scratch
		if res.filtered {
			whole = withoutReservedSpans(whole)
		}
		if res.Edited {
			whole = withEditedSpans(whole, res.Scopes)
		}
		b = appendMessage(b, 1, whole)
	}
	return b, nil
}

const (
	// addedBytes is about what attribution adds to a resource.
	addedBytes = 256
	// maxScratch is the size of the largest buffer that is used again.
	maxScratch = 1 << 20
)

// scratches hold one resource while it is being encoded.
var scratches = sync.Pool{New: func() any { return new([]byte) }}

func putScratch(scratch *[]byte) {
	if cap(*scratch) <= maxScratch {
		scratches.Put(scratch)
	}
}

// AppendWithoutSpans is AppendRequest for only the resources of t and the names of their scopes.
func (t *Traces) AppendWithoutSpans(b []byte) ([]byte, error) {
	for i := range t.Resources {
		res := &t.Resources[i]
		whole := appendResource(nil, res.Attrs, res.desc, nil)
		for j := range res.Scopes {
			scope := appendMessage(nil, 1, []byte(res.Scopes[j].Name))    // name
			whole = appendMessage(whole, 2, appendMessage(nil, 1, scope)) // scope_spans, scope
		}
		b = appendMessage(b, 1, whole)
	}
	return b, nil
}
