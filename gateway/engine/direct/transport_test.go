package direct

import (
	"bufio"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

const (
	statusOK = "HTTP/1.1 200 OK\r\n"
	hello    = statusOK + "Content-Length: 5\r\n\r\nhello"
	chunked  = statusOK + "Transfer-Encoding: chunked\r\n\r\n"
	// hangUp at the end of an answer closes the connection after it.
	hangUp = "<hang up>"
)

// backend gives its answers in turn, and hello after them.
type backend struct {
	url  string
	open atomic.Int64 // connections
	// accepted gets the first connection, and asked the first that brings a request.
	accepted, asked chan net.Conn

	mu       sync.Mutex // guards what follows
	answers  []string
	conns    []net.Conn
	requests []string // each with the number of its connection
}

func newBackend(t *testing.T, answers ...string) *backend {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return serveAnswers(t, "http", ln, answers)
}

func serveAnswers(t *testing.T, scheme string, ln net.Listener, answers []string) *backend {
	t.Cleanup(func() { ln.Close() })
	b := &backend{url: scheme + "://" + ln.Addr().String(), answers: answers, accepted: make(chan net.Conn, 1), asked: make(chan net.Conn, 1)}
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			b.open.Add(1)
			b.mu.Lock()
			b.conns = append(b.conns, c)
			if len(b.conns) == 1 {
				b.accepted <- c
			}
			go b.serve(c, len(b.conns))
			b.mu.Unlock()
		}
	}()
	return b
}

func (b *backend) serve(c net.Conn, number int) {
	defer b.open.Add(-1)
	defer c.Close()
	var request strings.Builder
	in := bufio.NewReader(io.TeeReader(c, &request))
	for last := false; !last; request.Reset() {
		r, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		io.Copy(io.Discard, r.Body)
		answer := hello
		b.mu.Lock()
		b.requests = append(b.requests, fmt.Sprint(number, " ", &request))
		if len(b.requests) == 1 {
			b.asked <- c
		}
		if len(b.answers) > 0 {
			answer, last = strings.CutSuffix(b.answers[0], hangUp)
			b.answers = b.answers[1:]
		}
		b.mu.Unlock()
		io.WriteString(c, answer)
	}
}

func (b *backend) seen() ([]net.Conn, []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.conns, b.requests
}

func (b *backend) waitOpen(t *testing.T, n int64) {
	t.Helper()
	testkit.WaitFor(t, fmt.Sprint(n, " open connections"), func() bool { return b.open.Load() == n })
}

var errStandard = errors.New("sent by the standard transport")

// newTransport returns a transport that fails with errStandard for what it does not
// send itself.
func newTransport(t *testing.T, settings *http.Transport) *Transport {
	tr := New(settings)
	settings.DialContext = func(context.Context, string, string) (net.Conn, error) { return nil, errStandard }
	t.Cleanup(tr.Close)
	return tr
}

func newRequest(ctx context.Context, url string) *http.Request {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		panic(err)
	}
	req.Host = "backend"
	req.Header.Set("User-Agent", "test")
	return req
}

