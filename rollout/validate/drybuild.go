package validate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

const (
	// buildCPU bounds the processor time of a dry build, where the system supports it.
	// Thousands of endpoints take two seconds on a slow machine.
	buildCPU = 30 * time.Second
	// buildWithin bounds its duration, which on a busy machine is many times that.
	buildWithin = 2 * time.Minute
	// buildMemory is its GOMEMLIMIT. Where the system supports it, the process is ended at
	// a quarter more.
	buildMemory    = 768 << 20
	maxBuildMemory = buildMemory + buildMemory/4
	// buildOutput bounds what is read of its output.
	buildOutput = 1 << 20
	// buildStderr is how many trailing bytes of its standard error are shown.
	buildStderr = 2 << 10
)

// dryBuild has the gateway check and build the configuration as a node would, without
// listening. It runs in a child process, so that a panic or a runaway build cannot harm
// the manager. The text is piped in and never written to a file.
//
// err reports failures that are not the configuration's fault.
func dryBuild(ctx context.Context, binary string, text []byte) (faults, warnings []api.Fault, err error) {
	said, err := job{"build", []string{"check", "--revision", "--format", "report"}, buildOutput, buildWithin}.run(ctx, binary, text)
	return said.Faults, said.Warnings, err
}

// job is a command of the gateway that runs within bounds of time and memory.
type job struct {
	name      string // for messages
	args      []string
	maxOutput int
	within    time.Duration
}

// report is what a job prints.
type report struct {
	Faults, Warnings []api.Fault
	Config           []byte // of a rendering
}

// run pipes text to the job. If the job crashes or exceeds its memory, that counts as a fault of
// the text. If it is slow or something else kills it, the text has not been judged.
func (j job) run(ctx context.Context, binary string, text []byte) (said report, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	cmd := exec.CommandContext(ctx, binary, j.args...)
	cmd.Dir = "/"
	cmd.Stdin = bytes.NewReader(text)
	// Do not inherit the manager's environment, because a configuration can read it.
	cmd.Env = []string{"HOME=/", "TZ=UTC", "PATH=/usr/bin:/bin", fmt.Sprintf("GOMEMLIMIT=%d", buildMemory), "GOMAXPROCS=2"}
	cmd.WaitDelay = 2 * time.Second
	stdout, stderr := &headBuffer{max: j.maxOutput}, &tailBuffer{max: buildStderr}
	cmd.Stdout, cmd.Stderr = stdout, stderr
	defer isolate(cmd)()
	if err := cmd.Start(); err != nil {
		return said, fmt.Errorf("start the %s (check --gateway-binary): %w", j.name, err)
	}
	defer time.AfterFunc(j.within, func() { cancel(errTooSlow) }).Stop()
	exceeded := limit(cmd.Process, maxBuildMemory)
	waitErr := cmd.Wait()

	var exit *exec.ExitError
	switch {
	case exceeded():
		message := fmt.Sprintf("the %s ran out of memory: the limit is %d MiB", j.name, maxBuildMemory>>20)
		return report{Faults: []api.Fault{{Stage: krakendfile.StageBuild, Message: message}}}, nil
	case errors.Is(context.Cause(ctx), errTooSlow):
		return said, j.unfinished(fmt.Sprintf("did not finish within %v", j.within), cmd.ProcessState)
	case ctx.Err() != nil:
		return said, ctx.Err()
	case waitErr != nil && !errors.As(waitErr, &exit):
		return said, fmt.Errorf("run the %s: %w", j.name, waitErr)
	case killed(cmd.ProcessState):
		return said, j.unfinished(fmt.Sprintf("was killed, for lack of memory or at its limit of %v of processor time", buildCPU), cmd.ProcessState)
	}
	parseErr := json.Unmarshal(stdout.buf.Bytes(), &said)
	code := cmd.ProcessState.ExitCode()
	if parseErr == nil && (code == 0 || code == 1 && len(said.Faults) > 0) {
		return said, nil
	}
	if strings.Contains(stderr.text(), "unknown flag") || strings.Contains(stderr.text(), "unknown command") {
		return said, fmt.Errorf("run the %s (check that --gateway-binary has the manager's version): %s", j.name, stderr.text())
	}
	message := fmt.Sprintf("the %s ended with %s", j.name, cmd.ProcessState)
	return report{Faults: []api.Fault{{Stage: krakendfile.StageBuild, Message: message, Detail: message + ": " + stderr.text()}}}, nil
}

var errTooSlow = errors.New("the job is too slow")

// unfinished returns the error for a job that ended without a verdict.
func (j job) unfinished(how string, p *os.ProcessState) error {
	used := (p.UserTime() + p.SystemTime()).Round(100 * time.Millisecond)
	return &api.Problem{Status: http.StatusServiceUnavailable, Title: http.StatusText(http.StatusServiceUnavailable), Detail: fmt.Sprintf(
		"the configuration could not be checked: the %s %s, and had used %v of processor time; check the load and memory of the manager's machine, and try again",
		j.name, how, used)}
}

// killed reports whether a process ended by SIGKILL.
func killed(p *os.ProcessState) bool {
	status, ok := p.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && status.Signal() == syscall.SIGKILL
}

// headBuffer keeps the first max bytes.
type headBuffer struct {
	max int
	buf bytes.Buffer
}

func (b *headBuffer) Write(p []byte) (int, error) {
	b.buf.Write(p[:min(len(p), b.max-b.buf.Len())])
	return len(p), nil
}

// tailBuffer keeps the last max bytes.
type tailBuffer struct {
	max int
	buf []byte
}

func (b *tailBuffer) Write(p []byte) (int, error) {
	b.buf = append(b.buf, p...)
	if over := len(b.buf) - b.max; over > 0 {
		b.buf = append(b.buf[:0], b.buf[over:]...)
	}
	return len(p), nil
}

func (b *tailBuffer) text() string {
	s := strings.TrimSpace(strings.ToValidUTF8(string(b.buf), ""))
	if s == "" {
		return "no output"
	}
	return s
}
