package engine

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/luraproject/lura/v2/proxy"
)

// headWait is how long a stream's header is held back to be sent with the first bytes.
const headWait = 5 * time.Millisecond

// copyBuffers pools the buffers for pass-through answers. Each has 32 KiB, as in
// io.Copy.
var copyBuffers = sync.Pool{New: func() any { return new([32 << 10]byte) }}

// passThrough makes the response of a no-op backend: the answer as it is. It
// is Lura's, but for a goroutine and a buffer per request, and for streams.
//
// Source: luraproject/lura, proxy/http_response.go, NoOpHTTPResponseParser.
func passThrough(ctx context.Context, resp *http.Response) (*proxy.Response, error) {
	b := &passingBody{body: resp.Body, streams: streams(resp)}
	// The request's end closes what nobody read to its end.
	b.stop = context.AfterFunc(ctx, func() { b.body.Close() })
	return &proxy.Response{
		Data: map[string]any{}, IsComplete: true, Io: b,
		Metadata: proxy.Metadata{StatusCode: resp.StatusCode, Headers: resp.Header},
	}, nil
}

// streams reports whether an answer must be forwarded as it arrives: it has no length,
// or is an event stream.
func streams(resp *http.Response) bool {
	mediaType, _, _ := strings.Cut(resp.Header.Get("Content-Type"), ";")
	return resp.ContentLength < 0 || strings.EqualFold(strings.TrimSpace(mediaType), "text/event-stream")
}

// passingBody is the body of a pass-through answer. Readers do not close it.
type passingBody struct {
	body    io.ReadCloser
	stop    func() bool
	streams bool
}

// Read closes the body at its end.
func (b *passingBody) Read(p []byte) (int, error) {
	n, err := b.body.Read(p)
	if err != nil && b.stop() {
		b.body.Close()
	}
	return n, err
}

// WriteTo copies the body to w, and the parts of a stream as they come. It
// spares io.Copy a buffer.
func (b *passingBody) WriteTo(w io.Writer) (int64, error) {
	buf := copyBuffers.Get().(*[32 << 10]byte)
	defer copyBuffers.Put(buf)
	if f, ok := w.(http.Flusher); ok && b.streams {
		return b.stream(w, f, buf[:])
	}
	return io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{b}, buf[:])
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
		n, err := b.Read(buf)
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