// fetch describes all that comes of a request. It ends with the body.
func fetch(rt http.RoundTripper, req *http.Request) string {
	r, err := rt.RoundTrip(req)
	if err != nil {
		return err.Error()
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	return fmt.Sprint(r.Proto, r.Status, r.Header, r.Trailer, r.ContentLength, r.Uncompressed, r.Body == http.NoBody, r.Request == req, err, string(body))
}

func wantHello(t *testing.T, rt http.RoundTripper, b *backend) {
	t.Helper()
	if got := fetch(rt, newRequest(t.Context(), b.url)); !strings.HasSuffix(got, "hello") {
		t.Errorf("got %q; want hello", got)
	}
}

// hold returns the unread body of an answer, which keeps its connection busy.
func hold(ctx context.Context, t *testing.T, tr *Transport, b *backend) io.ReadCloser {
	t.Helper()
	resp, err := tr.RoundTrip(newRequest(ctx, b.url))
	if err != nil {
		t.Fatal(err)
	}
	return resp.Body
}

// Each answer comes on a new and on a used connection. The backend must see the same
// requests on the same connections, and the caller the same results.
func TestSameAsStandardTransport(t *testing.T) {
	var packed strings.Builder
	zw := gzip.NewWriter(&packed)
	io.WriteString(zw, "unpacked")
	zw.Close()
	zipped := func(body string) string {
		return fmt.Sprintf("%sContent-Encoding: GZip\r\nContent-Length: %d\r\n\r\n%s", statusOK, len(body), body)
	}
	for name, answer := range map[string]string{
		"length":           hello,
		"long":             statusOK + "Content-Length: 100000\r\n\r\n" + strings.Repeat("x", 100_000),
		"no content":       "HTTP/1.1 204 No Content\r\n\r\n",
		"not modified":     "HTTP/1.1 304 Not Modified\r\nContent-Length: 9\r\n\r\n",
		"chunks, trailer":  chunked + "1\r\na\r\n2\r\nbc\r\n0\r\nSum: 3\r\n\r\n",
		"bad chunk":        chunked + "1\r\na\r\nzz\r\n",
		"cut chunks":       chunked + "1\r\na\r\n" + hangUp,
		"until closed":     statusOK + "\r\nrest" + hangUp,
		"close":            statusOK + "Connection: close\r\nContent-Length: 1\r\n\r\na",
		"HTTP/1.0":         "HTTP/1.0 200 OK\r\nContent-Length: 1\r\n\r\na",
		"informational":    "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n" + hello,
		"endless 1xx":      strings.Repeat("HTTP/1.1 100 Continue\r\n\r\n", 100),
		"bare 101":         "HTTP/1.1 101 Switching Protocols\r\n\r\n",
		"upgrade":          "HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\nrest" + hangUp,
		"nothing":          hangUp,
		"no HTTP":          "220 ready\r\n",
		"cut header":       statusOK + "A: b\r\n" + hangUp,
		"cut body":         statusOK + "Content-Length: 9\r\n\r\na" + hangUp,
		"two lengths":      statusOK + "Content-Length: 1\r\nContent-Length: 2\r\n\r\nab",
		"huge header":      statusOK + "A: " + strings.Repeat("b", 2000) + "\r\n\r\n",
		"gzip":             zipped(packed.String()),
		"gzip, cut":        zipped(packed.String()[:20]),
		"gzip, empty":      zipped(""),
		"gzip, but is not": zipped("this is plain text"),
	} {
		t.Run(name, func(t *testing.T) {
			play := func(rt http.RoundTripper, header string) string {
				b := newBackend(t, answer, hello, answer)
				var results []string
				for range 4 {
					req := newRequest(t.Context(), b.url+"/a%2Fb?c=d")
					req.Header.Set(header, "x")
					results = append(results, fetch(rt, req))
				}
				_, requests := b.seen()
				return fmt.Sprintf("%q %q", requests, results)
			}
			for _, header := range []string{"Cookie", "Accept-Encoding", "Range", "Uncompressed"} {
				standard := &http.Transport{MaxResponseHeaderBytes: 1000, DisableCompression: header == "Uncompressed"}
				defer standard.CloseIdleConnections()
				got := play(newTransport(t, standard.Clone()), header)
				// On a busy machine, http.Transport now and then gives up a good connection.
				if want := play(standard, header); got != want && got != play(standard, header) {
					t.Errorf("with %s:\n got %.2000s\nwant %.2000s", header, got, want)
				}
			}
		})
	}
}

// withShortBody returns req with a body that is known to be short. It has none if length is negative.
func withShortBody(req *http.Request, method, body string, length int64) *http.Request {
	req = req.WithContext(context.WithValue(req.Context(), ShortBodyKey{}, true))
	req.Method = method
	if length >= 0 {
		req.Body, req.ContentLength = io.NopCloser(struct{ io.Reader }{strings.NewReader(body)}), length
	}
	return req
}

// The second request meets a backend that reads it and hangs up. It must not come again.
func TestWritesAreSentOnceAsByStandardTransport(t *testing.T) {
	for _, c := range []struct {
		method, body string
		length       int64
	}{
		{"POST", "cargo", 5}, {"POST", "cargo", 0}, {"PUT", strings.Repeat("x", MaxBodyBytes), 0}, {"PATCH", "", 0},
		{"POST", "", -1}, {"PUT", "", -1}, {"DELETE", "", -1},
	} {
		play := func(rt http.RoundTripper) string {
			b := newBackend(t, hello, hangUp)
			var results []string
			for range 3 {
				results = append(results, fetch(rt, withShortBody(newRequest(t.Context(), b.url), c.method, c.body, c.length)))
			}
			_, requests := b.seen()
			if len(requests) != 3 {
				t.Errorf("%s of length %d: the backend got %d requests; want 3", c.method, c.length, len(requests))
			}
			for i := range requests { // on a busy machine, http.Transport now and then gives up a good connection
				_, requests[i], _ = strings.Cut(requests[i], " ")
			}
			return fmt.Sprintf("%q %q", requests, results)
		}
		standard := new(http.Transport)
		defer standard.CloseIdleConnections()
		if got, want := play(newTransport(t, standard.Clone())), play(standard); got != want {
			t.Errorf("%s of length %d:\n got %.2000s\nwant %.2000s", c.method, c.length, got, want)
		}
	}
}

func TestBodyWaitsForAUsableConnection(t *testing.T) {
	b, tr := newBackend(t), newTransport(t, new(http.Transport))
	wantHello(t, tr, b)
	conns, _ := b.seen()
	conns[0].(*net.TCPConn).CloseWrite() // on loopback it has arrived when this returns
	got := fetch(tr, withShortBody(newRequest(t.Context(), b.url), http.MethodPost, "cargo", 5))
	if _, requests := b.seen(); !strings.HasSuffix(got, "hello") || len(requests) != 2 || !strings.HasSuffix(requests[1], "cargo") {
		t.Errorf("got %q after %q; want hello after the whole body", got, requests)
	}
}

func TestOtherRequestsGoToStandardTransport(t *testing.T) {
	b := newBackend(t)
	for name, change := range map[string]func(*http.Request, *http.Transport){
		"HEAD":            func(r *http.Request, _ *http.Transport) { r.Method = http.MethodHead },
		"GET with a body": func(r *http.Request, _ *http.Transport) { *r = *withShortBody(r, http.MethodGet, "a", 1) },
		"body that may be on its way": func(r *http.Request, _ *http.Transport) {
			r.Method, r.Body = http.MethodPost, io.NopCloser(strings.NewReader("a"))
		},
		"repeatable POST": func(r *http.Request, _ *http.Transport) {
			r.Method, r.Header["Idempotency-Key"] = http.MethodPost, []string{"1"}
		},
		"TLS that may be HTTP/2": func(r *http.Request, _ *http.Transport) { r.URL.Scheme = "https" },
		"upgrade":                func(r *http.Request, _ *http.Transport) { r.Header.Set("Upgrade", "websocket") },
		"long":                   func(r *http.Request, _ *http.Transport) { r.Header.Set("A", strings.Repeat("b", maxRequestBytes)) },
		"traced": func(r *http.Request, _ *http.Transport) {
			*r = *r.WithContext(httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{WroteHeaders: func() {}}))
		},
		"proxy": func(r *http.Request, s *http.Transport) {
			s.Proxy = http.ProxyURL(&url.URL{Scheme: "http", Host: r.URL.Host})
		},
		"no keep-alive":   func(_ *http.Request, s *http.Transport) { s.DisableKeepAlives = true },
		"shared limit":    func(_ *http.Request, s *http.Transport) { s.MaxIdleConns = 1 },
		"header time-out": func(_ *http.Request, s *http.Transport) { s.ResponseHeaderTimeout = time.Hour },
	} {
		req, settings := newRequest(t.Context(), b.url), new(http.Transport)
		change(req, settings)
		if got := fetch(newTransport(t, settings), req); !strings.Contains(got, errStandard.Error()) {
			t.Errorf("%s: got %q; want it %v", name, got, errStandard)
		}
	}
}

