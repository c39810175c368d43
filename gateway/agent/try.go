package agent

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/agent/process"
	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// tryGrace is what a try's process gets for its builds, on top of api.TryTimeout.
const tryGrace = 5 * time.Second

// tries runs the orders to try a request or to run examples, one at a time and each in a process of its own.
type tries struct {
	id    string // the plan's last; only the supervisor's goroutine uses it
	basis atomic.Pointer[tryBasis]
	ring  chan struct{}
	wg    sync.WaitGroup
}

// tryBasis is what the node ran when it heard of the newest order.
type tryBasis struct {
	command            []string
	own                []byte
	running, candidate control.Apply // the candidate lacks its configuration
}

// reconcileTries fetches orders when the plan names a new one.
func (s *supervisor) reconcileTries(ctx context.Context, id string) {
	runner, ours := s.runner.(*workerRunner)
	if id == s.tries.id || !ours || s.run == nil || s.a.lastPoll.Load() == 0 {
		return
	}
	candidate := api.RevisionRef{Number: s.run.ref.Number + 1} // any number but that of the own file
	s.tries.id = id
	s.tries.basis.Store(&tryBasis{
		command: runner.launcher.command, own: s.own.raw,
		running:   control.Apply{Ref: s.run.ref, Config: s.run.effective, Substitutions: s.run.substitutions, Leave: s.a.permissionsOf(s.run.ref), PrivateProxies: s.run.privateProxies},
		candidate: control.Apply{Ref: candidate, Leave: s.a.permissionsOf(candidate), PrivateProxies: true},
	})
	if s.tries.ring == nil {
		s.tries.ring = make(chan struct{}, 1)
		s.tries.wg.Go(func() {
			for {
				select {
				case <-ctx.Done():
					return
				case <-s.tries.ring:
					s.a.runTries(ctx, &s.tries.basis)
				}
			}
		})
	}
	signal(s.tries.ring)
}

// runTries works until the manager has no more orders. Like diagnostics, it never moves the node to another manager.
func (a *Agent) runTries(ctx context.Context, basis *atomic.Pointer[tryBasis]) {
	var report api.TryReport
	for id := a.identity.Load(); id != nil; id = a.identity.Load() {
		call, cancel := context.WithTimeout(ctx, 2*callTimeout)
		next, err := a.managers.clientOf(a.managers.current().addr).NextTry(call, id.NodeID, report)
		cancel()
		if err != nil || len(next.Order) == 0 {
			if err != nil && ctx.Err() == nil {
				a.log.Warn("could not fetch or report a try", "err", err)
			}
			return
		}
		var order api.TryOrder
		err = errors.Join(json.Unmarshal(next.Order, &order), verifyWithAny(id.signers(a.plan.Load()), func(key ed25519.PublicKey) error { return next.Verify(key, id.Cluster, id.Group) }))
		if err == nil && order.Node != id.NodeID {
			err = errors.New("the order is for another node")
		}
		if err == nil {
			report, err = a.runTry(ctx, order, basis.Load())
		}
		report.ID = order.ID
		if err != nil {
			report = api.TryReport{ID: order.ID, Error: a.redactor.redact(err.Error())}
		}
	}
}

// runTry prepares the candidate like a revision, and follows the process to its end.
func (a *Agent) runTry(ctx context.Context, order api.TryOrder, b *tryBasis) (report api.TryReport, err error) {
	job := control.Try{Request: order.Request, Running: b.running, Allow: a.referencesAllowed(), Credentials: a.credentials.list.Entries()}
	var values redactor // those of the candidate must not displace those of the running revision
	if len(order.Config) > 0 {
		job.Candidate = new(b.candidate)
		raw, _, err := krakendfile.Merge(b.own, order.Config)
		if err == nil {
			job.Candidate.Config, job.Candidate.Substitutions, err = values.resolve(raw, a.opts.Allow, krakendfile.ResolveBy)
		}
		if err != nil {
			return api.TryReport{Invalid: true, Error: values.redact("the candidate was rejected: " + err.Error())}, nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, api.TryTimeout+tryGrace)
	defer cancel()
	launch, _ := json.Marshal(control.Launch{Try: true}) // cannot fail
	input, _ := json.Marshal(job)                        // nor can this
	var output bytes.Buffer
	cmd := exec.Command(b.command[0], b.command[1:]...)
	cmd.Env = append(os.Environ(), control.WorkerEnv+"="+string(launch))
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(input), &output, os.Stderr
	p := process.New()
	if err := p.Start(cmd, true, func(err error) error { return err }); err != nil {
		return report, fmt.Errorf("start the process of a try: %w", err)
	}
	defer context.AfterFunc(ctx, p.Kill)()
	<-p.Exited()
	switch {
	case json.NewDecoder(&output).Decode(&report) == nil:
	case ctx.Err() != nil:
		return report, errors.New("the process of the try was killed, because its time was up")
	default:
		return report, fmt.Errorf("the process of the try crashed (%w); see the node's standard error", p.Cause())
	}
	// The process has masked a result itself.
	report.Error, report.Examples = a.redactor.redact(values.redact(report.Error)), redactAll(a.redactor, redactAll(&values, report.Examples))
	return report, nil
}

// referencesAllowed returns what tried requests and examples may refer to.
func (a *Agent) referencesAllowed() control.Allow {
	return control.Allow{Env: a.opts.Allow.Env, Files: a.opts.Allow.Files}
}
