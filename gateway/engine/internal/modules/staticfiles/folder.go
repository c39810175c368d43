package staticfiles

import (
	"cmp"
	"errors"
	"io/fs"
	"net/http"
	"path/filepath"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/node"
	"github.com/binnacle-project/binnacle/krakendfile"
)

const index = "index.html"

// folder is the http.FileSystem of a block.
type folder struct {
	root    string
	listing bool
	// inside allows only the folder, and files is what the node allows.
	inside, files *node.Access
	// withheld are the beginnings of the names that only an endpoint with checks may serve.
	withheld []string
}

func absolute(name string) string {
	abs, _ := filepath.Abs(name) // fails without a working directory, and then so does opening name
	return cmp.Or(abs, name)
}

// newFolder records the faults of the block at the pointer at.
func newFolder(env *module.Env, at string, s shape) *folder {
	files, onNode := env.Node()
	f := &folder{root: absolute(s.Path), listing: s.Listing}
	f.inside = &node.Access{Allow: krakendfile.AllowList{Files: []string{f.root + "/"}}}
	f.files = cmp.Or(files, f.inside)
	if s.Path == "" {
		env.Fault(at+"/path", "want the folder that has the files")
	} else if env.MayName(at+"/path", s.Path) && onNode && f.inside.Check(f.root+"/.") != nil {
		env.Warn(at+"/path", "requests get 404 until this folder exists: found %q", s.Path)
	}
	return f
}

// withhold keeps f from being a side door to the files of e, if that restricts who may call.
func (f *folder) withhold(env *module.Env, e *config.EndpointConfig) {
	for _, remote := range e.Backend {
		if root := Root(remote); root != "" && env.Table.Has(e.ExtraConfig, module.AtEndpoint, module.Restricts) {
			fixed, _, _ := strings.Cut(remote.URLPattern, "{")
			fixed, _, _ = strings.Cut(fixed, "?")
			if strings.HasPrefix(root+fixed, f.root+"/") { // a public folder may lie within a guarded one
				f.withheld = append(f.withheld, root+fixed)
			}
		}
	}
}

// isHidden reports whether a segment of name begins with a dot, apart from that of RFC 8615.
func isHidden(name string) bool {
	return slices.ContainsFunc(strings.Split(name, "/"), func(s string) bool { return strings.HasPrefix(s, ".") && s != ".well-known" })
}

// Open implements http.FileSystem.
func (f *folder) Open(name string) (http.File, error) {
	full := filepath.Join(f.root, name)
	if isHidden(name) || f.inside.Check(full) != nil || slices.ContainsFunc(f.withheld, func(w string) bool { return strings.HasPrefix(full+"/", w) }) {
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
