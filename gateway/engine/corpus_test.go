package engine

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/md5"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	revokerclient "github.com/krakend/bloomfilter/v2/rpc/client"
	_ "gocloud.dev/pubsub/mempubsub"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// A scenario stands beside a configuration of testdata/corpus: requests, in
// turn, and what is expected of them.
type scenario struct {
	About    string
	Env      map[string]string
	Requests []scenarioRequest
	// Unreleased says that the last release refuses the configuration.
	Unreleased bool
}

type scenarioRequest struct {
	Note    string
	Method  string // GET unless told otherwise
	Path    string
	Host    string
	Headers map[string]string
	Body    string
	// Token holds claims; "@header" names another header than
	// Authorization, "@alg" another algorithm than HS256.
	Token map[string]any
	// Revoke is revoked before the request.
	Revoke string
	Times  int // 0 is once
	Want   struct {
		Status   int
		JSON     any
		Text     string
		Contains string
		Headers  map[string]string
		// Calls counts the requests of a backend's path so far.
		Calls map[string]int
	}
	// Upgrade quotes the upgrade note that says why the last release behaves differently.
	Upgrade string
}

// shortTimeout marks an endpoint of the corpus that is meant to run into its timeout.
const shortTimeout = `"timeout": "300ms"`

// TestCorpus runs every configuration of the corpus against real backends.
func TestCorpus(t *testing.T) {
	files, err := filepath.Glob("testdata/corpus/*.requests.json")
	if err != nil {
		t.Fatal(err)
	}
	if len(files) < 30 {
		t.Errorf("the corpus has %d configurations; want at least 30", len(files))
	}
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".requests.json")
		t.Run(name, func(t *testing.T) {
			raw, err := os.ReadFile("testdata/corpus/" + name + ".json")
			if err != nil {
				t.Fatal(err)
			}
			var s scenario
			readJSON(t, file, &s)
			withShortTimeout(t, func(timeout string) error { return s.run(t, raw, timeout) })
		})
	}
}

// Every supported namespace stands in the corpus, by one of its names, or in tests of its own package.
func TestCorpusCoversTheTable(t *testing.T) {
	all := bytes.Join(corpusConfigs(t), nil)
	recorded, err := filepath.Glob("../../e2e/krakend/testdata/*.txtar") // what needs more than HTTP
	if err != nil {
		t.Fatal(err)
	}
	own, _ := filepath.Glob("internal/modules/*/*_test.go")       // the pattern is valid
	own = append(own, "authorizers_test.go", "responses_test.go") // these share the engine's helpers
	for _, file := range append(recorded, own...) {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b...)
	}
	for _, n := range krakendNamespaces() {
		if n.Support == module.Supported && n.Name != "backend/http/client" && !bytes.Contains(all, []byte(`"`+n.Name+`"`)) {
			t.Errorf("no configuration of the corpus has %s", n.Name)
		}
	}
}

// corpusConfigs returns the configurations as they are in their files.
func corpusConfigs(t testing.TB) (configs [][]byte) {
	t.Helper()
	files, err := filepath.Glob("testdata/corpus/*.json")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if strings.HasSuffix(f, ".requests.json") {
			continue
		}
		b, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		configs = append(configs, b)
	}
	return configs
}

// run plays the scenario on a new gateway, with timeout in place of shortTimeout. It returns
// the responses that were wrong, and errTimedOut if the first of them reached that timeout.
func (s *scenario) run(t *testing.T, raw []byte, timeout string) error {
	mayTimeOut := bytes.Contains(raw, []byte(shortTimeout))
	raw = bytes.ReplaceAll(raw, []byte(shortTimeout), fmt.Appendf(nil, `"timeout": %q`, timeout))
	for k, v := range s.Env {
		t.Setenv(k, v)
	}
	// A check knows neither files nor addresses, and takes it.
	if faults := Check(t.Context(), raw); len(faults) > 0 {
		t.Errorf("Check: %v", faults)
	}
	raw, backend, revokerPort := placeScenario(t, raw)
	e := newEngine(t, raw)
	gateway := httptest.NewServer(e.Handler())
	defer gateway.Close()

	var wrong []error
	for i, r := range s.Requests {
		began := time.Now()
		fail := func(format string, args ...any) {
			err := fmt.Errorf("request %d (%s %s): %s", i+1, cmp.Or(r.Method, "GET"), r.Path, fmt.Sprintf(format, args...))
			if mayTimeOut && len(wrong) == 0 {
				err = ifTimedOut(began, timeout, err)
			}
			wrong = append(wrong, err)
		}
		if r.Revoke != "" {
			revoke(t, revokerPort, r.Revoke)
		}
		for range max(r.Times, 1) {
			resp, body := r.send(t, gateway.URL)
			if resp.StatusCode != r.Want.Status {
				fail("status %d with %q; want %d", resp.StatusCode, body, r.Want.Status)
			}
			if r.Want.JSON != nil {
				var got any
				if err := json.Unmarshal(body, &got); err != nil || !reflect.DeepEqual(got, r.Want.JSON) {
					fail("got %s; want %v", body, r.Want.JSON)
				}
			}
			if r.Want.Text != "" && string(body) != r.Want.Text {
				fail("got %q; want %q", body, r.Want.Text)
			}
			if !strings.Contains(string(body), r.Want.Contains) {
				fail("got %q; want it to contain %q", body, r.Want.Contains)
			}
			for k, v := range r.Want.Headers {
				if got := resp.Header.Get(k); got != v {
					fail("header %s is %q; want %q", k, got, v)
				}
			}
		}
		for path, n := range r.Want.Calls {
			// The gateway answers without waiting for a shadow backend.
			testkit.WaitFor(t, fmt.Sprint(n, " requests for ", path), func() bool { return backend.calls(path) >= n })
			if got := backend.calls(path); got != n {
				fail("backend path %s had %d requests so far; want %d", path, got, n)
			}
		}
	}
	return errors.Join(wrong...)
}

