// Package fileowner explains errors of permission by the user of the process and the owner of
// the file. An image has no shell in which to look up either. The package changes no file.
package fileowner

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// explained is an error to which Explain has added its words.
type explained struct {
	error
	words string
}

func (e explained) Error() string { return e.error.Error() + ": " + e.words }

func (e explained) Unwrap() error { return e.error }

// Explain adds the user, the owner and a remedy to an error of permission over a file.
// It returns any other error, and nil, unchanged.
func Explain(err error) error { return explain(err, os.Geteuid()) }

func explain(err error, user int) error {
	_, isExplained := errors.AsType[explained](err)
	denied, ok := errors.AsType[*fs.PathError](err)
	if isExplained || !ok || !errors.Is(denied, fs.ErrPermission) {
		return err
	}
	path, info := obstacle(denied.Path)
	owner, ok := ownerOf(info)
	if !ok {
		return err
	}
	words := fmt.Sprintf("this program runs as user %d, and %s belongs to user %d with mode %04o. ", user, path, owner, info.Mode().Perm())
	isRootFolder := path == filepath.Dir(path)
	switch {
	case owner == user:
		words += "Allow the access with chmod, or in the machine's security policy"
	case isRootFolder:
		words += fmt.Sprintf("Use a path that user %d may access", user)
	default:
		words += fmt.Sprintf("Use a path that user %d may access or, if no other program needs this one, "+
			"run `chown -R %[1]d %s` as root; for a mounted path, do that outside the container", user, path)
	}
	return explained{err, words}
}

// obstacle returns the file at path, or else the deepest folder on the way that this process can see.
func obstacle(path string) (string, fs.FileInfo) {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	for {
		info, err := os.Stat(path)
		parent := filepath.Dir(path)
		if err == nil || parent == path {
			return path, info
		}
		path = parent
	}
}
