//go:build !linux

package control

// Only Linux has filters on sockets.

func holdOff(int) {}

func letIn(int) {}