// placeScenario starts what a configuration of the corpus needs, and puts the addresses into it.
func placeScenario(t *testing.T, raw []byte) (_ []byte, _ *corpusBackend, revokerPort int) {
	backend := newCorpusBackend(t)
	revokerPort = testkit.FreePort(t)
	raw = []byte(strings.NewReplacer(
		"http://backend", backend.URL, "closed-port", testkit.FreeAddr(t), "${DIR}", absolute(t, "testdata"), "${GELF}", gelfReceiver(t),
		"${MD5}", md5Of(t, "testdata/lua/double.lua"), `"port": 0`, fmt.Sprintf(`"port": %d`, revokerPort),
		`_url": "orders"`, fmt.Sprintf(`_url": "orders-%d"`, revokerPort), // a topic in memory lasts as long as the process
	).Replace(string(raw)))
	return raw, backend, revokerPort
}

func (r *scenarioRequest) send(t *testing.T, base string) (*http.Response, []byte) {
	req, err := http.NewRequest(cmp.Or(r.Method, "GET"), base+r.Path, strings.NewReader(r.Body))
	if err != nil {
		t.Fatal(err)
	}
	req.Host = r.Host
	for k, v := range r.Headers {
		req.Header.Set(k, v)
	}
	if r.Token != nil {
		setToken(t, req, r.Token)
	}
	resp, err := (&http.Client{CheckRedirect: routing.KeepRedirect}).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(resp.Body)
	resp.Body.Close()
	if err != nil {
		t.Fatal(err)
	}
	return resp, body
}

func readJSON(t *testing.T, file string, into any) {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		t.Fatalf("%s: %v", file, err)
	}
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	abs, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return abs
}

func md5Of(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%x", md5.Sum(b))
}

// gelfReceiver returns the address of a UDP socket that nobody reads.
func gelfReceiver(t *testing.T) string {
	t.Helper()
	c, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c.LocalAddr().String()
}

// revoke calls the RPC as KrakenD's client does.
func revoke(t *testing.T, port int, elem string) {
	t.Helper()
	testkit.WaitFor(t, "the revoker listens", func() error {
		c, err := revokerclient.New(fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			return err
		}
		defer c.Close()
		if err := c.Add([]byte(elem)); err != nil {
			t.Fatalf("revoke %s: %v", elem, err)
		}
		if ok, err := c.Check([]byte(elem)); err != nil || !ok {
			t.Fatalf("check of the revoked %s: %v, %v", elem, ok, err)
		}
		return nil
	})
}

var corpusKey, corpusEdKey = []byte("corpus-key-of-32-bytes-and-a-few"), ed25519.NewKeyFromSeed(bytes.Repeat([]byte{7}, 32))

func setToken(t *testing.T, req *http.Request, claims map[string]any) {
	t.Helper()
	claims = maps.Clone(claims)
	header, prefix := "Authorization", "Bearer "
	if h, ok := claims["@header"].(string); ok {
		header = h
	}
	var method jwt.SigningMethod = jwt.SigningMethodHS256
	var key any = corpusKey
	if claims["@alg"] == "EdDSA" {
		method, key = jwt.SigningMethodEdDSA, corpusEdKey
	}
	delete(claims, "@header")
	delete(claims, "@alg")
	if _, ok := claims["exp"]; !ok {
		// A fixed expiry makes equal claims give equal tokens, which limits use as keys.
		claims["exp"] = time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC).Unix()
	}
	token := jwt.NewWithClaims(method, jwt.MapClaims(claims))
	token.Header["kid"] = "corpus"
	signed, err := token.SignedString(key)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set(header, prefix+signed)
}

