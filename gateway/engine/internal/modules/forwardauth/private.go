package forwardauth

import (
	"maps"
	"net/http"
	"regexp"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/authorizer"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
)

// A shared cache that stores a response with a session cookie gives that session to other users.

// keepingPrivate lets passCookies mark a response, after all other steps have set its headers.
func keepingPrivate(env *module.Env) func(http.Handler) http.Handler {
	if len(env.Everywhere(name)) == 0 {
		return nil
	}
	return func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			next.ServeHTTP(&privateWriter{Writer: request.Writer{ResponseWriter: w}}, r)
		})
	}
}

// passCookies adds the cookies of an answer to the response, which then is private.
func passCookies(c *gin.Context, a *authorizer.Answer) {
	if a.Header["Set-Cookie"] == nil {
		return
	}
	copyHeaders(c.Writer.Header(), a.Header, "Set-Cookie")
	if w, ok := request.FindWriter[*privateWriter](c.Writer); ok {
		w.private = true
	}
}

type privateWriter struct {
	request.Writer
	private bool
}

// WriteHeader marks the response just before its header goes out; gin always calls it.
func (w *privateWriter) WriteHeader(status int) {
	if w.private {
		markPrivate(w.Header())
	}
	w.ResponseWriter.WriteHeader(status)
}

// cacheDirective matches a directive of Cache-Control. Its group is the name.
var cacheDirective = regexp.MustCompile(`([^\s,=]+)(?:=(?:"[^"]*"|[^\s,]*))?`)

// markPrivate forbids shared caches to store a response. What the browser may do stays the same.
func markPrivate(h http.Header) {
	directives := []string{"private"}
	for _, match := range cacheDirective.FindAllStringSubmatch(strings.Join(h["Cache-Control"], ","), -1) {
		if !hasName([]string{"public", "private", "s-maxage"}, match[1]) {
			directives = append(directives, match[0])
		}
	}
	h.Set("Cache-Control", strings.Join(directives, ", "))
	// Proxies obey these headers in place of Cache-Control.
	maps.DeleteFunc(h, func(name string, _ []string) bool {
		return strings.HasSuffix(name, "-Cache-Control") || name == "Surrogate-Control" || name == "X-Accel-Expires"
	})
}