func TestUnaskedBytesAreNoAnswer(t *testing.T) {
	const unasked = statusOK + "Content-Length: 5\r\n\r\nwrong"
	b, tr := newBackend(t, hello+unasked), newTransport(t, new(http.Transport))
	wantHello(t, tr, b)
	wantHello(t, tr, b)
	conns, _ := b.seen()
	io.WriteString(conns[1], unasked) // on loopback it has arrived when this returns
	wantHello(t, tr, b)
	if conns, requests := b.seen(); len(conns) != 3 || len(requests) != 3 {
		t.Errorf("got %q; want three requests, each on a new connection", requests)
	}
}

func TestEndedRequestClosesItsConnection(t *testing.T) {
	gaveUp := errors.New("gave up")
	for _, stalled := range []string{"", statusOK, chunked + "1\r\na\r\n"} {
		b, tr := newBackend(t, hello, stalled), newTransport(t, new(http.Transport))
		wantHello(t, tr, b)
		ctx, cancel := context.WithCancelCause(t.Context())
		result := make(chan string)
		go func() { result <- fetch(tr, newRequest(ctx, b.url)) }()
		testkit.WaitFor(t, "the second request", func() bool { _, r := b.seen(); return len(r) == 2 })
		cancel(gaveUp)
		if got := testkit.Receive(t, result); !strings.Contains(got, gaveUp.Error()) {
			t.Errorf("stalled after %q: got %q; want %q", stalled, got, gaveUp)
		}
		b.waitOpen(t, 0)
	}
}