// corpusBackend is all backends of the corpus. It counts requests by path.
type corpusBackend struct {
	*httptest.Server
	mu     sync.Mutex
	counts map[string]int
	log    []string // of all requests, as they were sent
}

// calls returns the number of requests for path so far.
func (b *corpusBackend) calls(path string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.counts[path]
}

func newCorpusBackend(t *testing.T) *corpusBackend {
	b := &corpusBackend{counts: map[string]int{}}
	mux := http.NewServeMux()
	doc := func(pattern, contentType, body string) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", contentType)
			io.WriteString(w, body)
		})
	}
	doc("/users/{id}", "application/json", `{"id": 7, "name": "Ada", "address": {"city": "London", "zip": "N1"}}`)
	doc("/orders/{id}", "application/json", `{"orders": [1, 2], "total": 3}`)
	doc("/list", "application/json", `[{"a": 1}, {"a": 2}]`)
	doc("/text", "text/plain", "plain words")
	doc("/xml", "application/xml", `<user id="7"><name>Ada</name><tag>a</tag><tag>b</tag></user>`)
	doc("/rss", "application/rss+xml", `<?xml version="1.0"?><rss version="2.0"><channel><title>Tides</title><item><title>high water</title><link>https://tides.example/1</link></item></channel></rss>`)
	doc("/tokens", "application/json", `{"access": {"sub": "ada"}, "refresh": {"sub": "ada"}, "expires": 60}`)
	keys, err := os.ReadFile("testdata/keys.json")
	if err != nil {
		t.Fatal(err)
	}
	doc("/jwks", "application/json", string(keys))
	doc("/jwks-eddsa", "application/json", `{"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "corpus", "alg": "EdDSA", "x": "`+
		base64.RawURLEncoding.EncodeToString(corpusEdKey.Public().(ed25519.PublicKey))+`"}]}`)
	doc("/page", "application/json", `{"next": "/items?page=2", "token": "a%20b"}`)
	mux.HandleFunc("/echo/", echo)
	mux.HandleFunc("/2015-03-31/functions/", echo) // the API of AWS Lambda
	mux.HandleFunc("/status/{code}", func(w http.ResponseWriter, r *http.Request) {
		var code int
		fmt.Sscan(r.PathValue("code"), &code)
		w.Header().Set("X-Backend", "yes")
		http.Error(w, fmt.Sprintf("status %d", code), code)
	})
	mux.HandleFunc("/slow", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	mux.HandleFunc("/graphql", func(w http.ResponseWriter, r *http.Request) {
		var q map[string]any
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		delete(q, "query")
		json.NewEncoder(w).Encode(q)
	})
	mux.HandleFunc("/count/{name}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "max-age=60")
		fmt.Fprintf(w, `{"n": %d}`, b.calls(r.URL.Path))
	})
	mux.HandleFunc("/fresh/{name}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		io.WriteString(w, `{"n": 0}`)
	})
	mux.HandleFunc("/token", func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		if id != "gateway" || secret != "s3cret" || r.FormValue("scope") != "read write" || r.FormValue("audience") != "corpus" {
			http.Error(w, "who are you", http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, `{"access_token": "T1", "token_type": "Bearer", "expires_in": 3600}`)
	})
	private := func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer T1" {
			http.Error(w, "no token", http.StatusUnauthorized)
			return
		}
		w.Header().Set("Cache-Control", "max-age=60")
		io.WriteString(w, `{"secret": 42}`)
	}
	mux.HandleFunc("/private", private)
	mux.HandleFunc("/private/cached", private)
	b.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, _ := httputil.DumpRequest(r, true) // a body that fails stays out
		b.mu.Lock()
		b.counts[r.URL.Path]++
		b.log = append(b.log, string(text))
		b.mu.Unlock()
		mux.ServeHTTP(w, r)
	}))
	t.Cleanup(b.Close)
	return b
}

// echo answers with what it was asked.
func echo(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	query := strings.Split(r.URL.RawQuery, "&")
	slices.Sort(query)
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(map[string]string{
		"method": r.Method, "path": r.URL.Path, "query": strings.Join(query, "&"), "body": string(body),
		"x-one": r.Header.Get("X-One"), "x-two": r.Header.Get("X-Two"), "authorization": r.Header.Get("Authorization"),
	})
}
