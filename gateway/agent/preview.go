package agent

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/agent/process"
	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

const (
	// previewHeartbeat is the longest pause between two reports, so that a new leader soon has one.
	previewHeartbeat = 2 * time.Second
	// previewGrace is how long after its time a candidate may run, and a last report is repeated.
	previewGrace = 10 * time.Second
	// candidateSilence is how long a candidate may write no report. It covers the builds.
	candidateSilence = applyTimeout
)

// previews runs the node's part in previews, one at a time. Only the supervisor's goroutine
// calls its methods, and none of them waits for a candidate.
type previews struct {
	id     string // of the last order
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

func (p *previews) stop() {
	if p.cancel != nil {
		p.cancel()
	}
}

// previewSupport returns the value of api.Status.Previews.
func (s *supervisor) previewSupport() string {
	if _, ok := s.runner.(*workerRunner); ok {
		return api.PreviewsSupported
	}
	return api.PreviewsSupervised
}

// reconcilePreview starts the preview that the plan orders, and ends one that it no longer does.
func (s *supervisor) reconcilePreview(ctx context.Context, order *api.PreviewOrder) {
	if order == nil {
		s.previews.stop()
		return
	}
	runner, ours := s.runner.(*workerRunner)
	id := s.a.identity.Load()
	// A plan from disk may be old, so wait until a manager has confirmed it.
	if order.ID == s.previews.id || !ours || id == nil || s.run == nil || s.a.lastPoll.Load() == 0 {
		return
	}
	worker, ok := s.worker.Conductor.(workerConductor)
	if !ok {
		return
	}
	s.previews.stop()
	s.previews.id = order.ID
	ctx, s.previews.cancel = context.WithCancel(ctx)
	candidate := api.RevisionRef{Number: s.run.ref.Number + 1, SHA256: order.SHA256} // any number but that of the own file
	r := &previewRun{
		a: s.a, identity: id, signers: id.signers(s.a.plan.Load()), launcher: runner.launcher, worker: worker.client, own: s.own.raw, changed: make(chan struct{}, 1),
		job: control.Preview{
			Order:     *order,
			Allow:     s.a.referencesAllowed(),
			Running:   control.Apply{Ref: s.run.ref, Config: s.run.effective, Leave: s.a.permissionsOf(s.run.ref), PrivateProxies: s.run.privateProxies},
			Candidate: control.Apply{Ref: candidate, Leave: s.a.permissionsOf(candidate), PrivateProxies: true},
		},
		report: api.PreviewReport{State: api.PreviewNodeStarting},
	}
	s.previews.wg.Go(func() { r.run(ctx) })
}

// previewRun is one preview on this node.
type previewRun struct {
	a        *Agent
	identity *identity
	signers  []ed25519.PublicKey // of the order
	launcher *launcher
	worker   *control.Client
	own      []byte
	job      control.Preview
	// redactor has the candidate's values. They must not displace those of the running revision.
	redactor redactor
	changed  chan struct{}

	mu     sync.Mutex // guards report
	report api.PreviewReport
}

// run ends by the order's own time, whatever becomes of the manager.
func (r *previewRun) run(ctx context.Context) {
	order := r.job.Order
	ctx, cancel := context.WithTimeout(ctx, time.Duration(order.Seconds*float64(time.Second))+previewGrace)
	defer cancel()
	r.a.log.Info("starting a preview", "preview", order.ID, "sha256", order.SHA256)
	defer r.a.log.Info("the preview has ended", "preview", order.ID)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { r.sendReports(ctx) })
	if state, err := r.compare(ctx); err != nil && ctx.Err() == nil {
		r.update(func(report *api.PreviewReport) { report.State, report.Detail = state, err.Error() })
	}
}

func isFinal(r api.PreviewReport) bool {
	return r.State != api.PreviewNodeStarting && r.State != api.PreviewNodeSampling
}

// update changes the report, unless it is final.
func (r *previewRun) update(change func(*api.PreviewReport)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !isFinal(r.report) {
		change(&r.report)
		signal(r.changed)
	}
}