func TestFinishedRequestLeavesItsConnectionAlone(t *testing.T) {
	b, tr := newBackend(t), newTransport(t, new(http.Transport))
	ctx, cancel := context.WithCancel(t.Context())
	first := hold(ctx, t, tr, b)
	io.ReadAll(first)
	second := hold(t.Context(), t, tr, b)
	if rest, _ := io.ReadAll(first); len(rest) > 0 {
		t.Errorf("the first body went on with %q", rest)
	}
	first.Close()
	cancel()
	io.ReadAll(second)
	wantHello(t, tr, b)
	if conns, _ := b.seen(); len(conns) != 1 {
		t.Errorf("got %d connections; want 1", len(conns))
	}
}

func TestIdleConnectionsEnd(t *testing.T) {
	t.Run("beyond the limit and at Close", func(t *testing.T) {
		b, tr := newBackend(t), newTransport(t, &http.Transport{MaxIdleConnsPerHost: 1})
		first, second, busy := hold(t.Context(), t, tr, b), hold(t.Context(), t, tr, b), hold(t.Context(), t, tr, b)
		io.ReadAll(io.MultiReader(first, second))
		b.waitOpen(t, 2)
		tr.Close()
		b.waitOpen(t, 1)
		io.ReadAll(busy)
		b.waitOpen(t, 0)
	})
	t.Run("expired", func(t *testing.T) {
		t.Parallel()
		b, tr := newBackend(t), newTransport(t, &http.Transport{IdleConnTimeout: time.Nanosecond})
		wantHello(t, tr, b)
		wantHello(t, tr, b)
		if conns, _ := b.seen(); len(conns) != 2 {
			t.Errorf("got %d connections; want 2", len(conns))
		}
		b.waitOpen(t, 0)
	})
	t.Run("before the time that the backend has announced", func(t *testing.T) {
		t.Parallel()
		b, tr := newBackend(t, strings.Replace(hello, "\r\n", "\r\nKeep-Alive: timeout=1, max=9\r\n", 1)), newTransport(t, new(http.Transport))
		wantHello(t, tr, b)
		b.waitOpen(t, 0)
	})
	t.Run("closed by the backend", func(t *testing.T) {
		t.Parallel()
		b, tr := newBackend(t, hello+hangUp), newTransport(t, new(http.Transport))
		wantHello(t, tr, b)
		testkit.WaitFor(t, "an empty pool", func() bool {
			tr.pool.mu.Lock()
			defer tr.pool.mu.Unlock()
			return len(tr.pool.hosts) == 0 && tr.pool.sweeper == nil
		})
	})
}

