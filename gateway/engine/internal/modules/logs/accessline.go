package logs

import (
	"io"
	"slices"
	"strconv"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/gin-gonic/gin"
)

// lineBuffers have room for a usual line of the access log.
var lineBuffers = sync.Pool{New: func() any { return new([512]byte) }}

// textAccessLog is gin's logger without colors and query strings. It avoids package fmt, which
// takes 3 % of a request's CPU time.
func textAccessLog(w io.Writer, skipped []string) gin.HandlerFunc {
	return func(c *gin.Context) {
		start, path := time.Now(), c.Request.URL.Path
		c.Next()
		if isUnlogged(c) || slices.Contains(skipped, path) {
			return
		}
		buf := lineBuffers.Get().(*[512]byte)
		defer lineBuffers.Put(buf)
		_, _ = w.Write(appendAccessLine(buf[:0], c, withoutTokens(path), start)) // a log that fails must not fail the request
	}
}

func appendAccessLine(b []byte, c *gin.Context, path string, start time.Time) []byte {
	now := time.Now()
	took := now.Sub(start)
	switch {
	case took > time.Minute:
		took = took.Truncate(10 * time.Second)
	case took > time.Second:
		took = took.Truncate(10 * time.Millisecond)
	case took > time.Millisecond:
		took = took.Truncate(10 * time.Microsecond)
	}
	latency, client, method := took.String(), loggedClient(c), c.Request.Method
	b = now.AppendFormat(append(b, "[GIN] "...), "2006/01/02 - 15:04:05")
	b = strconv.AppendInt(append(b, " | "...), int64(c.Writer.Status()), 10)
	b = append(appendPadding(append(b, " | "...), latency, 8), latency...)
	b = append(appendPadding(append(b, " | "...), client, 15), client...)
	b = appendPadding(append(append(b, " | "...), method...), method, 7)
	b = strconv.AppendQuote(append(b, "  "...), path)
	return append(append(b, '\n'), c.Errors.ByType(gin.ErrorTypePrivate).String()...)
}

// appendPadding appends the spaces that text lacks to fill width characters.
func appendPadding(b []byte, text string, width int) []byte {
	for range width - utf8.RuneCountInString(text) {
		b = append(b, ' ')
	}
	return b
}
