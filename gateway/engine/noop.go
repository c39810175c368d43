package engine

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/hopbyhop"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// headWait is how long a stream's header is held back to be sent with the first bytes.
const headWait = 5 * time.Millisecond

// copyBuffers pools the buffers for pass-through answers. Each has 32 KiB, as in
// io.Copy.
var copyBuffers = sync.Pool{New: func() any { return new([32 << 10]byte) }}

// passThrough returns the parser of a no-op backend, which leaves a response as it is.
// It is Lura's, but for a goroutine and a buffer per request, streams, and hop-by-hop
// headers.
//
// Source: luraproject/lura, proxy/http_response.go, NoOpHTTPResponseParser.
func (b *builder) passThrough(remote *config.Backend) proxy.HTTPResponseParser {
	rule, declared := b.responseRule(budget.Bytes), b.streaming[remote]
	return func(ctx context.Context, resp *http.Response) (*proxy.Response, error) {
		hopbyhop.Remove(resp.Header)
		p := &passingBody{body: resp.Body, sent: resp.Request, held: heldBody(ctx, resp, rule), streams: declared || streams(resp)}
		if _, ends := p.body.(interface{ EndsWithRequest() }); !ends { // close what nobody read to its end
			p.stop = context.AfterFunc(ctx, func() { p.body.Close() })
		}
		p.response = proxy.Response{
			Data: map[string]any{}, IsComplete: true, Io: p,
			Metadata: proxy.Metadata{StatusCode: resp.StatusCode, Headers: resp.Header},
		}
		if remote.ConcurrentCalls > 1 { // Lura cancels even the winning call as soon as it returns
			data, err := io.ReadAll(p)
			if err != nil {
				return nil, err
			}
			p.response.Io = bytes.NewReader(data)
		}
		return &p.response, nil
	}
}

// streams reports whether an answer must be forwarded as it arrives: it has no length,
// or is an event stream.
func streams(resp *http.Response) bool {
	mediaType, _, _ := strings.Cut(resp.Header.Get("Content-Type"), ";")
	return resp.ContentLength < 0 || strings.EqualFold(strings.TrimSpace(mediaType), "text/event-stream")
}

// passingBody is the body of a pass-through answer. Readers do not close it.
type passingBody struct {
	body     io.ReadCloser
	held     budget.Reader // reads body
	stop     func() bool   // may be nil
	streams  bool
	sent     *http.Request  // to the backend; may be nil
	err      error          // why the body could not be read to its end
	response proxy.Response // here to share the allocation
}

// Read serves those who hold the body in memory, such as scripts.
func (b *passingBody) Read(p []byte) (int, error) {
	n, err := b.noteEnd(b.held.Read(p))
	if b.err != nil {
		err = failure.Mark(failure.OfBody(b.err), b.err)
	}
	return n, err
}

// streamedBody is a passingBody that is read without a bound.
type streamedBody struct{ b *passingBody }

// Read implements io.Reader.
func (s streamedBody) Read(p []byte) (int, error) { return s.b.noteEnd(s.b.body.Read(p)) }

// noteEnd passes on the result of a read, and closes the body at its end.
func (b *passingBody) noteEnd(n int, err error) (int, error) {
	if err != nil {
		if err != io.EOF { //nolint:errorlint // a wrapped EOF is a failure
			b.err = err
		}
		if b.stop == nil || b.stop() {
			b.body.Close()
		}
	}
	return n, err
}

// WriteTo copies the body to w, and the parts of a stream as they come. It
// spares io.Copy a buffer.
func (b *passingBody) WriteTo(w io.Writer) (n int64, err error) {
	buf := copyBuffers.Get().(*[32 << 10]byte)
	defer copyBuffers.Put(buf)
	if f, ok := w.(http.Flusher); ok && b.streams {
		n, err = b.stream(w, f, buf[:])
	} else {
		n, err = io.CopyBuffer(w, streamedBody{b}, buf[:])
	}
	if t, ok := w.(*request.Transfer); ok && err != nil { // Lura's render ignores the error
		b.report(t, err)
	}
	return n, err
}

// report tells t why the body was not copied to its end.
func (b *passingBody) report(t *request.Transfer, err error) {
	if b.err != nil {
		backend := ""
		if b.sent != nil {
			backend = telemetry.BackendName(b.sent.URL)
		}
		t.Truncate(backend, b.err)
	}
	if t.Failure == nil && !b.streams { // leaving is how a client ends a stream
		t.Failure = &failure.Failure{Reason: reason.ClientGaveUp, Err: err}
	}
}

// stream passes on each part that the backend sends. A short answer, which
// comes as a whole, costs no more than one that has a length.
func (b *passingBody) stream(w io.Writer, f http.Flusher, buf []byte) (written int64, err error) {
	// While the first part is awaited, nobody else writes.
	var head sync.Mutex
	waiting := true
	timer := time.AfterFunc(headWait, func() {
		head.Lock()
		defer head.Unlock()
		if waiting {
			f.Flush()
		}
	})
	for first := true; ; first = false {
		n, err := streamedBody{b}.Read(buf)
		if first {
			timer.Stop()
			head.Lock()
			waiting = false
			head.Unlock()
		}
		if n > 0 {
			m, werr := w.Write(buf[:n])
			written += int64(m)
			if werr != nil {
				return written, werr
			}
		}
		if err == io.EOF {
			return written, nil
		}
		if err != nil {
			return written, err
		}
		f.Flush()
	}
}
