// Package compress is the module of @compress, which sends text with gzip to the clients that accept it.
// Unlike the usual middleware, it never holds back a part of a stream, and its memory is bounded.
package compress

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
	"golang.org/x/net/http/httpguts"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
)

const (
	name = "@compress"
	// minBytes is about one packet, below which compression saves no time.
	minBytes = 1024
	// maxActive bounds the compressors, of about 1 MiB each. Further responses are sent as they are.
	maxActive = 64
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: name, Levels: module.AtService, Preview: module.Contained, Check: check,
		Note: "true [compresses responses](responses.md#compression) with gzip.",
	}},
	Steps: []module.Step{{Phase: module.Compress, Server: compressing}},
}

var (
	active      = make(chan struct{}, maxActive)
	compressors = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}
)

func check(s *module.Survey, path string, l module.Level, block any) {
	if _, ok := block.(bool); !ok && l == module.AtService {
		s.Mistake(path, "responses are not compressed, because @compress is neither true nor false")
	}
}

func compressing(env *module.Env) func(http.Handler) http.Handler {
	if env.Config.ExtraConfig[name] != true {
		return nil
	}
	return func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header["Upgrade"] != nil {
				next.ServeHTTP(w, r)
				return
			}
			z := &writer{Writer: request.Writer{ResponseWriter: w}, accepted: r.Method != http.MethodHead && acceptsGzip(r.Header)}
			defer z.release()
			next.ServeHTTP(z, r)
			if z.begin(0); z.zip != nil { // not deferred, because an aborted response must not look whole
				_ = z.zip.Close() // the client may be gone
			}
		})
	}
}

func acceptsGzip(h http.Header) bool {
	for item := range strings.SplitSeq(strings.ToLower(strings.Join(h["Accept-Encoding"], ",")), ",") {
		if coding, weight, _ := strings.Cut(strings.ReplaceAll(item, " ", ""), ";q="); coding == "gzip" {
			return weight == "" || strings.Trim(weight, "0.") != ""
		}
	}
	return false
}

func isCompressible(h http.Header) bool {
	mediaType, _, _ := strings.Cut(strings.ToLower(h.Get("Content-Type")), ";")
	isText := strings.HasPrefix(mediaType, "text/") && mediaType != "text/event-stream" ||
		slices.ContainsFunc([]string{"/json", "+json", "xml", "yaml", "javascript"}, func(end string) bool { return strings.HasSuffix(mediaType, end) })
	return isText && h["Content-Encoding"] == nil && h["Content-Range"] == nil && !httpguts.HeaderValuesContainsToken(h["Cache-Control"], "no-transform")
}

// writer holds the header back until the first write shows the size of the response.
type writer struct {
	request.Writer
	accepted, begun bool
	status          int
	zip             *gzip.Writer // nil unless the response is compressed
}

// WriteHeader implements http.ResponseWriter.
func (w *writer) WriteHeader(status int) { w.status = status }

// begin sends the header once. first is the size of the first write.
func (w *writer) begin(first int) {
	if w.begun {
		return
	}
	w.begun = true
	if h := w.Header(); isCompressible(h) {
		if !httpguts.HeaderValuesContainsToken(h["Vary"], "Accept-Encoding") {
			h["Vary"] = append(slices.Clip(h["Vary"]), "Accept-Encoding")
		}
		if length, _ := strconv.Atoi(h.Get("Content-Length")); w.accepted && first > 0 && max(first, length) >= minBytes && w.acquire() {
			h.Set("Content-Encoding", "gzip")
			h.Del("Content-Length")
			h.Del("Accept-Ranges")
			if tag := h.Get("Etag"); strings.HasPrefix(tag, `"`) { // a strong tag promises the same bytes
				h.Set("Etag", "W/"+tag)
			}
		}
	}
	w.ResponseWriter.WriteHeader(cmp.Or(w.status, http.StatusOK))
}

func (w *writer) acquire() bool {
	select {
	case active <- struct{}{}:
		w.zip = compressors.Get().(*gzip.Writer)
		w.zip.Reset(w.ResponseWriter)
	default:
	}
	return w.zip != nil
}

func (w *writer) release() {
	if w.zip != nil {
		compressors.Put(w.zip)
		<-active
	}
}

// Write implements http.ResponseWriter.
func (w *writer) Write(p []byte) (int, error) {
	if w.begin(len(p)); w.zip != nil {
		return w.zip.Write(p)
	}
	return w.ResponseWriter.Write(p)
}

// Flush implements http.Flusher.
func (w *writer) Flush() {
	if w.begin(0); w.zip != nil {
		_ = w.zip.Flush() // the next write reports it
	}
	w.Writer.Flush()
}
