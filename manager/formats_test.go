package manager

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// Each file testdata/formats/COMMIT.tar.gz is the data directory of a manager of
// that commit, the first that wrote one of the formats in docs/contributing/formats.md. To add
// one, build that commit's manager and run
//
//	go test ./manager -run TestStoredFormats -write-formats COMMIT=path/to/binnacle-manager
var writeFormats = flag.String("write-formats", "", "COMMIT=BINARY: write testdata/formats/COMMIT.tar.gz with that binary of the manager")

const (
	storedTokens = 5
	storedTraces = 8
	storedHours  = 5 // of metrics, a point a minute
)

// TestStoredFormats opens what earlier managers stored, and wants all of it.
func TestStoredFormats(t *testing.T) {
	parallel(t)
	if commit, binary, ok := strings.Cut(*writeFormats, "="); ok {
		writeStored(t, binary, filepath.Join("testdata/formats", commit+".tar.gz"))
	}
	archives, err := filepath.Glob("testdata/formats/*.tar.gz")
	if err != nil || len(archives) == 0 {
		t.Fatalf("data sets: %v, %v", archives, err)
	}
	for _, archive := range archives {
		t.Run(strings.TrimSuffix(filepath.Base(archive), ".tar.gz"), func(t *testing.T) {
			remote := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
			defer remote.Close()
			o := DefaultOptions()
			o.DataDir, o.GossipAddr, o.ForwardOTLP = t.TempDir(), GossipOff, remote.URL
			o.HTTPAddr, o.NodeAddr, o.OTLPGRPCAddr, o.OTLPHTTPAddr = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
			o.MetricsRetention, o.TracesRetention = 100*365*24*time.Hour, 100*365*24*time.Hour
			unpack(t, archive, o.DataDir)
			made := readTime(t, filepath.Join(o.DataDir, "made"))
			key, err := os.ReadFile(filepath.Join(o.DataDir, "ca/key.pem"))
			if err != nil {
				t.Fatal(err)
			}

			m, err := Open(t.Context(), o)
			if err != nil {
				t.Fatal(err)
			}
			defer func() {
				if err := m.Stop(t.Context()); err != nil {
					t.Error(err)
				}
			}()
			if damaged, err := m.events.List(t.Context(), events.Filter{Kind: events.StorageDamaged}); err != nil || len(damaged) > 0 {
				t.Errorf("found damaged: %v, %v; want nothing", damaged, err)
			}
			if now, err := os.ReadFile(filepath.Join(o.DataDir, "ca/key.pem")); err != nil || !bytes.Equal(now, key) {
				t.Errorf("the cluster key is another one: %v", err)
			}
			tokens := 0
			for _, token := range m.access.List() {
				if strings.HasPrefix(token.Name, "berth-") {
					tokens++
				}
			}
			if tokens != storedTokens {
				t.Errorf("%d tokens; want %d", tokens, storedTokens)
			}
			if created, err := m.events.List(t.Context(), events.Filter{Kind: events.TokenCreated}); err != nil || len(created) < storedTokens {
				t.Errorf("%d events of tokens, %v; want %d at least", len(created), err, storedTokens)
			}
			vec, err := m.metrics.Query(t.Context(), fmt.Sprintf("sum(sum_over_time(tide_level[%dh]))", storedHours+1), made)
			if want := float64(storedHours * 60); err != nil || len(vec) != 1 || vec[0].F != want {
				t.Errorf("the sum of the stored samples: %v, %v; want %g", vec, err, want)
			}
			for i := range storedTraces {
				got, err := m.traces.Trace(t.Context(), pcommon.TraceID{0: byte(i + 1), 15: 1})
				if err != nil || got.SpanCount() != 2 {
					t.Errorf("trace %d: %d spans, %v; want 2", i, got.SpanCount(), err)
				}
			}
			var waiting bytes.Buffer
			m.set.WritePrometheus(&waiting)
			for _, signal := range []string{"metrics", "traces"} {
				if strings.Contains(waiting.String(), fmt.Sprintf("binnacle_forward_queue_items{signal=%q} 0\n", signal)) {
					t.Errorf("the queue of %s to forward is empty; want what waited there", signal)
				}
			}
		})
	}
}

