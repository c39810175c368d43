package declared

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// maxFiles bounds the files of one folder.
const maxFiles = 1000

// ErrReserved says that a file holds the secret by which managers admit each other.
var ErrReserved = errors.New("it holds the secret of --join-secret-file, which grants access to the cluster key: replace both with different secrets")

// Folders follows the credentials in some folders. It is not safe for concurrent use.
type Folders struct {
	dirs     []string
	reserved string
	read     map[string]file       // by path: the last reading
	taken    map[string]file       // by path: the reading that is in force
	valid    map[string]Credential // by path: the last valid content
}

// file is one reading of a file, or of a folder that cannot be listed.
type file struct {
	text     string
	modified time.Time
	err      string
}

// Set is what the files say.
type Set struct {
	// Credentials are ordered by path. Each secret occurs once.
	Credentials []Credential
	// Problems has one error for each faulty file. A file that was valid before keeps its
	// previous secret.
	Problems []error
}

// Open reads the folders, which must exist. reserved is a secret that no file may hold, or "".
func Open(dirs []string, reserved string) (*Folders, Set, error) {
	f := &Folders{dirs: dirs, reserved: reserved}
	for _, dir := range dirs {
		if _, err := os.ReadDir(dir); err != nil {
			return nil, Set{}, err
		}
	}
	f.read = f.readAll()
	return f, f.take(), nil
}

// Reload reads the folders again, and reports whether they have changed. A change counts only
// when two calls in a row find the same, so that a file in the middle of a write is not used.
func (f *Folders) Reload() (Set, bool) {
	before := f.read
	f.read = f.readAll()
	if !maps.Equal(f.read, before) || maps.Equal(f.read, f.taken) {
		return Set{}, false
	}
	return f.take(), true
}

func (f *Folders) readAll() map[string]file {
	files := make(map[string]file)
	for _, dir := range f.dirs {
		entries, err := os.ReadDir(dir)
		if len(entries) > maxFiles {
			err = fmt.Errorf("it has more than %d files", maxFiles)
		}
		if err != nil {
			files[filepath.Clean(dir)] = file{err: err.Error()}
			continue
		}
		for _, e := range entries {
			if strings.HasPrefix(e.Name(), ".") { // Kubernetes keeps the versions of a Secret there
				continue
			}
			path := filepath.Join(dir, e.Name())
			info, err := os.Stat(path)
			if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() {
				continue
			}
			var got file
			if err == nil {
				got.modified = info.ModTime().UTC()
				got.text, err = ReadText(path)
			}
			if err != nil {
				got.err = err.Error()
			}
			files[path] = got
		}
	}
	return files
}

// take puts the last reading in force.
func (f *Folders) take() (set Set) {
	f.taken = f.read
	valid := make(map[string]Credential)
	for _, path := range slices.Sorted(maps.Keys(f.taken)) {
		c, err := f.parse(path)
		if err == nil {
			valid[path] = c
			continue
		}
		set.Problems = append(set.Problems, fmt.Errorf("%s: %w", path, err))
		for was, c := range f.valid {
			if was == path || filepath.Dir(was) == path {
				valid[was] = c
			}
		}
	}
	f.valid = valid

	// A secret that has two meanings gets neither. Otherwise every node could be an admin.
	first, ambiguous := make(map[Secret]string), make(map[Secret]bool)
	for _, path := range slices.Sorted(maps.Keys(valid)) {
		c := valid[path]
		other, seen := first[c.Secret]
		if !seen {
			first[c.Secret] = path
			set.Credentials = append(set.Credentials, c)
		} else if o := valid[other]; o.Kind != c.Kind || o.Group != c.Group {
			ambiguous[c.Secret] = true
			set.Problems = append(set.Problems, fmt.Errorf("%s and %s hold the same secret, so neither is used: give each its own", other, path))
		}
	}
	set.Credentials = slices.DeleteFunc(set.Credentials, func(c Credential) bool { return ambiguous[c.Secret] })
	return set
}

func (f *Folders) parse(path string) (Credential, error) {
	got := f.taken[path]
	if got.err != "" {
		return Credential{}, errors.New(got.err)
	}
	c, err := parseName(filepath.Base(path))
	if err != nil {
		return c, err
	}
	if f.reserved != "" && got.text == f.reserved {
		return c, ErrReserved
	}
	c.Modified = got.modified
	c.Secret, err = ParseSecret(got.text)
	return c, err
}
