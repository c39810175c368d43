//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/binnacle-project/binnacle/internal/telemetry/remote/remotetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// remoteEngine is a running engine for one signal. All listen on loopback only.
type remoteEngine struct {
	flags       []string // make a manager use it and keep nothing itself
	env         []string // of its process, as KEY=value
	write, read string
	down, up    func()
	classic     bool // it has neither native histograms nor exemplars
}

const tenantHeader, tenant = "X-Scope-OrgID", "binnacle"

// realEngines are those for metrics that `make test-remote` builds.
var realEngines = map[string]func(*testing.T) remoteEngine{
	"prometheus": startPrometheus, "victoriametrics": startVictoriaMetrics, "cortex": startCortex,
}

func newRemoteEngine(signal, write, read string) remoteEngine {
	return remoteEngine{write: write, read: read, flags: []string{"--" + signal + "-write", write, "--" + signal + "-read", read, "--" + signal + "-retention", "0"}}
}

// run starts the engine's process and waits until the path ready answers.
func (e remoteEngine) run(t *testing.T, binary, ready string, args ...string) remoteEngine {
	t.Helper()
	dir := os.Getenv("BINNACLE_ENGINES")
	if dir == "" {
		t.Skip("needs the real engines: make test-remote")
	}
	var p *process
	e.down = func() { p.kill(t) }
	if binary == "victoria-metrics" { // it acknowledges samples seconds before it writes them
		e.down = func() { p.stop(t) }
	}
	e.up = func() {
		// Jaeger would send its own spans to the default port of OTLP.
		p = startCommand(t, binary, "env", slices.Concat(e.env, []string{"OTEL_TRACES_SAMPLER=always_off", filepath.Join(dir, binary)}, args)...)
		testkit.WaitFor(t, binary+" is ready", func() error {
			select {
			case <-p.done:
				t.Fatalf("%s has ended", binary)
			default:
			}
			resp, err := http.Get(ready)
			if err != nil {
				return err
			}
			resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				return errors.New(resp.Status)
			}
			return nil
		})
	}
	e.up()
	return e
}

func startLinkedPrometheus(t *testing.T) remoteEngine {
	linked := remotetest.Start(t)
	e := newRemoteEngine("metrics", linked.URL, linked.URL)
	e.down, e.up = func() { linked.Fault.Store(http.StatusBadGateway) }, func() { linked.Fault.Store(0) }
	return e
}

// startSecondManager serves as an engine for traces. It cannot for metrics: no
// sender may write roll-ups into a manager.
func startSecondManager(t *testing.T) remoteEngine {
	c := startManager(t)
	e := newRemoteEngine("traces", c.otlp, c.base+"/jaeger")
	e.flags = append(e.flags, "--traces-headers-file", textFile(t, "Authorization: Bearer "+c.token("admin.token")))
	return e
}

func startPrometheus(t *testing.T) remoteEngine {
	addr := testkit.FreeAddr(t)
	return newRemoteEngine("metrics", "http://"+addr+"/api/v1/otlp", "http://"+addr).run(t, "prometheus", "http://"+addr+"/-/ready",
		"--config.file", textFile(t, "storage: {tsdb: {out_of_order_time_window: 6h}}"), "--storage.tsdb.path", t.TempDir(),
		"--web.listen-address", addr, "--web.enable-otlp-receiver", "--enable-feature", "exemplar-storage")
}

func startVictoriaMetrics(t *testing.T) remoteEngine {
	addr := testkit.FreeAddr(t)
	e := newRemoteEngine("metrics", "http://"+addr+"/opentelemetry", "http://"+addr)
	e.classic = true
	return e.run(t, "victoria-metrics", e.read+"/health", "-storageDataPath", t.TempDir(), "-httpListenAddr", addr)
}

const cortexConfig = `
target: distributor,ingester,querier,query-frontend,store-gateway
server: {http_listen_address: 127.0.0.1, http_listen_port: %[1]d, grpc_listen_address: 127.0.0.1, grpc_listen_port: %[2]d, log_level: warn}
distributor: {shard_by_all_labels: true}
ingester:
  lifecycler:
    address: 127.0.0.1
    min_ready_duration: 0s
    final_sleep: 0s
    ring: {kvstore: {store: inmemory}, replication_factor: 1}
querier: {active_query_tracker_dir: "", store_gateway_addresses: "127.0.0.1:%[2]d"}
frontend_worker: {frontend_address: "127.0.0.1:%[2]d"}
limits: {enable_native_histograms: true, out_of_order_time_window: 6h, max_exemplars: 10000, ingestion_rate: 1000000}
blocks_storage:
  backend: filesystem
  filesystem: {dir: %[3]s/blocks}
  tsdb: {dir: %[3]s/tsdb}
  bucket_store: {sync_dir: %[3]s/sync}
`

func startCortex(t *testing.T) remoteEngine {
	ports := testkit.FreePorts(t, 2)
	base := fmt.Sprintf("http://127.0.0.1:%d", ports[0])
	e := newRemoteEngine("metrics", base+"/api/v1/otlp", base+"/prometheus")
	e.flags = append(e.flags, "--metrics-headers-file", textFile(t, tenantHeader+": "+tenant))
	return e.run(t, "cortex", base+"/ready", "-config.file", textFile(t, fmt.Sprintf(cortexConfig, ports[0], ports[1], t.TempDir())),
		"-querier.instance-addr=127.0.0.1", "-frontend.instance-addr=127.0.0.1")
}

// engineFiles is the folder of the configuration files that the manual gives to users.
const engineFiles = "../packaging/engines/"

func startJaeger(t *testing.T) remoteEngine {
	write, read := testkit.FreeAddr(t), testkit.FreeAddr(t)
	e := newRemoteEngine("traces", "http://"+write, "http://"+read)
	e.env = []string{"JAEGER_WRITE=" + write, "JAEGER_READ=" + read, "JAEGER_GRPC=" + testkit.FreeAddr(t), "JAEGER_DATA=" + t.TempDir()}
	return e.run(t, "jaeger", e.read+"/api/services", "--config", engineFiles+"jaeger.yaml")
}
