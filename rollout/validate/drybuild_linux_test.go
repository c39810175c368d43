package validate

import (
	"context"
	"errors"
	"net/http"
	"os/exec"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// RLIMIT_DATA does not end a process that is already above it.
func TestLimitKillsProcessAboveIt(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", "echo; kill -STOP $$")
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err == nil {
		_, err = out.Read(make([]byte, 1))
	}
	if err != nil {
		t.Fatal(err)
	}
	exceeded := limit(cmd.Process, 4096)
	err = cmd.Wait()
	if !exceeded() {
		t.Errorf("the process ended with %v; want it killed for its memory", err)
	}
}

func TestUnfinishedJobIsNoFault(t *testing.T) {
	for script, within := range map[string]time.Duration{"kill -STOP $$": time.Millisecond, "kill -KILL $$": testkit.Timeout} {
		said, err := job{"build", []string{"-c", script}, buildOutput, within}.run(t.Context(), "sh", nil)
		if p, ok := errors.AsType[*api.Problem](err); !ok || p.Status != http.StatusServiceUnavailable || len(said.Faults) > 0 {
			t.Errorf("%s: got the faults %v, and %v; want none, and status 503", script, said.Faults, err)
		}
	}
}
