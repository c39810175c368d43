//go:build unix

package fileowner

import (
	"io/fs"
	"syscall"
)

func ownerOf(info fs.FileInfo) (user int, ok bool) {
	if info == nil {
		return 0, false
	}
	return int(info.Sys().(*syscall.Stat_t).Uid), true
}
