//go:build e2e

package krakend

import (
	"bufio"
	"bytes"
	"crypto"
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// A Case is what a client does, and what its backends hold ready for it.
//
// Texts may contain @GW@ for the gateway's host:port, @REPEAT(x,1000)@, and @JWT{claims}@ for a signed token,
// whose exp, nbf and iat count from now: @JWTRS signs with RS256, @JWTBAD with a wrong key, @JWTNONE not at all.
type Case struct {
	Name     string    `json:"name"`
	Method   string    `json:"method,omitempty"` // without it GET
	Path     string    `json:"path,omitempty"`   // without it and raw, no request is sent
	Host     string    `json:"host,omitempty"`
	Header   Headers   `json:"header,omitempty"`
	Body     string    `json:"body,omitempty"`
	Chunked  bool      `json:"chunked,omitempty"`   // the body goes without a length
	Raw      string    `json:"raw,omitempty"`       // the bytes of a whole request instead
	H2C      bool      `json:"h2c,omitempty"`       // HTTP/2 with prior knowledge
	Repeat   int       `json:"repeat,omitempty"`    // one after the other
	Parallel int       `json:"parallel,omitempty"`  // at once
	WaitMS   int       `json:"wait_ms,omitempty"`   // before the case
	PauseMS  int       `json:"pause_ms,omitempty"`  // between repetitions
	SettleMS int       `json:"settle_ms,omitempty"` // after the answer, for late calls of backends
	Publish  []Publish `json:"publish,omitempty"`   // messages that reach the broker before the request
	Start    bool      `json:"start,omitempty"`     // counts what the gateway did since its start, until it is quiet for settle_ms
	Ignore   []string  `json:"ignore,omitempty"`    // headers of the answer that say nothing here
	Blind    bool      `json:"blind,omitempty"`     // what the backend was asked says nothing here
}

// Publish is one message for the broker.
type Publish struct {
	Exchange    string `json:"exchange,omitempty"`
	RoutingKey  string `json:"routing_key"`
	ContentType string `json:"content_type,omitempty"`
	Body        string `json:"body"`
}

// readJSON refuses keys that v does not know.
func readJSON(raw []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(raw))
	d.DisallowUnknownFields()
	return d.Decode(v)
}

var (
	tokenMacro  = regexp.MustCompile(`@JWT(RS|BAD|NONE)?(\{.*\})@`)
	repeatMacro = regexp.MustCompile(`@REPEAT\((.+?),([0-9]+)\)@`)
)

func (s *Stage) expand(gateway, text string) string {
	text = strings.ReplaceAll(text, "@GW@", gateway)
	text = repeatMacro.ReplaceAllStringFunc(text, func(m string) string {
		p := repeatMacro.FindStringSubmatch(m)
		n, _ := strconv.Atoi(p[2])
		return strings.Repeat(p[1], n)
	})
	return tokenMacro.ReplaceAllStringFunc(text, func(m string) string {
		p := tokenMacro.FindStringSubmatch(m)
		return s.HTTP.token(p[1], p[2])
	})
}

func (b *Backend) token(kind, claims string) string {
	var c map[string]any
	if err := json.Unmarshal([]byte(claims), &c); err != nil {
		return "no claims: " + err.Error()
	}
	for _, k := range []string{"exp", "nbf", "iat"} {
		if f, ok := c[k].(float64); ok {
			c[k] = time.Now().Unix() + int64(f)
		}
	}
	h := map[string]any{"alg": "HS256", "typ": "JWT", "kid": "hs"}
	key := hmacKey
	switch kind {
	case "RS":
		h["alg"], h["kid"] = "RS256", "rs"
	case "BAD":
		key = []byte("wrong")
	case "NONE":
		h["alg"] = "none"
	}
	hb, _ := json.Marshal(h)
	cb, _ := json.Marshal(c)
	enc := base64.RawURLEncoding.EncodeToString
	in := enc(hb) + "." + enc(cb)
	var sig []byte
	switch kind {
	case "RS":
		d := sha256.Sum256([]byte(in))
		sig, _ = rsa.SignPKCS1v15(rand.Reader, b.rsaKey, crypto.SHA256, d[:])
	case "NONE":
	default:
		m := hmac.New(sha256.New, key)
		m.Write([]byte(in))
		sig = m.Sum(nil)
	}
	return in + "." + enc(sig)
}

// lateCalls bounds the wait for calls that the gateway makes after it has responded.
const lateCalls = 5 * time.Second

// clientTimeout is the error of a request that the client gave up.
const clientTimeout = "no answer in time"