// sendReports sends each new report, and repeats the last one until ctx ends. Like diagnostics,
// it never moves the node to another manager.
func (r *previewRun) sendReports(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.changed:
		case <-time.After(previewHeartbeat):
		}
		r.mu.Lock()
		report := r.report
		r.mu.Unlock()
		report.Revision = r.job.Running.Ref.Number
		report = redactAll(r.a.redactor, redactAll(&r.redactor, report))
		call, cancel := context.WithTimeout(ctx, callTimeout)
		err := r.a.managers.clientOf(r.a.managers.current().addr).PutPreviewReport(call, r.identity.NodeID, r.job.Order.ID, report)
		cancel()
		if err != nil && ctx.Err() == nil {
			r.a.log.Debug("could not send the report of a preview", "preview", r.job.Order.ID, "err", err)
		}
	}
}

// compare prepares the candidate like a revision, and runs it. state is the node's after an error.
func (r *previewRun) compare(ctx context.Context) (state string, err error) {
	id, order := r.identity, r.job.Order
	if err := verifyWithAny(r.signers, func(key ed25519.PublicKey) error { return order.Verify(key, id.Cluster, id.Group) }); err != nil {
		return api.PreviewNodeUnable, err
	}
	raw, err := r.a.download(ctx, order.SHA256)
	if err != nil {
		return api.PreviewNodeUnable, fmt.Errorf("fetch the candidate: %w", err)
	}
	if raw, _, err = krakendfile.Merge(r.own, raw); err == nil {
		r.job.Candidate.Config, _, err = r.redactor.resolve(raw, r.a.opts.Allow, krakendfile.ResolveBy)
	}
	if err != nil {
		return api.PreviewNodeFailed, fmt.Errorf("the candidate was rejected: %w", err)
	}
	r.job.Keys = slices.DeleteFunc(r.a.credentials.list.Entries(), func(c api.Credential) bool { return c.Kind != api.CredentialKey })
	files, err := r.worker.CallFiles(ctx, control.MethodSample, nil, nil)
	switch {
	case err != nil:
		return api.PreviewNodeUnable, fmt.Errorf("ask the worker for samples: %w", err)
	case len(files) != 1:
		return api.PreviewNodeUnable, fmt.Errorf("BUG: the worker sent %d sockets for samples", len(files))
	}
	return r.runCandidate(ctx, files[0])
}

// runCandidate starts the candidate's process and follows it to its end. It closes samples.
func (r *previewRun) runCandidate(ctx context.Context, samples *os.File) (state string, err error) {
	defer samples.Close()
	reports, reportsEnd, err := os.Pipe()
	if err != nil {
		return api.PreviewNodeUnable, err
	}
	defer reports.Close()
	defer reportsEnd.Close()
	launch, _ := json.Marshal(control.Launch{Candidate: true}) // cannot fail
	cmd := exec.Command(r.launcher.command[0], r.launcher.command[1:]...)
	cmd.Env = append(os.Environ(), control.WorkerEnv+"="+string(launch))
	cmd.ExtraFiles, cmd.Stderr = []*os.File{samples, reportsEnd}, os.Stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return api.PreviewNodeUnable, err
	}
	p := process.New()
	if err := p.Start(cmd, true, func(err error) error { return err }); err != nil {
		return api.PreviewNodeUnable, fmt.Errorf("start the candidate's process: %w", err)
	}
	samples.Close() // the worker and the agent must see when the process ends
	reportsEnd.Close()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	context.AfterFunc(ctx, p.Kill)
	errHangs := errors.New("the candidate was killed, because it stopped responding")
	silence := time.AfterFunc(candidateSilence, func() { cancel(errHangs) })
	defer silence.Stop()

	_ = json.NewEncoder(stdin).Encode(r.job) // fails only if the process has ended, which is reported below
	for decoder := json.NewDecoder(reports); ; silence.Reset(candidateSilence) {
		var next api.PreviewReport
		if decoder.Decode(&next) != nil {
			break
		}
		r.update(func(report *api.PreviewReport) { *report = next })
	}
	<-p.Exited()
	switch {
	case errors.Is(context.Cause(ctx), errHangs):
		return api.PreviewNodeFailed, errHangs
	case p.Cause() != nil:
		return api.PreviewNodeFailed, fmt.Errorf("the candidate crashed (%w); see the node's standard error", p.Cause())
	}
	return "", nil
}
