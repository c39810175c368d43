package modifier

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"mime"
	"net/http"
	"path/filepath"
	"syscall"

	"github.com/google/martian/v3/parse"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/node"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// files is static.Modifier: it responds with files instead of the backend.
type files struct {
	RootPath      string               `json:"rootPath"`
	ExplicitPaths map[string]string    `json:"explicitPaths"`
	Scope         []parse.ModifierType `json:"scope"`
}

func staticFromJSON(b []byte) (*parse.Result, error) {
	var f files
	if err := json.Unmarshal(b, &f); err != nil {
		return nil, err
	}
	return parse.NewResult(&f, f.Scope)
}

// Keys of a request's context. Martian builds modifiers from their JSON alone, so
// everything else travels with the request.
type (
	answered  struct{}
	accessKey struct{}
)

// ModifyRequest keeps the request from the backend.
func (*files) ModifyRequest(req *http.Request) error {
	*req = *req.WithContext(context.WithValue(req.Context(), answered{}, true))
	return nil
}

func answersItself(req *http.Request) bool { return req.Context().Value(answered{}) != nil }

// ModifyResponse makes the requested file the body. The status is 404 for anything but
// a regular file that the configuration may read.
func (f *files) ModifyResponse(resp *http.Response) error {
	name := filepath.Clean(resp.Request.URL.Path)
	if explicit, ok := f.ExplicitPaths[name]; ok {
		name = explicit
	}
	name = filepath.Join(filepath.Clean(f.RootPath), name)
	file, err := resp.Request.Context().Value(accessKey{}).(*node.Access).Open(name)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, krakendfile.ErrNotAllowed) {
		resp.StatusCode = http.StatusNotFound
		return nil
	}
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		file.Close()
		resp.StatusCode = http.StatusNotFound
		return err
	}
	resp.Body.Close()
	resp.Body, resp.ContentLength = file, info.Size()
	resp.Header.Set("Content-Type", mime.TypeByExtension(filepath.Ext(name)))
	return nil
}
