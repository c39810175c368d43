package engine

import (
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/gin-gonic/gin"
)

// formatAccessLine returns gin's default line without colors. It avoids package fmt, which takes
// 3 % of a request's CPU time.
func formatAccessLine(p gin.LogFormatterParams) string {
	switch {
	case p.Latency > time.Minute:
		p.Latency = p.Latency.Truncate(10 * time.Second)
	case p.Latency > time.Second:
		p.Latency = p.Latency.Truncate(10 * time.Millisecond)
	case p.Latency > time.Millisecond:
		p.Latency = p.Latency.Truncate(10 * time.Microsecond)
	}
	latency := p.Latency.String()
	b := append(make([]byte, 0, 256), "[GIN] "...)
	b = p.TimeStamp.AppendFormat(b, "2006/01/02 - 15:04:05")
	b = strconv.AppendInt(append(b, " | "...), int64(p.StatusCode), 10)
	b = append(appendPadding(append(b, " | "...), latency, 8), latency...)
	b = append(appendPadding(append(b, " | "...), p.ClientIP, 15), p.ClientIP...)
	b = appendPadding(append(append(b, " | "...), p.Method...), p.Method, 7)
	b = strconv.AppendQuote(append(b, "  "...), p.Path)
	return string(append(append(b, '\n'), p.ErrorMessage...))
}

// appendPadding appends the spaces that text lacks to fill width characters.
func appendPadding(b []byte, text string, width int) []byte {
	for range width - utf8.RuneCountInString(text) {
		b = append(b, ' ')
	}
	return b
}
