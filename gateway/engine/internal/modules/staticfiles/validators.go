package staticfiles

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
)

// hashedBytes bounds what is read of a file for its ETag.
const hashedBytes = 1 << 20

// ServeHTTP serves a file with an ETag. Its date alone would miss a rollback, and builds with fixed dates.
func (f *folder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := path.Clean("/" + r.URL.Path)
	if strings.HasSuffix(r.URL.Path, "/") {
		name = path.Join(name, index)
	}
	if tag, modified := f.validators(name); tag != "" {
		w.Header().Set("Etag", tag)
		if since, err := http.ParseTime(r.Header.Get("If-Modified-Since")); err == nil && since.Unix() != modified.Unix() {
			r.Header.Del("If-Modified-Since") // an older file is another one too
		}
	}
	http.FileServer(f).ServeHTTP(w, r)
}

// validators returns the ETag and the date of a file, or "" if it has none. The tag of a small file
// is the same on all nodes. That of a large one also depends on its date and its place.
func (f *folder) validators(name string) (tag string, modified time.Time) {
	file, err := f.Open(name)
	if err != nil {
		return "", modified
	}
	defer file.Close()
	info, err := file.Stat()
	hash := xxhash.New()
	if _, errRead := io.Copy(hash, io.LimitReader(file, hashedBytes)); err != nil || errRead != nil {
		return "", modified
	}
	if info.Size() > hashedBytes {
		fmt.Fprint(hash, info.ModTime().UnixNano(), followLinks(filepath.Join(f.root, name)))
	}
	return fmt.Sprintf(`"%x-%x"`, info.Size(), hash.Sum64()), info.ModTime()
}

// withConditions completes a list of forwarded headers, so that no client mixes two versions of a file.
func withConditions(names []string) []string {
	for _, pair := range [][2]string{{"Range", "If-Range"}, {"If-Modified-Since", "If-None-Match"}} {
		if slices.Contains(names, pair[0]) && !slices.Contains(names, pair[1]) {
			names = append(slices.Clip(names), pair[1])
		}
	}
	return names
}
