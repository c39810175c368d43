package deploys

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/deploywait"
)

// The exit codes of `binnacle deploys wait`.
const (
	exitPass         = 0
	exitHarm         = 4
	exitInconclusive = 7
	exitNoDeploy     = 8
)

// A job runs the wait of `binnacle deploys wait`, with its default timeouts.
type job struct {
	done chan struct{}
	// These are set once done is closed.
	deploy api.Deploy
	code   int
	took   time.Duration
}

// managerOf answers a job as the routes do.
type managerOf struct{ *world }

func (m managerOf) Deploys(ctx context.Context, since, until time.Time) ([]api.Deploy, error) {
	return m.leader().List(ctx, since, until)
}

func (m managerOf) Presence(_ context.Context, g binnacle.Group, service string, since time.Time) (api.Presence, error) {
	return m.leader().Presence(g, service, since), nil
}

func (w *world) leader() *Watcher {
	if w.watchers[1].o.Leads() {
		return w.watchers[1]
	}
	return w.watchers[0]
}

// startJob waits for the next deploy of the service that runs now. The version may be empty. Each acceptance
// is a kind and an endpoint, as in "endpoint_removed:GET /promo".
func (w *world) startJob(version string, accepted ...string) *job {
	wait := deploywait.Wait{
		Service:      w.service,
		Since:        time.Now(),
		Version:      version,
		Accepts:      func(kind, endpoint string) bool { return slices.Contains(accepted, kind+":"+endpoint) },
		StartTimeout: 3 * time.Minute,
		Timeout:      15 * time.Minute,
		Retry:        func(_ context.Context, _ time.Duration, call func() error) error { return call() },
		Found:        func(api.Deploy) {},
		Waiting:      func(string) {},
		Clock:        time.Time.String,
	}
	for _, s := range w.pipeline.Senders.List().Items {
		if s.Service == w.service && s.Environment == w.environment {
			wait.Group = s.Group
		}
	}
	j := &job{done: make(chan struct{})}
	go func() {
		defer close(j.done)
		d, err := wait.Run(w.t.Context(), managerOf{w})
		if err == nil {
			err = deploywait.Err(d.Result)
		}
		j.deploy = d
		j.took = time.Since(wait.Since)
		switch {
		case errors.Is(err, deploywait.ErrHarmful):
			j.code = exitHarm
		case errors.Is(err, deploywait.ErrUnjudged):
			j.code = exitInconclusive
		case errors.Is(err, deploywait.ErrNoDeploy):
			j.code = exitNoDeploy
		case w.t.Context().Err() == nil:
			w.check(err)
		}
	}()
	return j
}

// finish plays until the jobs have ended.
func (w *world) finish(jobs ...*job) {
	for _, j := range jobs {
		for !j.hasEnded() {
			w.play(1)
		}
	}
}

func (j *job) hasEnded() bool {
	select {
	case <-j.done:
		return true
	default:
		return false
	}
}
