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

const defaultCallSeed = 1

var callSeed = flag.Uint64("call-seed", defaultCallSeed, "the seed of TestCallsDifferOnlyByNamedRules")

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

// startReleasedGateway runs the gateway of a released commit, and returns its URL.
func startReleasedGateway(t *testing.T, commit string, config []byte) string {
	program := filepath.Join(released.Build(t, commit), "binnacle-gateway")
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
	testkit.WaitFor(t, "the gateway of "+commit, func() bool {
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

// TestCallsDifferOnlyByNamedRules sends generated requests to this gateway and to released ones.
// Their backend calls and responses must be equal, except where a named rule says otherwise.
// Each release is compared with this gateway, so a break that the last one brought is found too.
func TestCallsDifferOnlyByNamedRules(t *testing.T) {
	if last := released.Commits[len(released.Commits)-1]; callRulesSince[last] == nil {
		t.Errorf("callRulesSince lacks the release %s", last)
	}
	for _, commit := range slices.Sorted(maps.Keys(callRulesSince)) {
		t.Run(commit, func(t *testing.T) { compareCalls(t, commit, callRulesSince[commit]) })
	}
}

func compareCalls(t *testing.T, commit string, rules []callRule) {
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

	used := map[string]int{}
	const service = `"@allow_references": {"env": ["SHOP_*"]}, "router": {"return_error_msg": true, "disable_path_decoding": %t},
		"@comment": "${env:SHOP_AUDIENCE} ${env:SHOP_ORIGIN} ${env:SHOP_ACCOUNT}"`
	for _, undecoded := range []bool{false, true} {
		config := withService(host, fmt.Sprintf(service, undecoded), strings.ReplaceAll(strings.Join(endpoints, ","), "$HOST", host))
		old := startReleasedGateway(t, commit, config)
		current := startCurrentGateway(t, config)
		for _, r := range requests {
			if undecoded && r.varied != variedParameter { // the setting concerns only parameters
				continue
			}
			now := recorder.play(t, r.to(t, current))
			was := recorder.play(t, r.to(t, old))
			used["requests"]++
			if !explains(rules, r, was, now, used) {
				t.Errorf("seed %d: %+v:\n%s: %+v\n     now: %+v", *callSeed, r, commit, was, now)
			}
		}
	}
	t.Logf("differences by rule: %v", used)

	var notes []byte
	for _, file := range []string{"../../docs/upgrading.md", "../../docs/upgrading-older.md", "../../CHANGELOG.md"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		notes = append(notes, text...)
	}
	for _, rule := range rules {
		if !strings.Contains(string(notes), "| "+rule.name+" |") {
			t.Errorf("the upgrade notes lack the rule %q", rule.name)
		}
		if used[rule.name] == 0 && *callSeed == defaultCallSeed {
			t.Errorf("no request falls under the rule %q", rule.name)
		}
	}
}

// explains reports whether rules turn the outcome was into is. It counts the rules that take part.
func explains(rules []callRule, r generatedRequest, was, is callOutcome, used map[string]int) bool {
	for _, rule := range rules {
		if was == is {
			break
		}
		if next := rule.apply(r, was, is); next != was {
			was = next
			used[rule.name]++
		}
	}
	return was == is
}
