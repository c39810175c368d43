package agent

import (
	"syscall"

	"github.com/binnacle-project/binnacle/gateway/agent/program"
)

// Program says how to run a program in the worker's place.
//
// Deprecated: use program.Options.
type Program = program.Options

// SignalNamed looks up a signal by its name, with or without SIG.
//
// Deprecated: use program.SignalNamed.
func SignalNamed(s string) (syscall.Signal, bool) { return program.SignalNamed(s) }
