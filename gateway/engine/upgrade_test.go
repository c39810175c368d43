//go:build e2e

package engine

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/released"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestCorpusAgainstTheLastRelease plays the corpus on this version and on the last release. A
// request whose response or backend calls differ must quote its upgrade note.
func TestCorpusAgainstTheLastRelease(t *testing.T) {
	program := filepath.Join(released.Build(t), "binnacle-gateway")
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	notes := strings.Join(strings.Fields(strings.Split(string(changelog), "\n## ")[1]), " ")
	files, err := filepath.Glob("testdata/corpus/*.requests.json")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		name := strings.TrimSuffix(file, ".requests.json")
		raw, err := os.ReadFile(name + ".json")
		if err != nil {
			t.Fatal(err)
		}
		var s scenario
		readJSON(t, file, &s)
		if s.Unreleased || bytes.Contains(raw, []byte("mem://")) { // only tests have this driver
			continue
		}
		t.Run(filepath.Base(name), func(t *testing.T) {
			raw = bytes.ReplaceAll(raw, []byte(shortTimeout), []byte(`"timeout": "3s"`))
			for k, v := range s.Env {
				t.Setenv(k, v)
			}
			before := s.record(t, raw, func(raw []byte) string { return startGateway(t, program, raw) })
			after := s.record(t, raw, func(raw []byte) string {
				gateway := httptest.NewServer(newEngine(t, raw).Handler())
				t.Cleanup(gateway.Close)
				return gateway.URL
			})
			for i, r := range s.Requests {
				switch same := before[i] == after[i]; {
				case r.Upgrade == "" && !same:
					t.Errorf("request %d (%s) differs. Repair that, or quote an upgrade note in its key upgrade.\n--- released\n%s\n--- now\n%s", i+1, r.Path, before[i], after[i])
				case r.Upgrade != "" && same:
					t.Errorf("request %d (%s) does not differ; remove its key upgrade", i+1, r.Path)
				case !strings.Contains(notes, r.Upgrade):
					t.Errorf("request %d (%s): the newest upgrade notes lack %q", i+1, r.Path, r.Upgrade)
				}
			}
		})
	}
}

// volatile matches what differs between two runs of one version, and the version itself.
var volatile = regexp.MustCompile(`127\.0\.0\.1:\d+|Version [\d.]+|"now":"[^"]*"|(?m:^(Date|Age|X-Amz-Date|Amz-Sdk-Invocation-Id|X-Krakend-Id): .*$)|Signature=\w+`)

// record returns, for each request, its responses and the backend calls that are new with it.
// start runs a gateway and returns its URL.
func (s *scenario) record(t *testing.T, raw []byte, start func(raw []byte) string) (records []string) {
	raw, backend, revokerPort := placeScenario(t, raw)
	base, seen := start(raw), map[string]bool{}
	for _, r := range s.Requests {
		if r.Revoke != "" {
			revoke(t, revokerPort, r.Revoke)
		}
		var text strings.Builder
		for range max(r.Times, 1) {
			resp, body := r.send(t, base)
			resp.Header.Del("Content-Length") // it follows volatile parts of the body
			fmt.Fprintln(&text, cmp.Or(r.Method, "GET"), resp.StatusCode)
			resp.Header.Write(&text)
			fmt.Fprintf(&text, "%s\n", body)
		}
		for path, n := range r.Want.Calls { // shadows come late
			testkit.WaitFor(t, fmt.Sprint(n, " requests for ", path), func() bool { return r.Upgrade != "" || backend.calls(path) >= n })
		}
		var calls []string
		backend.mu.Lock()
		for _, call := range backend.log {
			// Keys are fetched in the background, and the losers of concurrent calls arrive at any time.
			if call = volatile.ReplaceAllString(call, "*"); !seen[call] && !strings.HasPrefix(call, "GET /jwks") {
				seen[call], calls = true, append(calls, call)
			}
		}
		backend.mu.Unlock()
		slices.Sort(calls)
		records = append(records, volatile.ReplaceAllString(text.String(), "*")+strings.Join(calls, "\n"))
	}
	return records
}

// startGateway runs program on a configuration, and returns its URL.
func startGateway(t *testing.T, program string, raw []byte) string {
	var keys map[string]json.RawMessage
	if err := json.Unmarshal(raw, &keys); err != nil {
		t.Fatal(err)
	}
	port, file := testkit.FreePort(t), filepath.Join(t.TempDir(), "krakend.json")
	keys["listen_ip"], keys["port"] = []byte(`"127.0.0.1"`), fmt.Append(nil, port)
	raw, _ = json.Marshal(keys) // it was read from JSON
	if err := os.WriteFile(file, raw, 0o600); err != nil {
		t.Fatal(err)
	}
	cmd, ended := exec.CommandContext(t.Context(), program, "run", "-c", file), make(chan struct{})
	cmd.Stderr = testkit.Output(t)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		cmd.Wait()
		close(ended)
	}()
	t.Cleanup(func() { testkit.Receive(t, ended) })
	addr := fmt.Sprint("127.0.0.1:", port)
	testkit.WaitFor(t, "the released gateway listens", func() error {
		select {
		case <-ended:
			t.Fatalf("the released gateway has ended: %v", cmd.ProcessState)
		default:
		}
		c, err := net.Dial("tcp", addr)
		if err == nil {
			c.Close()
		}
		return err
	})
	return "http://" + addr
}
