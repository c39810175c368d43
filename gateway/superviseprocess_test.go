package gateway

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/binnacle-project/binnacle/gateway/agent/program"
)

// envSupervise makes the test binary an agent with a program.
const envSupervise = "BINNACLE_TEST_SUPERVISE"

// superviseSpec is what such a process is told.
type superviseSpec struct {
	Block      Block
	ConfigFile string
	Program    program.Options
}

func superviseProcess(text string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var spec superviseSpec
	err := json.Unmarshal([]byte(text), &spec)
	if err == nil {
		err = Supervise(ctx, SuperviseOptions{
			Block: spec.Block, ConfigFile: spec.ConfigFile, Program: spec.Program,
			Log: slog.New(slog.NewTextHandler(os.Stderr, nil)),
		})
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}
