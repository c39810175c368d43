package krakendfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// Open opens an allowed file or folder for reading. path is absolute. A file below an
// allowed folder is opened through an os.Root, so that a link which changes after the
// check cannot lead out of the folder.
func (a AllowList) Open(path string) (*os.File, error) {
	const flags = os.O_RDONLY | syscall.O_NONBLOCK // opening a named pipe must not block
	target, err := a.FindFile(path)                // os.Root alone would refuse absolute links that stay inside
	if err != nil {
		return nil, err
	}
	for _, folder := range a.resolved().Files {
		name, err := filepath.Rel(folder, target)
		if err != nil || !strings.HasSuffix(folder, "/") || !filepath.IsLocal(name) {
			continue
		}
		if f, err := openInRoot(folder, name, flags); !errors.Is(err, fs.ErrPermission) {
			return f, err
		}
	}
	// The list names the file itself, or its folder may be entered but not listed, as
	// is usual for /etc/ssl/private. os.Root cannot open such a folder.
	return os.OpenFile(target, flags|syscall.O_NOFOLLOW, 0)
}

func openInRoot(folder, name string, flags int) (*os.File, error) {
	root, err := os.OpenRoot(folder)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return root.OpenFile(name, flags, 0)
}
