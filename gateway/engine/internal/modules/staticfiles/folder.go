package staticfiles

import (
	"cmp"
	"errors"
	"io/fs"
	"net/http"
	"path/filepath"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/node"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

const index = "index.html"

// folder is the http.FileSystem of a block.
type folder struct {
	root    string
	listing bool
	// inside allows only the folder, and files is what the node allows.
	inside, files *node.Access
	// served is what the block offers, and guarded are the parts that only endpoints with further checks may serve.
	served  part
	guarded []part
}

// newFolder records the faults of the block at the pointer at.
func newFolder(env *module.Env, at string, s shape) *folder {
	files, onNode := env.Node()
	f := &folder{root: routing.Absolute(s.Path), listing: s.Listing}
	f.inside = &node.Access{Allow: krakendfile.AllowList{Files: []string{f.root + "/"}}}
	f.files = cmp.Or(files, f.inside)
	if s.Path == "" {
		env.Fault(at+"/path", "want the folder that has the files")
	} else if env.MayName(at+"/path", s.Path) && onNode && f.inside.Check(f.root+"/.") != nil {
		env.Warn(at+"/path", "requests get 404 until this folder exists: found %q", s.Path)
	}
	return f
}

// isHidden reports whether a segment of name begins with a dot, apart from that of RFC 8615.
func isHidden(name string) bool {
	return slices.ContainsFunc(strings.Split(name, "/"), func(s string) bool { return strings.HasPrefix(s, ".") && s != ".well-known" })
}

// Open implements http.FileSystem.
func (f *folder) Open(name string) (http.File, error) {
	full := filepath.Join(f.root, name)
	if isHidden(name) || f.inside.Check(full) != nil || f.withholds(full) {
		return nil, fs.ErrNotExist
	}
	file, err := f.files.Open(full)
	if errors.Is(err, krakendfile.ErrNotAllowed) {
		return nil, fs.ErrNotExist
	} else if err != nil {
		return nil, err
	}
	if info, err := file.Stat(); err == nil && (info.Mode().IsRegular() || info.IsDir() && (f.listing || f.isFile(name+"/"+index))) {
		return visible{file}, nil
	}
	file.Close()
	return nil, fs.ErrPermission
}

func (f *folder) isFile(name string) bool {
	file, err := f.Open(name)
	if err != nil {
		return false
	}
	defer file.Close()
	info, err := file.Stat()
	return err == nil && !info.IsDir()
}

type visible struct{ http.File }

// Readdir leaves out hidden files.
func (v visible) Readdir(n int) ([]fs.FileInfo, error) {
	entries, err := v.File.Readdir(n)
	return slices.DeleteFunc(entries, func(e fs.FileInfo) bool { return isHidden(e.Name()) }), err
}
