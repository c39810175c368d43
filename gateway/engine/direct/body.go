package direct

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
)

var errBodyClosed = errors.New("http: read on closed response body")

// body is the body of an answer, and owns the connection until it ends. It has one
// reader at a time; Close may be called at any time, and more than once.
type body struct {
	conn      *conn
	ctx       context.Context
	stop      func() bool // keeps the end of ctx from closing conn
	keepAlive bool        // the backend accepts another request on conn

	reading sync.Mutex // guards content and err
	content io.Reader
	err     error // of the last Read; final, because conn may then serve others

	closed, released atomic.Bool
}

// EndsWithRequest marks a body that nobody has to close, because the end of its request frees
// all that it holds.
func (*body) EndsWithRequest() {}

// Read releases the connection at the end of the body.
func (b *body) Read(p []byte) (int, error) {
	b.reading.Lock()
	defer b.reading.Unlock()
	if b.closed.Load() {
		return 0, errBodyClosed
	}
	if b.err != nil {
		return 0, b.err
	}
	n, err := b.content.Read(p)
	if err == io.EOF {
		b.release(b.keepAlive)
	} else if err != nil {
		err = causeOr(b.ctx, err)
		b.release(false)
	}
	b.err = err
	return n, err
}

// Close keeps the connection if the whole body has arrived. A JSON decoder stops at
// the end of its document, and often leaves the last, empty chunk unread.
func (b *body) Close() error {
	if b.closed.Swap(true) {
		return nil
	}
	if !b.reading.TryLock() {
		b.release(false) // ends the Read
		return nil
	}
	defer b.reading.Unlock()
	if b.err == nil {
		b.release(b.keepAlive && b.conn.discardArrived(b.content))
	}
	return nil
}

// release gives up the connection, once. It is closed if the request has ended or
// the backend has sent more than its answer.
func (b *body) release(reuse bool) {
	if b.released.Swap(true) {
		return
	}
	if c := b.conn; b.stop() && reuse && c.in.Buffered() == 0 && !c.holdsUnread() {
		c.recycle()
	} else {
		c.close()
	}
}

// decompress undoes the compression that the transport itself asked for.
func decompress(resp *http.Response) {
	if resp.ContentLength == 0 || !strings.EqualFold(first(resp.Header["Content-Encoding"]), "gzip") {
		return
	}
	resp.Header.Del("Content-Encoding")
	resp.Header.Del("Content-Length")
	resp.Body, resp.ContentLength, resp.Uncompressed = &gzipBody{ReadCloser: resp.Body}, -1, true
}

var gzipReaders = sync.Pool{New: func() any { return new(gzip.Reader) }}

// gzipBody decompresses a body. It reads nothing before its first Read, so that
// the header of an answer does not wait for the body.
type gzipBody struct {
	io.ReadCloser
	reader *gzip.Reader
	err    error // final
}

// Read implements io.Reader.
func (g *gzipBody) Read(p []byte) (n int, err error) {
	if g.err != nil {
		return 0, g.err
	}
	if g.reader == nil {
		g.reader = gzipReaders.Get().(*gzip.Reader)
		g.err = g.reader.Reset(g.ReadCloser)
	}
	if g.err == nil {
		n, g.err = g.reader.Read(p)
	}
	if g.err != nil {
		gzipReaders.Put(g.reader)
		g.reader = nil
	}
	return n, g.err
}
