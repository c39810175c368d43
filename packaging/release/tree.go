package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"
)

// file is an entry of a tree. It takes neither mode, owner nor time from the disk,
// since those differ between checkouts.
type file struct {
	data   []byte
	mode   int64
	owner  int
	target string // of a symbolic link
}

// tree holds files by their relative paths; those of folders end in a slash.
// Failed reads are collected in err, and writeTar reports them.
type tree struct {
	files map[string]file
	err   error
}

func newTree() *tree { return &tree{files: map[string]file{}} }

func (t *tree) add(name string, mode int64, data []byte) {
	t.files[name] = file{data: data, mode: mode}
}

func (t *tree) link(name, target string) { t.files[name] = file{mode: 0o777, target: target} }

func (t *tree) read(elem ...string) []byte {
	data, err := os.ReadFile(filepath.Join(elem...))
	t.err = errors.Join(t.err, err)
	return data
}

func (t *tree) list(elem ...string) []os.DirEntry {
	entries, err := os.ReadDir(filepath.Join(elem...))
	t.err = errors.Join(t.err, err)
	return entries
}

// addDir adds what is below dir, except hidden files. It follows links.
func (t *tree) addDir(name, dir string) {
	for _, e := range t.list(dir) {
		if strings.HasPrefix(e.Name(), ".") {
			continue
		}
		to, from := path.Join(name, e.Name()), filepath.Join(dir, e.Name())
		if info, err := os.Stat(from); err == nil && info.IsDir() {
			t.addDir(to, from)
		} else {
			t.add(to, 0o644, t.read(from))
		}
	}
}

// writeTar writes the files below prefix, sorted and with their parent folders.
func (t *tree) writeTar(w io.Writer, prefix string, at time.Time) error {
	if t.err != nil {
		return t.err
	}
	all := map[string]file{}
	for name := range t.files {
		for dir := path.Dir(prefix + name); dir != "."; dir = path.Dir(dir) {
			all[dir+"/"] = file{mode: 0o755}
		}
	}
	for name, f := range t.files {
		all[prefix+name] = f
	}
	tw := tar.NewWriter(w)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		f := all[name]
		h := &tar.Header{Name: name, Mode: f.mode, Size: int64(len(f.data)), Uid: f.owner, Gid: f.owner, ModTime: at}
		if f.target != "" {
			h.Typeflag, h.Linkname = tar.TypeSymlink, f.target
		}
		if err := tw.WriteHeader(h); err != nil {
			return err
		}
		if _, err := tw.Write(f.data); err != nil {
			return err
		}
	}
	return tw.Close()
}

func (t *tree) writeTarGz(w io.Writer, prefix string, at time.Time) error {
	zw := gzip.NewWriter(w)
	return errors.Join(t.writeTar(zw, prefix, at), zw.Close())
}

func gzipped(data []byte) []byte {
	var b bytes.Buffer
	zw := gzip.NewWriter(&b)
	zw.Write(data) // writing to a buffer cannot fail
	zw.Close()
	return b.Bytes()
}
