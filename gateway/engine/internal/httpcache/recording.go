package httpcache

import (
	"bytes"
	"io"
	"net/http"
	"sync"
	"time"
)

// A decoder stops at the end of its document. Close then looks this long and this far
// for the end of the body.
const (
	tailWait  = 250 * time.Millisecond
	tailBytes = 4 << 10
)

// recording passes a body on, and stores a copy if it reaches its end (section 3.3).
// Close may be called during a Read.
type recording struct {
	body                 io.ReadCloser
	store                *Store
	maxBody, maxArriving int64

	mu   sync.Mutex // guards what follows, and is held during a Read
	data []byte
	keep func([]byte) // nil once the copy is stored or given up
}

// record arranges for keep to get the complete body of resp, if c has room for it.
func record(c *Cache, resp *http.Response, keep func([]byte)) {
	if resp.Body == http.NoBody {
		keep(nil)
	} else if maxBody, maxArriving := c.room(); resp.ContentLength <= maxBody {
		resp.Body = &recording{body: resp.Body, store: c.store, maxBody: maxBody, maxArriving: maxArriving, keep: keep}
	}
}

// Read implements io.Reader.
func (r *recording) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.readLocked(p)
}

func (r *recording) readLocked(p []byte) (int, error) {
	n, err := r.body.Read(p)
	if r.keep == nil {
		return n, err
	}
	r.data = append(r.data, p[:n]...)
	fits := r.store.arriving.Add(int64(n)) <= r.maxArriving && int64(len(r.data)) <= r.maxBody
	if fits && err == io.EOF {
		r.keep(bytes.Clone(r.data)) // without spare capacity
	}
	if !fits || err != nil {
		r.endLocked()
	}
	return n, err
}

func (r *recording) endLocked() {
	r.store.arriving.Add(-int64(len(r.data)))
	r.data, r.keep = nil, nil
}

// Close implements io.Closer.
func (r *recording) Close() error {
	if r.mu.TryLock() {
		r.readTailLocked()
		r.mu.Unlock()
	}
	err := r.body.Close() // ends a Read
	r.mu.Lock()
	defer r.mu.Unlock()
	r.endLocked()
	return err
}

func (r *recording) readTailLocked() {
	if r.keep == nil {
		return
	}
	defer time.AfterFunc(tailWait, func() { r.body.Close() }).Stop()
	for tail := make([]byte, tailBytes); r.keep != nil && len(tail) > 0; {
		n, _ := r.readLocked(tail) // an error ends the recording
		tail = tail[n:]
	}
}
