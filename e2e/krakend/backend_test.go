//go:build e2e

package krakend

import (
	"compress/gzip"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// A Backend is the HTTP service behind the gateway. The first segment of a path names what it
// does (/status/404, /delay/300, /echo/anything), and it remembers each request.
type Backend struct {
	mu       sync.Mutex
	log      []Request
	counters map[string]int
	addr     string // host:port
	refusing string // host:port that refuses every connection
	rsaKey   *rsa.PrivateKey
}

// hmacKey signs the HS256 tokens of the cases; /jwk publishes it.
var hmacKey = []byte("0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef")

// rsaKey signs the RS256 tokens. All backends share it, because making one is slow.
var rsaKey = sync.OnceValues(func() (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, 2048) })

// NewBackend listens on a free port of the loopback interface, over HTTP/1.1 and h2c.
func NewBackend() (*Backend, error) {
	key, err := rsaKey()
	if err != nil {
		return nil, err
	}
	b := &Backend{counters: map[string]int{}, rsaKey: key}
	if b.refusing, err = refusingAddress(); err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	b.addr = l.Addr().String()
	p := new(http.Protocols)
	p.SetHTTP1(true)
	p.SetUnencryptedHTTP2(true)
	go (&http.Server{Handler: b, Protocols: p}).Serve(l)
	return b, nil
}

// refusingAddress binds a port and never listens on it: connections are refused, and nobody
// else can take it while this process runs.
func refusingAddress() (string, error) {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return "", err
	}
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		return "", err
	}
	sa, err := syscall.Getsockname(fd)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("127.0.0.1:%d", sa.(*syscall.SockaddrInet4).Port), nil
}

// requests returns what was asked since the last call of forget.
func (b *Backend) requests() []Request {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.log)
}

// forget drops the requests and all counters.
func (b *Backend) forget() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.log, b.counters = nil, map[string]int{}
}

// count says how often it was called with this name in the present case.
func (b *Backend) count(name string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.counters[name]++
	return b.counters[name]
}

