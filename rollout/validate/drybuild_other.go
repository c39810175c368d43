//go:build !linux

package validate

import (
	"os"
	"os/exec"
)

// isolate does nothing: the process alone is ended at the deadline.
func isolate(*exec.Cmd) (done func()) { return func() {} }

// limit does nothing: GOMEMLIMIT alone holds the process back.
func limit(*os.Process, uint64) (exceeded func() bool) { return func() bool { return false } }