// writeStored runs a manager with a copy beside it, has it store something of each kind,
// and packs its data directory.
func writeStored(t *testing.T, binary, archive string) {
	remote := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	defer remote.Close()
	dir, api, otlp := t.TempDir(), testkit.FreeAddr(t), testkit.FreeAddr(t)
	nodes, secret := testkit.FreeAddr(t), filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte(strings.Repeat("s", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("BINNACLE_JOIN_SECRET_FILE", secret)
	cmd := exec.CommandContext(t.Context(), binary, "run", "--name", "a", "--data-dir", dir, "--http-addr", api, "--node-addr", nodes,
		"--otlp-http-addr", otlp, "--otlp-grpc-addr", "", "--gossip-addr", "off", "--backup-every", "0", "--forward-otlp", remote.URL)
	cmd.Stderr = testkit.Output(t)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	second := exec.CommandContext(t.Context(), binary, "run", "--name", "b", "--data-dir", t.TempDir(), "--join", nodes, "--http-addr", "127.0.0.1:0",
		"--node-addr", "127.0.0.1:0", "--otlp-http-addr", "", "--otlp-grpc-addr", "", "--gossip-addr", "off")
	if err := second.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = second.Wait() })
	testkit.WaitFor(t, "a group", func() bool { _, err := os.Stat(filepath.Join(dir, "replication")); return err == nil })
	call := func(url, token string, body any) error {
		b, err := json.Marshal(body)
		if err != nil {
			return err
		}
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, bytes.NewReader(b))
		if err != nil {
			return err
		}
		req.Header.Set("Content-Type", "application/json")
		if token != "" {
			req.Header.Set("Authorization", "Bearer "+token)
		}
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		answer, _ := io.ReadAll(res.Body)
		if res.StatusCode >= 300 {
			return fmt.Errorf("%s: %s: %s", url, res.Status, answer)
		}
		return nil
	}
	testkit.WaitFor(t, "the admin token", func() bool { _, err := os.Stat(filepath.Join(dir, "tokens/admin.token")); return err == nil })
	token, err := os.ReadFile(filepath.Join(dir, "tokens/admin.token"))
	if err != nil {
		t.Fatal(err)
	}
	made := time.Now().Truncate(time.Minute)
	testkit.WaitFor(t, "metrics to be accepted", func() bool { return call("http://"+otlp+"/v1/metrics", "", storedMetrics(made)) == nil })
	if err := call("http://"+otlp+"/v1/traces", "", storedSpans(made)); err != nil {
		t.Fatal(err)
	}
	for i := range storedTokens {
		body := map[string]string{"kind": "api", "role": "viewer", "name": "berth-" + strconv.Itoa(i)}
		if err := call("http://"+api+"/v1/tokens", strings.TrimSpace(string(token)), body); err != nil {
			t.Fatal(err)
		}
	}
	testkit.WaitFor(t, "a block of metrics and both queues", func() bool {
		blocks, _ := filepath.Glob(filepath.Join(dir, "metrics/01*/meta.json"))
		queued, _ := filepath.Glob(filepath.Join(dir, "forward/*/*.queue"))
		return len(blocks) > 0 && len(queued) == 2
	})
	if err := errors.Join(cmd.Process.Signal(syscall.SIGTERM), cmd.Wait()); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "made"), []byte(made.UTC().Format(time.RFC3339)), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Dir(archive), 0o755); err != nil {
		t.Fatal(err)
	}
	pack(t, dir, archive)
}

type object = map[string]any

func attributes(kv ...string) (list []object) {
	for pair := range slices.Chunk(kv, 2) {
		list = append(list, object{"key": pair[0], "value": object{"stringValue": pair[1]}})
	}
	return list
}

// storedMetrics are hours of a gauge that is 1.
func storedMetrics(end time.Time) object {
	var points []object
	for i := range storedHours * 60 {
		at := end.Add(time.Duration(i+1-storedHours*60) * time.Minute)
		points = append(points, object{"timeUnixNano": strconv.FormatInt(at.UnixNano(), 10), "asDouble": 1})
	}
	return object{"resourceMetrics": []object{{
		"resource":     object{"attributes": attributes("service.name", "quay")},
		"scopeMetrics": []object{{"metrics": []object{{"name": "tide.level", "gauge": object{"dataPoints": points}}}}},
	}}}
}

// storedSpans are traces of two spans each.
func storedSpans(end time.Time) object {
	var spans []object
	for i := range storedTraces {
		start := strconv.FormatInt(end.Add(-time.Duration(i)*time.Second).UnixNano(), 10)
		trace := fmt.Sprintf("%02x%028x01", i+1, 0)
		spans = append(spans,
			object{"traceId": trace, "spanId": "0000000000000001", "name": "GET /berth", "kind": 2, "startTimeUnixNano": start, "endTimeUnixNano": start},
			object{"traceId": trace, "spanId": "0000000000000002", "parentSpanId": "0000000000000001", "name": "moor", "kind": 3, "startTimeUnixNano": start, "endTimeUnixNano": start})
	}
	return object{"resourceSpans": []object{{
		"resource":   object{"attributes": attributes("service.name", "quay")},
		"scopeSpans": []object{{"spans": spans}},
	}}}
}

func readTime(t *testing.T, path string) time.Time {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	at, err := time.Parse(time.RFC3339, string(b))
	if err != nil {
		t.Fatal(err)
	}
	return at
}

// pack writes the files in dir to a tar archive.
func pack(t *testing.T, dir, archive string) {
	t.Helper()
	f, err := os.Create(archive)
	if err != nil {
		t.Fatal(err)
	}
	zip, err := gzip.NewWriterLevel(f, gzip.BestCompression)
	if err != nil {
		t.Fatal(err)
	}
	w := tar.NewWriter(zip)
	err = errors.Join(w.AddFS(os.DirFS(dir)), w.Close(), zip.Close(), f.Close())
	if err != nil {
		t.Fatal(err)
	}
}

func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	zip, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for r := tar.NewReader(zip); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, filepath.FromSlash(h.Name))
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o700)
		} else if err = os.MkdirAll(filepath.Dir(path), 0o700); err == nil {
			var b []byte
			if b, err = io.ReadAll(r); err == nil {
				err = os.WriteFile(path, b, fs.FileMode(h.Mode).Perm())
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
