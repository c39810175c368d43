package validate

import (
	"context"
	"os/exec"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testkit"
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
	if err := cmd.Wait(); !exceeded() {
		t.Errorf("the process ended with %v; want it killed for its memory", err)
	}
}
