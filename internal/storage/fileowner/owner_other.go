//go:build !unix

package fileowner

import "io/fs"

func ownerOf(fs.FileInfo) (user int, ok bool) { return 0, false }
