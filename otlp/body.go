package otlp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// firstRead is the size of the first buffer of a body; most bodies fit.
const firstRead = 64 << 10

// maxPooledBody is the largest buffer with which a request can begin, because it is charged for all of it.
// Larger ones serve only the requests that outgrow it, as those of a stock gateway with 200 endpoints do.
// None beyond maxLargeBody is kept, so that one huge request does not pin its memory.
const maxPooledBody, maxLargeBody = 1 << 20, 4 << 20

// bodyPool reads bodies, and recycles buffers and decompressors.
type bodyPool struct {
	total, stall time.Duration // bodyTime and stallTime

	buf   sync.Pool // *[]byte
	large sync.Pool // *[]byte
	gzip  sync.Pool // *gzip.Reader
	zstd  sync.Pool // *zstd.Decoder
}

func (p *bodyPool) get() []byte {
	if b, ok := p.buf.Get().(*[]byte); ok {
		return (*b)[:0]
	}
	return make([]byte, 0, firstRead)
}

func (p *bodyPool) put(b []byte) {
	switch {
	case cap(b) == 0:
	case cap(b) <= maxPooledBody:
		p.buf.Put(&b)
	case cap(b) <= maxLargeBody:
		p.large.Put(&b)
	}
}

// grow returns b in a buffer of at least size bytes, and raises the share to that buffer.
func (p *bodyPool) grow(ctx context.Context, b []byte, size int64, sh *share) ([]byte, error) {
	var larger []byte
	if isFirstLarge := cap(b) <= maxPooledBody && size > maxPooledBody; isFirstLarge {
		defer p.put(b)
		if spare, ok := p.large.Get().(*[]byte); ok {
			larger = (*spare)[:0]
		}
	}
	if err := sh.grow(ctx, max(size, int64(cap(larger)))); err != nil {
		return nil, err
	}
	if int64(cap(larger)) < size {
		larger = make([]byte, 0, size)
	}
	return append(larger, b...), nil
}

// read returns the inflated body of req, which may have limit bytes before and after
// inflating. Return the buffer with put.
//
// The share grows with the bytes received and ignores Content-Length, so a sender
// cannot reserve memory without sending.
func (p *bodyPool) read(ctx context.Context, w http.ResponseWriter, req *http.Request, limit int64, sh *share) ([]byte, error) {
	if req.ContentLength > limit {
		return nil, refuse(tooLarge, "the body has %d bytes, more than %d: send smaller batches", req.ContentLength, limit)
	}
	body := &deadlineBody{ReadCloser: req.Body, rc: *http.NewResponseController(w), stall: p.stall, end: time.Now().Add(p.total)}
	return sh.whileReading(func() ([]byte, error) {
		return p.inflate(ctx, http.MaxBytesReader(w, body, limit), req.Header.Get("Content-Encoding"), limit, sh)
	}, body.interrupt)
}

// inflate reads a body or a message in some encoding.
func (p *bodyPool) inflate(ctx context.Context, wire io.Reader, enc string, limit int64, sh *share) ([]byte, error) {
	switch enc {
	case "", "identity":
		return p.readAll(ctx, wire, limit, sh)
	case "gzip":
		return p.readGzip(ctx, wire, limit, sh)
	case "zstd":
		return p.readZstd(ctx, wire, limit, sh)
	default:
		return nil, refuse(badMedia, "Content-Encoding %q is not supported: use gzip, zstd or none", enc)
	}
}

const (
	// bodyTime is how long a body may take. 16 MiB in 30 s needs 4.5 Mbit/s; slower
	// senders must send smaller batches.
	bodyTime = 30 * time.Second
	// stallTime is how long a body may pause. Its received part holds memory that
	// others need.
	stallTime = 5 * time.Second
)

// deadlineBody is a request body that fails if it stalls.
type deadlineBody struct {
	io.ReadCloser
	rc    http.ResponseController
	stall time.Duration
	end   time.Time
	set   time.Time // when the deadline was last extended

	isInterrupted atomic.Bool
}

