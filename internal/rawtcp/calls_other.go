//go:build !(linux && (amd64 || arm64)) || race

package rawtcp

import "syscall"

// These are the ordinary calls. The race detector needs them, because they tell it that a write
// happens before the read of its bytes.

func read(fd uintptr, p []byte) (int, error) { return syscall.Read(int(fd), p) }

func write(fd uintptr, p []byte) (int, error) { return syscall.Write(int(fd), p) }

func peek(fd uintptr) error {
	var b [1]byte
	_, _, err := syscall.Recvfrom(int(fd), b[:], syscall.MSG_PEEK)
	return err
}