func (b *Backend) remember(r *http.Request, body []byte) {
	h := Headers{}
	for k, v := range r.Header {
		h[k] = v
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.log = append(b.log, Request{
		Method: r.Method, Path: r.URL.EscapedPath(), Query: r.URL.RawQuery, Host: r.Host,
		Protocol: r.Proto, Header: h, Body: Body(body),
	})
}

const object = `{"id":7,"name":"Ann","big":12345678901234567890,"float":1.10,"exp":1e3,"nul":null,"yes":true,` +
	`"html":"<a href='x'>&</a>","uni":"café \u2028 ☃","nested":{"a":{"b":1,"c":[1,2,{"d":3}]},"z":"last"},` +
	`"list":[{"id":1,"t":"x"},{"id":2,"t":"y"}],"empty":{},"none":[]}`

// oddJSON are answers on which JSON decoders disagree.
var oddJSON = map[string]string{
	"string": `"just a string"`,
	"number": `42`,
	"null":   `null`,
	"true":   `true`,
	"dup":    `{"a":1,"a":2}`,
	"ws":     " \n {\"a\" : 1 } \n",
	"trail":  `{"a":1} {"b":2}`,
	"bom":    "\xef\xbb\xbf{\"a\":1}",
	"latin":  "{\"a\":\"caf\xe9\"}",
	"bad":    `{"a":1,`,
	"deep":   strings.Repeat(`{"a":`, 200) + "1" + strings.Repeat("}", 200),
}

func (b *Backend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	segments := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	arg := func(i int) string {
		if i < len(segments) {
			return segments[i]
		}
		return ""
	}
	num := func(i, otherwise int) int {
		if n, err := strconv.Atoi(arg(i)); err == nil {
			return n
		}
		return otherwise
	}
	js := func(code int, v any) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(code)
		json.NewEncoder(w).Encode(v)
	}
	text := func(contentType, s string) {
		w.Header().Set("Content-Type", contentType)
		io.WriteString(w, s)
	}
	if segments[0] != "jwk" { // how often keys are fetched depends on caches
		b.remember(r, body)
	}
	switch segments[0] {
	case "echo":
		js(200, map[string]any{"method": r.Method, "path": r.URL.EscapedPath(), "query": r.URL.Query(),
			"rawquery": r.URL.RawQuery, "headers": r.Header, "body": string(body), "host": r.Host})
	case "obj":
		text("application/json", object)
	case "coll": // /coll/N: a list of N objects
		out := []any{}
		for i := range num(1, 3) {
			out = append(out, map[string]any{"i": i, "name": fmt.Sprint("n", i), "sub": map[string]any{"k": i * i}})
		}
		js(200, out)
	case "scalars":
		text("application/json", `[1,"two",3.5,null,true]`)
	case "json":
		text("application/json", oddJSON[arg(1)])
	case "status": // /status/CODE, /status/CODE/retry
		w.Header().Set("X-From-Backend", "yes")
		if arg(2) == "retry" {
			w.Header().Set("Retry-After", "7")
		}
		if c := num(1, 200); c == 204 || c == 304 {
			w.WriteHeader(c)
		} else {
			js(c, map[string]any{"status": c, "reason": "asked for"})
		}
	case "plain":
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.WriteHeader(num(1, 200))
		io.WriteString(w, "plain text & <b>more</b>\nsecond line")
	case "delay": // /delay/MILLISECONDS/TAG
		select {
		case <-time.After(time.Duration(num(1, 100)) * time.Millisecond):
		case <-r.Context().Done():
			return
		}
		js(200, map[string]any{"delayed": num(1, 100), "tag": arg(2)})
	case "xml":
		text("application/xml", `<?xml version="1.0" encoding="UTF-8"?><shop open="yes"><item id="1">Tea</item>`+
			`<item id="2">Milk</item><empty/><note><![CDATA[a<b]]></note></shop>`)
	case "rss":
		text("application/rss+xml", `<?xml version="1.0"?><rss version="2.0"><channel><title>`+strings.Join(segments, " ")+
			`</title><link>http://127.0.0.1/</link><description>d</description>`+
			`<item><title>one</title><link>http://127.0.0.1/1</link><pubDate>Mon, 05 Jan 2026 10:00:00 GMT</pubDate><guid>g1</guid></item>`+
			`<item><title>two</title><description>&lt;p&gt;x&lt;/p&gt;</description></item></channel></rss>`)
	case "empty":
		w.WriteHeader(num(1, 200))
	case "truncated": // announces more than it sends
		w.Header().Set("Content-Length", "500")
		text("application/json", `{"a":1}`)
	case "reset":
		if c, _, err := w.(http.Hijacker).Hijack(); err == nil {
			c.Close()
		}
	case "gzip":
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Content-Encoding", "gzip")
		z := gzip.NewWriter(w)
		io.WriteString(z, `{"zipped":true,"pad":"`+strings.Repeat("x", 300)+`"}`)
		z.Close()
	case "headers":
		h := w.Header()
		h.Add("Set-Cookie", "a=1; Path=/")
		h.Add("Set-Cookie", "b=2; HttpOnly")
		h.Set("Cache-Control", "private, max-age=5")
		h.Set("Etag", `"v1"`)
		h.Set("X-Custom", "c")
		h.Add("X-Multi", "1")
		h.Add("X-Multi", "2")
		h.Set("X-Krakend", "from backend")
		h.Set("X-Krakend-Completed", "maybe")
		h.Set("Server", "backend/1")
		h.Set("Vary", "Accept")
		h.Set("Access-Control-Allow-Origin", "http://backend")
		text("application/json", `{"h":1}`)
	case "cache": // /cache/SECONDS: may be cached so long
		w.Header().Set("Cache-Control", "max-age="+arg(1))
		js(200, map[string]any{"n": b.count(r.URL.RequestURI())})
	case "nocache":
		js(200, map[string]any{"n": b.count(r.URL.RequestURI())})
	case "redirect":
		http.Redirect(w, r, "/obj", num(1, 302))
	case "loop":
		http.Redirect(w, r, r.URL.Path+"x", http.StatusFound)
	case "flaky": // /flaky/N: the first N calls of a case fail
		if b.count(r.URL.Path) <= num(1, 1) {
			js(500, map[string]any{"error": "flaky"})
			return
		}
		js(200, map[string]any{"ok": true})
	case "big": // /big/BYTES
		text("application/octet-stream", strings.Repeat("0123456789abcdef", num(1, 1024)/16))
	case "stream":
		w.Header().Set("Content-Type", "text/event-stream")
		for i := range 3 {
			fmt.Fprintf(w, "data: %d\n\n", i)
			w.(http.Flusher).Flush()
			time.Sleep(20 * time.Millisecond) // Real time: a slow stream.
		}
	case "trailer":
		w.Header().Set("Trailer", "X-Sum")
		text("application/json", `{"t":1}`)
		w.Header().Set("X-Sum", "42")
	case "token":
		js(200, map[string]any{"access_token": "tok-" + arg(1), "token_type": "Bearer", "expires_in": 3600})
	case "graphql":
		js(200, map[string]any{"data": map[string]any{"got": string(body), "query": r.URL.Query(), "method": r.Method}})
	case "jwk":
		enc := base64.RawURLEncoding.EncodeToString
		js(200, map[string]any{"keys": []any{
			map[string]any{"kty": "oct", "alg": "HS256", "kid": "hs", "k": enc(hmacKey)},
			map[string]any{"kty": "RSA", "alg": "RS256", "use": "sig", "kid": "rs", "n": enc(b.rsaKey.N.Bytes()),
				"e": enc(big.NewInt(int64(b.rsaKey.E)).Bytes())},
		}})
	default:
		js(404, map[string]any{"error": "no such path", "path": r.URL.Path})
	}
}
