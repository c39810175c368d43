//go:build !linux

package process

import "syscall"

// endWithParent does nothing: only Linux can. A child is stopped on a graceful shutdown,
// but outlives a parent that was killed.
func endWithParent(*syscall.SysProcAttr) {}
