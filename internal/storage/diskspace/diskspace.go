// Package diskspace reports the free space of a disk. Each store refuses writes at its
// own threshold, so that all keep enough room to stop cleanly.
package diskspace

// Free returns the bytes that an unprivileged process may still write below dir,
// or errors.ErrUnsupported where the system is not asked.
func Free(dir string) (uint64, error) {
	free, _, err := Usage(dir)
	return free, err
}
