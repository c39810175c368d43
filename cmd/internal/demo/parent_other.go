//go:build !linux

package demo

import "syscall"

// endWithParent does nothing outside Linux, so children outlive a killed parent.
func endWithParent(*syscall.SysProcAttr) {}
