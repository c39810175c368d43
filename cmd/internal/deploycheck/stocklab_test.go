//go:build slow && !race

package deploycheck_test

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"hash"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// This file serves a configuration with the stock gateway, in front of a backend that records its calls.

type object = map[string]any

func encode(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return text
}

func decode[T any](text []byte) (v T) {
	if err := json.Unmarshal(text, &v); err != nil {
		panic(fmt.Sprintf("%v in %s", err, text))
	}
	return v
}

func clone(o object) object { return decode[object](encode(o)) }

// children returns the objects of a list, such as the endpoints of a file.
func children(o object, key string) (all []object) {
	list, _ := o[key].([]any)
	for _, item := range list {
		all = append(all, item.(object))
	}
	return all
}

// blocksOf returns the extra_config of an owner, and adds one if there is none.
func blocksOf(owner object) object {
	if owner["extra_config"] == nil {
		owner["extra_config"] = object{}
	}
	return owner["extra_config"].(object)
}

// upstream stands in a file for the address of the backend, which also serves the keys of tokens.
const upstream = "http://upstream.test"

// slowCall is the time that the backend takes for a slow request. It lies between 85 % and 100 % of two seconds.
const slowCall = 1850 * time.Millisecond

// A limit would refuse the requests that test something else, and a bucket cannot be refilled at will. Each
// endpoint is therefore served once below each of these prefixes, with only the limits that the prefix tests.
// A request that fails can open a circuit breaker, so each kind of those has a copy too.
const (
	unlimited     = "/unlimited"
	oneClient     = "/one"
	forgingClient = "/forging"
	manyClients   = "/many"
	firstBackend  = "/backend0"
	secondBackend = "/backend1"
)

func withCopies(file object) object {
	dropLimits := func(owner object) {
		maps.DeleteFunc(blocksOf(owner), func(name string, _ any) bool { return strings.Contains(name, "ratelimit") })
	}
	var copies []any
	for _, prefix := range []string{unlimited, oneClient, forgingClient, manyClients, firstBackend, secondBackend, "/private", "/internal", "/failing"} {
		for _, e := range children(clone(file), "endpoints") {
			e["endpoint"] = prefix + e["endpoint"].(string)
			if !slices.Contains([]string{oneClient, forgingClient, manyClients}, prefix) {
				dropLimits(e)
			}
			for i, b := range children(e, "backend") {
				if prefix != fmt.Sprint("/backend", i) {
					dropLimits(b)
				}
			}
			copies = append(copies, e)
		}
	}
	file = clone(file)
	file["endpoints"] = copies
	return file
}

// A lab is a running stock gateway with its backend.
type lab struct {
	url string

	mu sync.Mutex
	// calls has the backend's requests by the ID in their paths, and then by the name of the backend.
	calls map[string]map[string]*http.Request
	ids   int
}

// startLab returns no lab if the gateway does not start with the file.
func startLab(t *testing.T, program string, file object) (_ *lab, stop func()) {
	l := &lab{calls: map[string]map[string]*http.Request{}}
	backend := httptest.NewServer(l)
	url, stopGateway := startGateway(t, program, withCopies(file), backend.URL)
	stop = func() {
		stopGateway()
		backend.Close()
	}
	t.Cleanup(stop)
	if url == "" {
		return nil, stop
	}
	l.url = url
	return l, stop
}

// startGateway returns no URL if the gateway does not start with the file.
func startGateway(t *testing.T, program string, file object, backendURL string) (url string, stop func()) {
	port := testkit.FreePort(t)
	file = clone(file)
	file["port"] = port
	file["listen_ip"] = "127.0.0.1"
	name := filepath.Join(t.TempDir(), "krakend.json")
	if err := os.WriteFile(name, bytes.ReplaceAll(encode(file), []byte(upstream), []byte(backendURL)), 0o600); err != nil {
		t.Fatal(err)
	}
	gateway := exec.Command(program, "run", "-c", name)
	gateway.Env = append(os.Environ(), "GOGC=800") // It lives for a second, and hundreds are started.
	// An edit can name any host. Calls to those beyond loopback end at a closed port.
	gateway.Env = append(gateway.Env, "HTTP_PROXY=http://127.0.0.1:10", "HTTPS_PROXY=http://127.0.0.1:10", "NO_PROXY=", "no_proxy=")
	if err := gateway.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan struct{})
	go func() {
		_ = gateway.Wait()
		close(exited)
	}()
	stop = sync.OnceFunc(func() {
		_ = gateway.Process.Kill()
		<-exited
	})
	t.Cleanup(stop)
	address := fmt.Sprint("127.0.0.1:", port)
	var hasExited bool
	testkit.WaitFor(t, "the stock gateway to listen or to exit", func() error {
		select {
		case <-exited:
			hasExited = true
			return nil
		default:
		}
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	if hasExited {
		return "", stop
	}
	return "http://" + address, stop
}

// ServeHTTP serves /keys/…, and /NAME/ID. The beginning of the ID makes a call fail, or slows the main backend.
func (l *lab) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, id, _ := strings.Cut(r.URL.Path[1:], "/")
	w.Header().Set("Content-Type", "application/json")
	if name == "keys" {
		_, _ = w.Write(encode(object{"keys": []object{{"kty": "oct", "kid": "1", "k": base64URL([]byte(signingKey))}}}))
		return
	}
	_, _ = io.Copy(io.Discard, r.Body)
	l.mu.Lock()
	if l.calls[id] == nil {
		l.calls[id] = map[string]*http.Request{}
	}
	l.calls[id][name] = r.Clone(r.Context())
	l.mu.Unlock()
	switch {
	case strings.HasPrefix(id, "failing"):
		w.WriteHeader(http.StatusConflict)
	case strings.HasPrefix(id, "slow") && name != sideBackend:
		select {
		case <-time.After(slowCall):
		case <-r.Context().Done():
		}
	}
	_, _ = w.Write(encode(object{name: 1, "title": "t", "origin": "body of " + name, "cost": "cost of " + name}))
}

func (l *lab) newID(kind string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ids++
	return fmt.Sprint(kind, "-", l.ids)
}

// An exchange is what came of one request. Its status is 0 if the gateway closed the connection.
type exchange struct {
	status int
	header http.Header
	body   string
	calls  map[string]*http.Request
}

func (l *lab) send(client *http.Client, r *http.Request, id string) (x exchange) {
	resp, err := client.Do(r)
	if err == nil {
		body, _ := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		x = exchange{status: resp.StatusCode, header: resp.Header, body: string(body)}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	x.calls = maps.Clone(l.calls[id])
	return x
}

// clientAt returns a client whose address is 127.0.0.n.
func clientAt(n int) *http.Client {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(n))}}
	return &http.Client{Transport: &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: n > 1}}
}

const signingKey = "a key that signs the tokens of this test, and no others"

var base64URL = base64.RawURLEncoding.EncodeToString

func sign(alg, key string, claims object) string {
	text := base64URL(encode(object{"alg": alg, "kid": "1"})) + "." + base64URL(encode(claims))
	mac := hmac.New(map[string]func() hash.Hash{"HS256": sha256.New, "HS384": sha512.New384}[alg], []byte(key))
	mac.Write([]byte(text))
	return text + "." + base64URL(mac.Sum(nil))
}
