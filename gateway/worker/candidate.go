package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"syscall"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/gateway/engine"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// The bounds of a candidate's memory. Between them it gets a fifth of what is available, which
// leaves the worker its share.
const minCandidateMemory, maxCandidateMemory = 96 << 20, 512 << 20

// confine keeps this process from harming the worker beside it. The caller must watch the budget.
func confine() *candidateBudget {
	engine.InterceptScriptCalls(true)
	runtime.GOMAXPROCS(1)
	// If the machine runs out of memory, the kernel must kill this process and not the worker.
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0) // only Linux has it
	memory := min(max(availableMemory()/5, minCandidateMemory), maxCandidateMemory)
	debug.SetMemoryLimit(int64(memory) / 2)
	return newCandidateBudget(memory)
}

func previewConfig(a control.Apply, allow control.Allow) engine.PreviewConfig {
	return engine.PreviewConfig{
		Raw: a.Config, Ref: a.Ref, Leave: (*engine.Leave)(a.Leave), Allow: krakendfile.AllowList(allow), Substitutions: a.Substitutions,
		TrustsEveryPeer: a.TrustsEveryPeer(),
	}
}

// runCandidate is the whole life of a preview's process; see control.Launch.Candidate. It returns
// the exit code.
func runCandidate(ctx context.Context) int {
	reports := &candidateReports{encoder: json.NewEncoder(os.NewFile(firstFile+1, "reports"))}
	budget := confine()
	go budget.watch(func(why string) {
		reports.end(api.PreviewNodeFailed, why)
		os.Exit(1)
	})
	err := compareSamples(ctx, os.Stdin, os.NewFile(firstFile, "samples"), budget, reports)
	if _, refused := errors.AsType[*engine.BuildError](err); refused {
		reports.end(api.PreviewNodeFailed, "the candidate was rejected: "+err.Error())
	} else if err != nil && reports.begun() {
		reports.end(api.PreviewNodeDone, err.Error())
	} else if err != nil {
		reports.end(api.PreviewNodeUnable, err.Error())
	} else {
		reports.end(api.PreviewNodeDone, "")
	}
	return 0
}

func compareSamples(ctx context.Context, stdin io.Reader, samples *os.File, budget *candidateBudget, reports *candidateReports) error {
	var job control.Preview
	if err := json.NewDecoder(stdin).Decode(&job); err != nil {
		return fmt.Errorf("read the job of the preview: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		_, _ = io.Copy(io.Discard, stdin) // ends with the agent
		cancel()
	}()
	conn, err := net.FileConn(samples)
	samples.Close()
	if err != nil {
		return fmt.Errorf("open the socket for samples: %w", err)
	}
	defer conn.Close()
	p, err := engine.NewPreview(ctx, previewConfig(job.Running, job.Allow), previewConfig(job.Candidate, job.Allow), job.Keys)
	if err != nil {
		return err
	}
	defer p.Close()
	p.RunExamples(ctx, job.Order)
	runtime.GC() // the garbage of the builds must not count against the first samples
	budget.start()
	return p.Run(ctx, conn, job.Order, budget, reports.update)
}

// candidateReports writes reports for the agent. It is safe for concurrent use.
type candidateReports struct {
	mu      sync.Mutex // guards what follows
	encoder *json.Encoder
	last    api.PreviewReport
}

func (r *candidateReports) update(f api.PreviewFindings) {
	r.change(func() { r.last.State, r.last.PreviewFindings = api.PreviewNodeSampling, f })
}

func (r *candidateReports) end(state, detail string) {
	r.change(func() { r.last.State, r.last.Detail = state, detail })
}

// change does nothing after a final report.
func (r *candidateReports) change(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last.State == "" || r.last.State == api.PreviewNodeSampling {
		f()
		_ = r.encoder.Encode(r.last) // fails only if the agent is gone, which ends this process
	}
}

func (r *candidateReports) begun() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last.State != ""
}

// sample makes the engine send samples to the socket that it returns.
func (t *Traffic) sample() (*os.File, error) {
	t.mu.Lock()
	eng := t.engine
	t.mu.Unlock()
	if eng == nil {
		return nil, errors.New("no configuration is loaded yet")
	}
	syscall.ForkLock.RLock()
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(pair[0])
		syscall.CloseOnExec(pair[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, fmt.Errorf("open a socket for samples: %w", err)
	}
	ours, theirs := os.NewFile(uintptr(pair[0]), "samples"), os.NewFile(uintptr(pair[1]), "samples")
	defer ours.Close()
	conn, err := net.FileConn(ours)
	if err != nil {
		theirs.Close()
		return nil, fmt.Errorf("open a socket for samples: %w", err)
	}
	go func() {
		if err := eng.Sample(conn); err != nil {
			t.opts.Log.Debug("a preview ended before it took samples", "err", err)
		}
	}()
	return theirs, nil
}
