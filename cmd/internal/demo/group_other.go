//go:build !unix

package demo

import (
	"os"
	"os/exec"
	"syscall"
)

// This system has no process groups and runs no gateways. Only the demo's backends
// and traffic work here.

func ownGroup(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{} }

func killGroup(child *os.Process) { _ = child.Kill() }