func TestWaitingRequestTakesAFreedConnection(t *testing.T) {
	var dials atomic.Int64
	b, tr := newBackend(t), newTransport(t, &http.Transport{DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		if dials.Add(1) > 1 {
			<-ctx.Done()
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}})
	first := hold(t.Context(), t, tr, b)
	var wg sync.WaitGroup
	wg.Go(func() { wantHello(t, tr, b) })
	testkit.WaitFor(t, "the second dial", func() bool { return dials.Load() == 2 })
	io.ReadAll(first)
	wg.Wait()
}

// Requests end at any moment and the backend drops connections, yet each answer
// reaches the request that it belongs to.
func TestConcurrentRequestsGetTheirOwnAnswers(t *testing.T) {
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.(http.Flusher).Flush()
		io.WriteString(w, r.URL.Path)
	}))
	srv.Config.IdleTimeout = 200 * time.Microsecond
	srv.Start()
	defer srv.Close()
	tr := newTransport(t, &http.Transport{MaxIdleConnsPerHost: 8})
	var wg sync.WaitGroup
	for client := range 16 {
		wg.Go(func() {
			for i := range 150 {
				path, patience := fmt.Sprintf("/%d/%d", client, i), time.Minute
				if i%3 == 0 {
					patience = time.Duration(i) * 20 * time.Microsecond
				}
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				got := fetch(tr, newRequest(ctx, srv.URL+path))
				cancel()
				if !strings.HasSuffix(got, path) && (patience == time.Minute || !strings.Contains(got, context.DeadlineExceeded.Error())) {
					t.Errorf("%s: got %q", path, got)
				}
			}
		})
	}
	wg.Wait()
}

// A JSON decoder stops at the end of the document, before the end of the body.
func TestCloseKeepsTheConnectionOfACompleteAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		rest  string
		conns int
	}{
		"last chunk":        {"0\r\n\r\n", 1},
		"data and trailer":  {"1\r\n\n\r\n0\r\nSum: 3\r\n\r\n", 1},
		"nothing yet":       {"", 2},
		"half a last chunk": {"0\r\n", 2},
		"half a trailer":    {"0\r\nSum: 3\r\n", 2},
		"bad chunk":         {"zz\r\n", 2},
		"a second answer":   {"0\r\n\r\n" + statusOK + "Content-Length: 5\r\n\r\nwrong", 2},
		"too much":          {"4001\r\n" + strings.Repeat("x", 0x4001) + "\r\n0\r\n\r\n", 2},
	} {
		t.Run(name, func(t *testing.T) {
			b, tr := newBackend(t, chunked+"2\r\n{}\r\n"), newTransport(t, new(http.Transport))
			body := hold(t.Context(), t, tr, b)
			io.ReadFull(body, make([]byte, 2))
			conns, _ := b.seen()
			io.WriteString(conns[0], c.rest) // on loopback it has arrived when this returns
			body.Close()
			wantHello(t, tr, b)
			if conns, _ := b.seen(); len(conns) != c.conns {
				t.Errorf("got %d connections; want %d", len(conns), c.conns)
			}
		})
	}
}

func TestCloseEndsARead(t *testing.T) {
	for range 50 {
		b, tr := newBackend(t, chunked+"1\r\na\r\n"), newTransport(t, new(http.Transport))
		body := hold(t.Context(), t, tr, b)
		go body.Close()
		if _, err := io.ReadAll(body); err == nil {
			t.Error("an unfinished body ended without an error")
		}
		b.waitOpen(t, 0)
	}
}

// An overloaded backend may refuse a new connection before it reads the request.
func TestAnswerBeforeTheFirstRequest(t *testing.T) {
	b := newBackend(t, "")
	wantHello(t, newTransport(t, &http.Transport{DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, addr)
		select {
		case accepted := <-b.accepted:
			io.WriteString(accepted, hello)
		case <-ctx.Done():
		}
		return c, err
	}}), b)
}
