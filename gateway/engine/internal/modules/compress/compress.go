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
	// tagEnd ends the strong ETag of a compressed response, whose bytes are not those of the backend.
	// A weak tag would never satisfy If-Match.
	tagEnd = `-gz.b"`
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
			z.cached = strings.Join(r.Header["If-None-Match"], ",")
			restoreTags(r.Header)
			defer z.release()
			next.ServeHTTP(z, r)
			z.begin(0)
			if z.zip != nil { // not deferred, because an aborted response must not look whole
				_ = z.zip.Close() // the client may be gone
			}
		})
	}
}

// restoreTags gives conditions the tags that backends know. If-Range keeps its own, because
// a range cannot continue compressed bytes.
func restoreTags(h http.Header) {
	for _, name := range []string{"If-Match", "If-None-Match"} {
		for i, tags := range h[name] {
			h[name][i] = strings.ReplaceAll(tags, tagEnd, `"`)
		}
	}
}

// compressedTag returns the ETag that a response has once it is compressed.
func compressedTag(tag string) string {
	if !strings.HasPrefix(tag, `"`) {
		return tag
	}
	return strings.TrimSuffix(tag, `"`) + tagEnd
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
	cached          string       // the tags of If-None-Match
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
	h, unmodified := w.Header(), w.status == http.StatusNotModified
	if unmodified || isCompressible(h) { // a 304 does not say what its type is
		if !httpguts.HeaderValuesContainsToken(h["Vary"], "Accept-Encoding") {
			h["Vary"] = append(slices.Clip(h["Vary"]), "Accept-Encoding")
		}
		if length, _ := strconv.Atoi(h.Get("Content-Length")); w.accepted && first > 0 && max(first, length) >= minBytes && w.acquire() {
			h.Set("Content-Encoding", "gzip")
			for _, ofBytes := range []string{"Content-Length", "Accept-Ranges", "Content-Digest", "Repr-Digest", "Digest", "Content-Md5"} {
				delete(h, ofBytes)
			}
		}
		if tag := compressedTag(h.Get("Etag")); tag != "" && (w.zip != nil || unmodified && strings.Contains(w.cached, tag)) {
			h.Set("Etag", tag)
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
	w.begin(len(p))
	if w.zip != nil {
		return w.zip.Write(p)
	}
	return w.ResponseWriter.Write(p)
}

// Flush implements http.Flusher.
func (w *writer) Flush() {
	w.begin(0)
	if w.zip != nil {
		_ = w.zip.Flush() // the next write reports it
	}
	w.Writer.Flush()
}
