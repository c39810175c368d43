//go:build linux || darwin

package diskspace

import (
	"os"
	"syscall"
)

// Stat describes the disk of dir. It returns errors.ErrUnsupported where the system is not asked.
func Stat(dir string) (Disk, error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil {
		return Disk{}, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	return Disk{
		FreeBytes:  st.Bavail * uint64(st.Bsize),
		Bytes:      (st.Blocks - st.Bfree + st.Bavail) * uint64(st.Bsize),
		FreeInodes: st.Ffree,
		Inodes:     st.Files,
	}, nil
}
