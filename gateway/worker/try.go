package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/gateway/engine"
)

// runTry is the whole life of a try's process; see control.Launch.Try. It returns the exit code.
func runTry(ctx context.Context) int {
	out := json.NewEncoder(os.Stdout)
	os.Stdout = os.Stderr // a library may print
	var once sync.Once
	send := func(r api.TryReport) { once.Do(func() { _ = out.Encode(r) }) } // fails only if the agent is gone
	go confine().watch(func(why string) {
		send(api.TryReport{Error: why})
		os.Exit(1)
	})
	var job control.Try
	if err := json.NewDecoder(os.Stdin).Decode(&job); err != nil {
		send(api.TryReport{Error: fmt.Sprintf("read the job of the try: %v", err)})
		return 1
	}
	send(try(ctx, job))
	return 0
}

func try(ctx context.Context, job control.Try) api.TryReport {
	running := previewConfig(job.Running, job.Allow)
	c := running
	if job.Candidate != nil {
		c = previewConfig(*job.Candidate, job.Allow)
	}
	t, err := engine.NewTrial(ctx, c, job.Credentials)
	if err != nil {
		_, refused := errors.AsType[*engine.BuildError](err)
		return api.TryReport{Invalid: refused, Error: err.Error()}
	}
	defer t.Close()
	ctx, cancel := context.WithTimeout(ctx, api.TryTimeout)
	defer cancel()
	if job.Request == nil {
		return api.TryReport{Examples: t.Examples(ctx, engine.ExampleOptions{LiveCalls: true, Paced: true, Baseline: &running})}
	}
	result, err := t.Try(ctx, *job.Request)
	if err != nil {
		return api.TryReport{Invalid: true, Error: err.Error()}
	}
	result.Revision = job.Running.Ref.Number
	return api.TryReport{Result: &result}
}
