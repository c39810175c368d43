//go:build e2e && !race

package engine

import (
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/released"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

var callSeed = flag.Uint64("call-seed", 1, "the seed of TestCallsAreThoseOfTheLastRelease")

// A callOutcome is what the last backend and the client got for one request.
type callOutcome struct {
	call     string // the request target, or "" if the backend was not called
	users    string // the values of all spellings of X-Uid
	response string
}

// A callRecorder is the backend, the key provider and the authorizer of all generated endpoints.
type callRecorder struct{ last atomic.Pointer[callOutcome] }

func (c *callRecorder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/jwks":
		http.ServeFile(w, r, "testdata/keys.json")
	case "/first":
		io.WriteString(w, r.Header.Get("X-First"))
	case "/ask":
		if strings.Split(r.Header.Get("X-Forwarded-Uri"), "/")[2] != "team" {
			w.WriteHeader(http.StatusForbidden)
		}
	case "/failing":
		c.last.Store(&callOutcome{call: r.RequestURI})
		w.WriteHeader(http.StatusPaymentRequired)
		io.WriteString(w, r.Header.Get("X-Body"))
	default:
		users := slices.Concat(r.Header.Values("X-Uid"), r.Header.Values("X_Uid"), r.Header.Values("X.Uid"))
		c.last.Store(&callOutcome{call: r.RequestURI, users: strings.Join(users, " ")})
		io.WriteString(w, `{"called": true}`)
	}
}

func (c *callRecorder) play(t *testing.T, r *http.Request) callOutcome {
	c.last.Store(new(callOutcome))
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	outcome := *c.last.Load()
	if isOwnError := outcome.call == "" && resp.StatusCode >= http.StatusBadRequest && resp.StatusCode != http.StatusPaymentRequired; isOwnError {
		body = nil // the gateway may reword its errors
	}
	outcome.response = fmt.Sprintf("%d %s %s", resp.StatusCode, resp.Header.Get("X-Krakend-Completed"), body)
	return outcome
}

// startReleasedGateway runs the gateway of the last release, and returns its URL.
func startReleasedGateway(t *testing.T, config []byte) string {
	program := filepath.Join(released.Build(t), "binnacle-gateway")
	file, port := filepath.Join(t.TempDir(), "krakend.json"), testkit.FreePort(t)
	if err := os.WriteFile(file, fmt.Appendf(nil, `{"listen_ip": "127.0.0.1", "port": %d, %s`, port, config[1:]), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), program, "run", "-c", file)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	base := fmt.Sprint("http://127.0.0.1:", port)
	testkit.WaitFor(t, "the released gateway", func() bool {
		resp, err := http.Get(base + "/__health")
		return err == nil && resp.Body.Close() == nil
	})
	return base
}

// startCurrentGateway serves a configuration with referenceValues, and returns its URL.
func startCurrentGateway(t *testing.T, config []byte) string {
	server := httptest.NewServer(newEngineResolving(t, config, referenceValues).Handler())
	t.Cleanup(server.Close)
	return server.URL
}

// TestCallsAreThoseOfTheLastRelease sends generated requests to this gateway and to the released one.
// Their backend calls and responses must be equal.
func TestCallsAreThoseOfTheLastRelease(t *testing.T) {
	const patterns = 150
	random := rand.New(rand.NewPCG(*callSeed, 0))
	var endpoints []string
	var requests []generatedRequest
	add := func(endpoint string, some []generatedRequest) {
		endpoints, requests = append(endpoints, endpoint), append(requests, some...)
	}
	for i := range patterns {
		add(generatePattern(random, fmt.Sprint("/e", i)))
	}
	for _, check := range slices.Sorted(maps.Keys(pathChecks)) {
		add(generateWildcard(random, check))
	}
	for i := range len(errorSettings) * len(failingPatterns) {
		add(generateErrors(random, i))
	}
	for i, literal := range scriptLiterals {
		add(generateScript(random, fmt.Sprint("/s", i), literal))
	}
	for name, value := range referenceValues {
		t.Setenv(name, value)
	}
	recorder := new(callRecorder)
	host := mockURL(t, recorder.ServeHTTP)

	const service = `"@allow_references": {"env": ["SHOP_*"]}, "router": {"return_error_msg": true, "disable_path_decoding": %t},
		"@comment": "${env:SHOP_AUDIENCE} ${env:SHOP_ORIGIN} ${env:SHOP_ACCOUNT}"`
	for _, undecoded := range []bool{false, true} {
		config := withService(host, fmt.Sprintf(service, undecoded), strings.ReplaceAll(strings.Join(endpoints, ","), "$HOST", host))
		old := startReleasedGateway(t, config)
		current := startCurrentGateway(t, config)
		for _, r := range requests {
			if undecoded && r.varied != variedParameter { // the setting concerns only parameters
				continue
			}
			now := recorder.play(t, r.to(t, current))
			was := recorder.play(t, r.to(t, old))
			if now != was {
				t.Errorf("seed %d: %+v:\nwas: %+v\nnow: %+v", *callSeed, r, was, now)
			}
		}
	}
}