// interrupt makes Read fail. It may be called while Read waits.
func (b *deadlineBody) interrupt(error) {
	b.isInterrupted.Store(true)
	_ = b.rc.SetReadDeadline(time.Now()) // as in Read
}

func (b *deadlineBody) Read(p []byte) (int, error) {
	if now := time.Now(); now.Sub(b.set) > b.stall/5 {
		b.set = now
		by := now.Add(b.stall)
		if by.After(b.end) {
			by = b.end
		}
		_ = b.rc.SetReadDeadline(by) // a body that supports no deadline cannot stall
	}
	if b.isInterrupted.Load() { // The deadline above may have replaced that of interrupt.
		return 0, os.ErrDeadlineExceeded
	}
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		// Clear the deadline, because the server keeps reading to notice a
		// disconnect.
		_ = b.rc.SetReadDeadline(time.Time{})
	}
	return n, err
}

func (p *bodyPool) readGzip(ctx context.Context, wire io.Reader, limit int64, sh *share) ([]byte, error) {
	if err := sh.grow(ctx, firstRead); err != nil { // The header can be slow too.
		return nil, err
	}
	zr, _ := p.gzip.Get().(*gzip.Reader)
	if zr == nil {
		zr = new(gzip.Reader)
	}
	defer p.gzip.Put(zr)
	if err := zr.Reset(wire); err != nil {
		return nil, readError("gzip", err)
	}
	return p.readAll(ctx, zr, limit, sh)
}

// zstdWindow bounds the memory that one zstd frame may ask for; encoders use at
// most 8 MiB up to level 19.
const zstdWindow = 8 << 20

func newZstdDecoder() (*zstd.Decoder, error) {
	return zstd.NewReader(nil,
		zstd.WithDecoderConcurrency(1), // no goroutines to leak, none to stop
		zstd.WithDecoderMaxWindow(zstdWindow),
		zstd.WithDecoderLowmem(true))
}

func (p *bodyPool) readZstd(ctx context.Context, wire io.Reader, limit int64, sh *share) ([]byte, error) {
	zr, _ := p.zstd.Get().(*zstd.Decoder)
	if zr == nil {
		var err error
		if zr, err = newZstdDecoder(); err != nil {
			return nil, err
		}
	}
	defer p.zstd.Put(zr)
	defer zr.Reset(nil) // let the body go
	if err := zr.Reset(wire); err != nil {
		return nil, readError("zstd", err)
	}
	return p.readAll(ctx, zr, limit, sh)
}

// readAll reads up to limit bytes, doubling its buffer and the share together.
func (p *bodyPool) readAll(ctx context.Context, rd io.Reader, limit int64, sh *share) ([]byte, error) {
	b := p.get()
	if err := sh.grow(ctx, int64(cap(b))); err != nil {
		return nil, err
	}
	for {
		n, err := rd.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		if int64(len(b)) > limit {
			return nil, refuse(tooLarge, "the body has more than %d bytes after decompression: send smaller batches", limit)
		}
		if err == io.EOF {
			return b, nil
		}
		if err != nil {
			return nil, readError("body", err)
		}
		if len(b) == cap(b) {
			size := min(2*int64(cap(b)), limit+1) // one extra byte reveals an oversized body
			if b, err = p.grow(ctx, b, size, sh); err != nil {
				return nil, err
			}
		}
	}
}

// readError turns an error from reading a body into a refusal.
func readError(what string, err error) error {
	if over, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return refuse(tooLarge, "the body has more than %d bytes: send smaller batches", over.Limit)
	}
	if _, isRefusal := errors.AsType[*refusal](err); isRefusal || errors.Is(err, context.Canceled) {
		return err
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return &refusal{reason: gone, retry: time.Second, err: fmt.Errorf("the body stalled for %s, or was not complete within %s: %w", stallTime, bodyTime, err)}
	}
	return refuse(badRequest, "the %s cannot be read: %w", what, err)
}
