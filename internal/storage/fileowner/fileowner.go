// Package fileowner explains errors of permission by the user of the process and the owner of
// the file. An image has no shell in which to look up either. The package changes no file.
package fileowner

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// explained is an error to which Explain has added its words.
type explained struct {
	error
	words string
}

func (e explained) Error() string { return e.error.Error() + ": " + e.words }

func (e explained) Unwrap() error { return e.error }

// sharedFolders belong to the system, so no remedy may change their owner.
var sharedFolders = []string{
	"/", "/etc", "/home", "/media", "/mnt", "/opt", "/root", "/run", "/srv", "/tmp",
	"/usr", "/usr/local", "/var", "/var/backups", "/var/lib", "/var/log", "/var/run",
}

// denial is a file or folder that is in a user's way.
type denial struct {
	path        string
	user, owner int
}

// Explain adds the user, the owner and a remedy to a service's error of permission over a file.
// It returns any other error, and nil, unchanged.
func Explain(err error) error { return explain(err, os.Geteuid(), denial.remedyForService) }

// ExplainToPerson is Explain for the command line, whose user must not take files away from a service.
func ExplainToPerson(err error) error { return explain(err, os.Geteuid(), denial.remedyForPerson) }

func explain(err error, user int, remedy func(denial) string) error {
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
	facts := fmt.Sprintf("this program runs as user %d, and %s belongs to user %d with mode %04o. ", user, path, owner, info.Mode().Perm())
	if owner == user {
		return explained{err, facts + "Allow the access with chmod, or in the machine's security policy"}
	}
	return explained{err, facts + remedy(denial{path, user, owner})}
}

func (d denial) remedyForService() string {
	if slices.Contains(sharedFolders, d.path) {
		return fmt.Sprintf("Use a path that user %d may access; as root, `install -d -o %[1]d FOLDER` creates one", d.user)
	}
	return fmt.Sprintf("Use a path that user %d may access or, if no other program needs this one, "+
		"run `chown -R %[1]d %s` as root; for a mounted path, do that outside the container", d.user, d.path)
}

func (d denial) remedyForPerson() string {
	return fmt.Sprintf("Use a path that user %d may access, or run the command as user %d", d.user, d.owner)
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
