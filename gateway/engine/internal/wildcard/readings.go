package wildcard

import (
	"net/url"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/binnacle-project/binnacle/internal/paths/spelling"
)

// RestParam is the parameter that carries a result of Rest. No parameter of a file can have its name.
const RestParam = "*"

// Readings returns the escaped paths that a check must allow before the request of c is served. They
// are in the order of spelling.Readings.
//
// The router decodes what it matches, so only the rest of a wildcard keeps the client's escapes.
func Readings(c *gin.Context, known spelling.Kept) []string {
	u := c.Request.URL
	escaped := spelling.Path(u)
	if spelling.Normal(escaped, spelling.Kept{}) == escaped && !strings.Contains(u.Path, "%") {
		return []string{escaped}
	}
	rest := restOf(c)
	matched, ok := cutRest(u.Path, rest)
	if !ok { // the router has cleaned the path, or a script has replaced it
		return []string{spelling.Normal(escaped, spelling.Kept{})}
	}
	prefix := spelling.Normal(escaped[:escapedLength(escaped, len(matched))], spelling.Kept{})
	readings := spelling.Readings(prefix+rest, known)
	if strings.Contains(matched, "%") { // with disable_path_decoding, the backend decodes a parameter again
		for _, reading := range spelling.Readings(spelling.WithPath(u, matched).EscapedPath()+rest, known) {
			if !slices.Contains(readings, reading) {
				readings = append(readings, reading)
			}
		}
	}
	return readings
}

// restOf returns what backends get of the path in the client's spelling. It also works for the
// service's script, which runs before RestParam is set.
func restOf(c *gin.Context) string {
	if rest, ok := c.Params.Get(RestParam); ok {
		return rest
	}
	if c.FullPath() == "" { // the catch-all endpoint may take it
		return spelling.Path(c.Request.URL)
	}
	if !strings.Contains(c.FullPath(), "/*") {
		return ""
	}
	rest, _ := Rest(c.Request.URL, c.Params[len(c.Params)-1].Value) // the endpoint refuses an invalid one
	return rest
}

// cutRest removes an escaped rest from the end of a decoded path.
func cutRest(path, rest string) (matched string, ok bool) {
	decoded, _ := url.PathUnescape(rest) // it is validly escaped
	return strings.CutSuffix(path, decoded)
}

// keptEscapes encodes the escapes once more that WithEscapedSlashes keeps. A question mark would
// hide the rest of the path from spelling.Readings.
var keptEscapes = strings.NewReplacer("%2F", "%252F", "%2f", "%252F", "%3F", "%253F", "%3f", "%253F")

// WithEscapedSlashes restores the escaped slashes of rest in the decoded path that ends with it.
func WithEscapedSlashes(path, rest string) string {
	if !strings.Contains(rest, "%2F") && !strings.Contains(rest, "%2f") {
		return path
	}
	matched, ok := cutRest(path, rest)
	if !ok {
		return path
	}
	kept, _ := url.PathUnescape(keptEscapes.Replace(rest)) // it is validly escaped
	return matched + kept
}
