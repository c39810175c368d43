//go:build e2e

package worker

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// role is a process in a role.
type role struct {
	url string
	cmd *exec.Cmd
}

func startRole(t *testing.T, o roleOptions) role {
	t.Helper()
	cmd := o.command(t)
	cmd.Stderr = os.Stderr
	if o.GOGC > 0 {
		cmd.Env = append(cmd.Environ(), fmt.Sprint("GOGC=", o.GOGC)) // for programs that are not this one, too
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait() //nolint:errcheck // it was killed
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatalf("the %s process does not start: %v", o.Mode, err)
	}
	return role{"http://" + strings.TrimSpace(line), cmd}
}

// cpu is the time that the process has been on a processor: of all its threads,
// in the nanoseconds of the scheduler rather than the ticks of utime.
func (r role) cpu(t *testing.T) time.Duration {
	t.Helper()
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", r.cmd.Process.Pid))
	if err != nil || len(files) == 0 {
		t.Skipf("this system does not tell the time of threads: %v", err)
	}
	var sum time.Duration
	for _, f := range files {
		b, err := os.ReadFile(f)
		if errors.Is(err, os.ErrNotExist) {
			continue // a thread that ended
		}
		n, err := strconv.ParseInt(strings.Fields(string(b) + " ")[0], 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		sum += time.Duration(n)
	}
	return sum
}

// ask sends requests on conns kept connections for d, and returns how many.
func ask(t *testing.T, url string, conns int, d time.Duration) int {
	tr := &http.Transport{MaxIdleConnsPerHost: conns}
	defer tr.CloseIdleConnections()
	c := &http.Client{Transport: tr, Timeout: testkit.Timeout}
	var sent atomic.Int64
	var wg sync.WaitGroup
	end := time.Now().Add(d)
	for i := range conns {
		wg.Go(func() {
			for sent.Load() == 0 || time.Now().Before(end) {
				resp, err := c.Get(url + "/doc/" + strconv.Itoa(i))
				if err != nil {
					t.Errorf("GET: %v", err)
					return
				}
				n, _ := io.Copy(io.Discard, resp.Body)
				resp.Body.Close()
				if resp.StatusCode != http.StatusOK || n != int64(len(document)) {
					t.Errorf("GET: %s, %d bytes", resp.Status, n)
					return
				}
				sent.Add(1)
			}
		})
	}
	wg.Wait()
	return int(sent.Load())
}

// TestNodeCPU measures what a whole gateway process costs: CPU per request
// against the same gateway with telemetry off, all the same otherwise, and
// against the standard library's reverse proxy, in interleaved rounds, so that
// what else the machine does meets all alike. `make bench-node` runs it in full,
// with krakend-otel in the same engine beside it; a test run only shows that it
// works.
func TestNodeCPU(t *testing.T) {
	cs := []contender{
		{"reverse proxy", roleOptions{Mode: "proxy"}},
		{"off", roleOptions{Mode: "off"}},
		{"metrics", roleOptions{Mode: "metrics"}},
		{"metrics, 10 % of traces", roleOptions{Mode: "ten"}},
		{"metrics, all traces", roleOptions{Mode: "all"}},
	}
	if other := os.Getenv("BINNACLE_KRAKENDOTEL"); other != "" {
		cs = append(cs,
			contender{"krakend-otel, no traces", roleOptions{Mode: "metrics", Program: other}},
			contender{"krakend-otel, 10 %", roleOptions{Mode: "ten", Program: other}},
			contender{"krakend-otel, all traces", roleOptions{Mode: "all", Program: other}},
		)
	}
	for i := range cs { // as gateways run, see TuneMemory; at 100 the figures are those of a heap of 4 MiB
		cs[i].GOGC = 400
	}
	compareCPU(t, "off", cs)
}

// TestNodeGC measures what the garbage collector's pace costs, with telemetry as
// nodes have it. `make bench-gc` runs it in full.
func TestNodeGC(t *testing.T) {
	var cs []contender
	for _, percent := range []int{100, 200, 400, 800} {
		cs = append(cs, contender{fmt.Sprint("GOGC=", percent), roleOptions{Mode: "ten", GOGC: percent}})
	}
	compareCPU(t, "GOGC=100", cs)
}

// contender is one of the processes compared.
type contender struct {
	name string
	roleOptions
}

// compareCPU prints the CPU per request of each, and its ratio to base's, round
// by round.
func compareCPU(t *testing.T, base string, cs []contender) {
	rounds, window, warm := 1, 200*time.Millisecond, 50*time.Millisecond
	if testkit.FullLoad() {
		// Each window has one export of metrics in it, which in production is
		// one in two.
		rounds, window, warm = 12, 2*time.Second, time.Second
	}
	backend := startRole(t, roleOptions{Mode: "backend"})
	sink := startRole(t, roleOptions{Mode: "sink"})
	procs := map[string]role{}
	for _, c := range cs {
		c.Backend, c.Sink, c.Interval = backend.url, sink.url, window
		procs[c.name] = startRole(t, c.roleOptions)
		ask(t, procs[c.name].url, 16, warm)
	}
	perRequest := map[string][]float64{} // microseconds
	for range rounds {
		order := slices.Clone(cs)
		rand.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
		for _, c := range order {
			p := procs[c.name]
			before := p.cpu(t)
			n := ask(t, p.url, 16, window)
			if n == 0 {
				t.Fatalf("%s: no request was answered", c.name)
			}
			used := p.cpu(t) - before
			perRequest[c.name] = append(perRequest[c.name], float64(used.Nanoseconds())/1000/float64(n))
		}
	}
	t.Logf("%-26s %12s %28s %10s", "", "us/request", "against "+base+", pair by pair", "MiB")
	for _, c := range cs {
		var ratios []float64
		for i, v := range perRequest[c.name] {
			ratios = append(ratios, v/perRequest[base][i])
		}
		mid, low, high := median(ratios)
		us, _, _ := median(perRequest[c.name])
		t.Logf("%-26s %12.1f %12.3f (%.3f to %.3f) %10d", c.name, us, mid, low, high, procs[c.name].resident(t))
	}
}

// resident is the most memory that the process had, in MiB.
func (r role) resident(t *testing.T) int {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", r.cmd.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(b)) {
		var kib int
		if _, err := fmt.Sscanf(line, "VmHWM: %d kB", &kib); err == nil {
			return kib >> 10
		}
	}
	t.Skip("this system does not tell the memory of processes")
	return 0
}
