package engine

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
)

// upload is the body of a client's request on its way to a backend.
//
// Three parties hold such a body: the transport, which reads on after the
// backend's header has come and drops the answer if it cannot; Lura, which
// closes the body as soon as that header is there; and the HTTP server, which
// reads and closes what is left when the answer to the client begins. So an
// upload stays at its end once it is there, and closing it does nothing: the
// server closes the body itself when the request is over.
//
// It has one reader at a time.
type upload struct {
	body io.Reader
	err  error // of the last Read; final

	begun, ended atomic.Bool
	cutting      sync.WaitGroup // who ends a Read when time is up
}

// Read reads on until the first error, which it then repeats.
func (u *upload) Read(p []byte) (int, error) {
	if u.err != nil {
		return 0, u.err
	}
	u.begun.Store(true)
	n, err := u.body.Read(p)
	u.err = err
	if err == io.EOF {
		u.ended.Store(true)
	}
	return n, err
}

// Close does nothing.
func (u *upload) Close() error { return nil }

// underWay reports whether reading the body has begun and not ended.
func (u *upload) underWay() bool { return u.begun.Load() && !u.ended.Load() }

// uploading gives p the client's body as an upload.
//
// An answer can begin while the body is still on its way: the backend does not
// want all of it, or sends while it receives, or time is up. The server would
// then take the rest from under the transport, unless the connection ends with
// the answer. HTTP/2 has no such trouble.
func uploading(p proxy.Proxy) proxy.Proxy {
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		c, ok := ctx.Value(gin.ContextKey).(*gin.Context)
		if !ok || r.Body == nil || r.Body == http.NoBody {
			return p(ctx, r)
		}
		u := &upload{body: r.Body}
		r.Body = u
		u.cutting.Add(1)
		stop := context.AfterFunc(ctx, func() {
			defer u.cutting.Done()
			if u.underWay() && ctx.Err() == context.DeadlineExceeded {
				// The transport does not return before its Read does. Without
				// deadlines it waits for the client.
				_ = http.NewResponseController(c.Writer).SetReadDeadline(time.Unix(1, 0))
			}
		})
		resp, err := p(ctx, r)
		if !stop() {
			u.cutting.Wait()
			if ctx.Err() == context.DeadlineExceeded {
				telemetry.SetTimedOut(c.Writer)
			}
		}
		// A streamed response can arrive before the transport's first Read.
		pending := resp != nil && resp.Io != nil && !u.ended.Load()
		if (pending || u.underWay()) && c.Request.ProtoMajor == 1 {
			c.Header("Connection", "close")
		}
		return resp, err
	}
}

// wholeBody is a body of which each backend gets its own reader.
type wholeBody struct {
	*bytes.Reader
	data []byte
}

// Close rewinds it: before each backend of a sequence, Lura makes a copy by
// reading and closing it.
func (w wholeBody) Close() error {
	w.Reader.Reset(w.data)
	return nil
}

// wholeBodies reads the body once for the several backends of an endpoint. Lura
// does so if the method of one is not GET or HEAD, and else has them share one
// reader, so that each gets a part.
func wholeBodies(next proxy.Factory) proxy.Factory {
	return proxy.FactoryFunc(func(e *config.EndpointConfig) (proxy.Proxy, error) {
		p, err := next.New(e)
		if err != nil || len(e.Backend) < 2 {
			return p, err
		}
		for _, remote := range e.Backend {
			if m := strings.ToUpper(remote.Method); m != http.MethodGet && m != http.MethodHead {
				return p, nil
			}
		}
		return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
			if r.Body != nil && r.Body != http.NoBody {
				data, err := io.ReadAll(r.Body)
				if err != nil {
					return nil, fmt.Errorf("read the request's body: %w", err)
				}
				r.Body = wholeBody{bytes.NewReader(data), data}
			}
			return p(ctx, r)
		}, nil
	})
}

// ownBodies gives each backend its reader of a wholeBody.
func ownBodies(next proxy.BackendFactory) proxy.BackendFactory {
	return func(remote *config.Backend) proxy.Proxy {
		p := next(remote)
		return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
			if whole, ok := r.Body.(wholeBody); ok {
				r.Body = io.NopCloser(bytes.NewReader(whole.data))
			}
			return p(ctx, r)
		}
	}
}
