package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/bench/internal/child"
	"github.com/binnacle-project/binnacle/bench/internal/usage"
	"github.com/binnacle-project/binnacle/internal/wait/retry"
)

// server is one store in a process of its own.
type server struct {
	contender
	dir    string
	ready  string // URL that answers 200 when it serves
	write  string // URL of OTLP over HTTP
	api    string // URL of the Prometheus HTTP API, without /api/v1
	cmd    *child.Cmd
	client *http.Client
	nodes  []*http.Client // of each node, where they have connections of their own

	writeSpans string   // URL of OTLP over HTTP
	nodeAddr   string   // of a manager
	agents     []*agent // of enrolled nodes
	// follow, if set, carries out the plans of enrolled nodes.
	follow      func(ctx context.Context, node int, p *api.Plan) error
	isThrottled bool           // so its polls can time out
	background  sync.WaitGroup // stop waits for it
	refused     atomic.Int64   // exports that got status 503 or 429
	stockSpans  atomic.Int64   // spans that stock gateways have sent it

	refusedInWarmUp int64
	hasToldRefusals bool
}

// tokenFile returns the name of a manager's file with the join or admin token.
func (s *server) tokenFile(role string) string {
	return filepath.Join(s.dir, "data", "tokens", role+".token")
}

// admin returns a client of a manager's API, and its base URL.
func (s *server) admin() (_ *api.Client, base string, _ error) {
	token, err := os.ReadFile(s.tokenFile("admin"))
	if err != nil {
		return nil, "", err
	}
	base = strings.TrimSuffix(s.api, "/prometheus")
	c, err := api.NewClient(base, strings.TrimSpace(string(token)), nil)
	return c, base, err
}

// ownConnections gives each of n nodes a connection of its own, as in a fleet.
func (s *server) ownConnections(n int) {
	for range n {
		s.nodes = append(s.nodes, &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1}, Timeout: s.client.Timeout})
	}
}

// start runs a contender in a directory of its own below dir and waits until
// it serves.
func start(ctx context.Context, c contender, bin, dir string) (*server, error) {
	s := &server{contender: c, dir: filepath.Join(dir, strings.NewReplacer(" ", "-", ",", "", "/", "-").Replace(c.name))}
	s.client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}, Timeout: 2 * time.Minute}
	if err := os.MkdirAll(s.dir, 0o755); err != nil {
		return nil, err
	}
	args, err := c.setup(s)
	if err != nil {
		return nil, fmt.Errorf("set up %s: %w", c.name, err)
	}
	binary := filepath.Join(cmp.Or(c.bin, bin), c.binary)
	if c.binary == self {
		if binary, err = os.Executable(); err != nil {
			return nil, err
		}
	}
	cmd := exec.Command(binary, args...)
	cmd.Env = append(os.Environ(), c.env...)
	if s.cmd, err = child.Start(ctx, cmd, filepath.Join(s.dir, "log"), s.checkReady); err != nil {
		return nil, fmt.Errorf("start %s: %w", c.name, err)
	}
	return s, nil
}

func (s *server) checkReady() error {
	resp, err := s.client.Get(s.ready)
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", s.ready, resp.Status)
	}
	return nil
}

func (s *server) stop() {
	s.cmd.Stop(30 * time.Second)
	s.background.Wait()
}

// cpu returns the CPU time, user and system, that the process has used.
func (s *server) cpu() (time.Duration, error) {
	u, err := usage.Of(s.cmd.Process.Pid)
	return u.CPU, err
}

// waitIdle waits until the process is idle.
func (s *server) waitIdle(ctx context.Context) error {
	for {
		before, err := s.cpu()
		if err != nil {
			return err
		}
		select {
		case <-time.After(2 * time.Second):
		case <-ctx.Done():
			return ctx.Err()
		}
		if after, err := s.cpu(); err != nil || after-before < 100*time.Millisecond {
			return err
		}
	}
}

// memory returns the resident set now and at its peak, in bytes. Both are 0 once the process has ended.
func (s *server) memory() (now, peak int64) {
	u, _ := usage.Of(s.cmd.Process.Pid)
	return u.Resident, u.Peak
}