// Play sends the requests of a case once and returns what came of them. Shadow calls and
// acknowledgements can follow the response, so it waits for them until complete is true.
func (s *Stage) Play(g *Gateway, c Case, complete func(Outcome) bool) Outcome {
	time.Sleep(time.Duration(c.WaitMS) * time.Millisecond) // Real time: the recorded case says so.
	if !c.Start {
		s.HTTP.forget()
		s.Broker.forget()
	}
	for _, m := range c.Publish {
		s.Broker.publish(m.Exchange, m.RoutingKey, m.ContentType, m.Body)
	}
	n := s.normalizer(g)
	cl := client(c.H2C)
	defer cl.CloseIdleConnections()
	var o Outcome
	switch {
	case c.Path == "" && c.Raw == "":
	case c.Parallel > 1:
		o.Client = make([]Answer, c.Parallel)
		var wg sync.WaitGroup
		for i := range o.Client {
			wg.Go(func() { o.Client[i] = s.send(cl, g, n, c) })
		}
		wg.Wait()
		o.Client = gather(o.Client, func(a *Answer) *int { return &a.Times })
	default:
		for i := range max(c.Repeat, 1) {
			if i > 0 {
				time.Sleep(time.Duration(c.PauseMS) * time.Millisecond) // Real time: the recorded case says so.
			}
			o.Client = append(o.Client, s.send(cl, g, n, c))
		}
	}
	s.settle(c)
	for end := time.Now().Add(lateCalls); ; time.Sleep(20 * time.Millisecond) { // Real time: an incomplete outcome is a result, not a failure.
		if o = s.withCalls(o, n, c); complete(o) || time.Now().After(end) {
			return o
		}
	}
}

// withCalls adds what the backend and the broker have been asked so far.
func (s *Stage) withCalls(o Outcome, n *normalizer, c Case) Outcome {
	asked := s.HTTP.requests()
	for i := range asked {
		n.request(&asked[i])
	}
	o.Backend = gather(asked, func(r *Request) *int { return &r.Times })
	o.Broker = s.Broker.commands()
	for i := range o.Broker {
		n.command(&o.Broker[i])
	}
	if c.Blind {
		o.Backend = nil
	}
	return o
}

// settle waits for what comes after the answer.
func (s *Stage) settle(c Case) {
	pause := time.Duration(10+c.SettleMS) * time.Millisecond
	time.Sleep(pause) // Real time: a recording does not know which calls will follow.
	if !c.Start {
		return
	}
	for n, end := 0, time.Now().Add(time.Minute); n != s.Broker.asked() && time.Now().Before(end); time.Sleep(pause) { // Real time: a recording does not know which calls will follow.
		n = s.Broker.asked()
	}
}

// gather sorts a list and counts equal items.
func gather[T any](l []T, times func(*T) *int) []T {
	type item struct {
		text string
		v    T
	}
	items := make([]item, len(l))
	for i, v := range l {
		raw, _ := marshal(v)
		items[i] = item{string(raw), v}
	}
	slices.SortStableFunc(items, func(a, b item) int { return strings.Compare(a.text, b.text) })
	var out []T
	for i, x := range items {
		if i > 0 && items[i-1].text == x.text {
			n := times(&out[len(out)-1])
			*n = max(*n, 1) + 1
			continue
		}
		out = append(out, x.v)
	}
	return out
}

func client(h2c bool) *http.Client {
	p := new(http.Protocols)
	p.SetHTTP1(!h2c)
	p.SetUnencryptedHTTP2(h2c)
	return &http.Client{
		Timeout:       20 * time.Second,
		Transport:     &http.Transport{DisableCompression: true, Protocols: p, MaxIdleConnsPerHost: 64},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

func (s *Stage) send(cl *http.Client, g *Gateway, n *normalizer, c Case) Answer {
	resp, done, err := s.request(cl, g.addr, c)
	if err != nil {
		return Answer{Error: failure(err)}
	}
	defer done()
	body, err := io.ReadAll(resp.Body)
	a := Answer{Status: resp.StatusCode, Protocol: resp.Proto, Header: Headers(resp.Header), Body: Body(body), Trailer: Headers(resp.Trailer)}
	if err != nil {
		a.Error = "body: " + failure(err)
	}
	for _, h := range c.Ignore {
		a.Header[http.CanonicalHeaderKey(h)] = nil
	}
	n.answer(&a)
	return a
}

func (s *Stage) request(cl *http.Client, gateway string, c Case) (resp *http.Response, done func(), err error) {
	if c.Raw != "" {
		conn, err := net.DialTimeout("tcp", gateway, testkit.Timeout)
		if err != nil {
			return nil, nil, err
		}
		conn.SetDeadline(time.Now().Add(10 * time.Second))
		io.WriteString(conn, s.expand(gateway, c.Raw))
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			conn.Close()
			return nil, nil, err
		}
		return resp, func() { conn.Close() }, nil
	}
	var body io.Reader
	if c.Body != "" {
		body = strings.NewReader(s.expand(gateway, c.Body))
		if c.Chunked {
			body = struct{ io.Reader }{body}
		}
	}
	req, err := http.NewRequest(c.Method, "http://"+gateway+c.Path, body)
	if err != nil {
		return nil, nil, err
	}
	req.Host = c.Host
	for k, v := range c.Header {
		for _, x := range v {
			req.Header.Add(k, s.expand(gateway, x))
		}
	}
	resp, err = cl.Do(req)
	if err != nil {
		return nil, nil, err
	}
	return resp, func() { resp.Body.Close() }, nil
}

// failure names an error without addresses, and the ways in which a connection can end alike.
func failure(err error) string {
	var ne net.Error
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return "the connection ended"
	case errors.As(err, &ne) && ne.Timeout():
		return clientTimeout
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused"
	}
	s := err.Error()
	if strings.Contains(s, "frame too large") || strings.Contains(s, "client conn could not be established") {
		return "no HTTP/2" // Go's client says the one or the other
	}
	if i := strings.LastIndex(s, ": "); i >= 0 {
		s = s[i+2:]
	}
	return s
}