// disk returns the bytes of all files of the server's data.
func (s *server) disk() (n int64) {
	_ = filepath.WalkDir(s.dir, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			if info, err := d.Info(); err == nil {
				n += info.Sys().(*syscall.Stat_t).Blocks * 512
			}
		}
		return nil
	})
	return n
}

// send posts one body per node over conns connections and returns the first error. A
// partial success counts as an error.
func (s *server) send(bodies [][]byte, conns int) error {
	next := make(chan int)
	errs := make(chan error, conns)
	var wg sync.WaitGroup
	for range conns {
		wg.Go(func() {
			for n := range next {
				if err := s.sendOne(n, bodies[n]); err != nil {
					select {
					case errs <- err:
					default:
					}
				}
			}
		})
	}
	for n := range bodies {
		next <- n
	}
	close(next)
	wg.Wait()
	select {
	case err := <-errs:
		return fmt.Errorf("%s: %w", s.name, err)
	default:
		return nil
	}
}

// nodeHeader names the sending node. Only the floor server reads it.
const nodeHeader = "Bench-Node"

// errRejected stands for a partial success.
var errRejected = errors.New("points rejected")

func (s *server) sendOne(node int, body []byte) error {
	answer, err := s.post(s.write, node, body)
	r := pmetricotlp.NewExportResponse()
	if err == nil && r.UnmarshalProto(answer) == nil && r.PartialSuccess().RejectedDataPoints() > 0 {
		return fmt.Errorf("%d %w: %s", r.PartialSuccess().RejectedDataPoints(), errRejected, r.PartialSuccess().ErrorMessage())
	}
	return err
}

func (s *server) sendSpans(node int, body []byte) error {
	answer, err := s.post(s.writeSpans, node, body)
	r := ptraceotlp.NewExportResponse()
	if err == nil && r.UnmarshalProto(answer) == nil && r.PartialSuccess().RejectedSpans() > 0 {
		return fmt.Errorf("%d spans rejected: %s", r.PartialSuccess().RejectedSpans(), r.PartialSuccess().ErrorMessage())
	}
	return err
}

// A busyError stands for status 503 or 429.
type busyError struct {
	// pause is the time that the server has asked for with Retry-After, or 0.
	pause  time.Duration
	reason string
}

func (e *busyError) Error() string { return "the server is busy: " + e.reason }

// post sends an export. Like an agent, it tries again while the server is busy, after the pause that the
// server asks for. Earlier tries would add to an overload, which would then not end.
func (s *server) post(url string, node int, body []byte) ([]byte, error) {
	const patience = 2 * time.Minute

	began := time.Now()
	for failures := 0; ; failures++ {
		answer, err := s.postOnce(url, node, body)
		var busy *busyError
		if !errors.As(err, &busy) || time.Since(began) > patience {
			return answer, err
		}
		s.refused.Add(1)
		time.Sleep(max(busy.pause, s.retryDelay(node, failures)))
	}
}

func (s *server) postOnce(url string, node int, body []byte) ([]byte, error) {
	req, err := http.NewRequest(http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/x-protobuf")
	req.Header.Set(nodeHeader, strconv.Itoa(node))
	if s.agents != nil { // A relay sets these headers.
		req.Header.Set(binnacle.HeaderClockOffset, "0")
		if url == s.writeSpans {
			req.Header.Set(binnacle.HeaderSpanQueue, "1")
		}
		req.Header["Idempotency-Key"] = nil
	}
	client := s.client
	if s.nodes != nil {
		client = s.nodes[node]
	}
	resp, err := client.Do(req)
	// A busy server closes the connection without reading the body, which can hide its response.
	if errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET) {
		return nil, &busyError{reason: err.Error()}
	}
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if resp.StatusCode == http.StatusServiceUnavailable || resp.StatusCode == http.StatusTooManyRequests {
		pause := retry.After(resp.Header, time.Minute)
		return nil, &busyError{pause: pause, reason: fmt.Sprintf("%.300q", answer)}
	}
	if err == nil && resp.StatusCode/100 != 2 {
		return nil, fmt.Errorf("%s: %.300s", resp.Status, answer)
	}
	return answer, err
}

// freeAddr returns a loopback address that nobody listens on now.
func freeAddr() (string, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	defer ln.Close()
	return ln.Addr().String(), nil
}
