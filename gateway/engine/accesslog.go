package engine

import (
	"encoding/json"
	"log/slog"
	"time"

	"github.com/gin-gonic/gin"
)

// ProbeAddr is the remote address of the node's own probe requests. They are not in the
// access log.
const ProbeAddr = "127.0.0.1:0"

// logAccess writes a line for each request, in gin's form as KrakenD does, or in
// that of the process's log when it is JSON.
func (b *builder) logAccess(r *gin.Engine) {
	w := b.accessWriter()
	if w == nil || b.router.DisableAccessLog {
		return
	}
	c := gin.LoggerConfig{
		Output: w, SkipPaths: b.router.LoggerSkipPaths,
		SkipQueryString: true, // it may hold keys and tokens
		Skip:            func(c *gin.Context) bool { return c.Request.RemoteAddr == ProbeAddr },
	}
	if _, ok := b.log.Handler().(*slog.JSONHandler); ok && w == b.accessLog {
		c.Formatter = accessJSON
	}
	r.Use(gin.LoggerWithConfig(c))
}

func accessJSON(p gin.LogFormatterParams) string {
	line, err := json.Marshal(struct {
		Time    time.Time `json:"time"`
		Level   string    `json:"level"`
		Message string    `json:"msg"`
		Status  int       `json:"status"`
		Seconds float64   `json:"seconds"`
		Client  string    `json:"client"`
		Method  string    `json:"method"`
		Path    string    `json:"path"`
	}{p.TimeStamp, "INFO", "request", p.StatusCode, p.Latency.Seconds(), p.ClientIP, p.Method, p.Path})
	if err != nil {
		return ""
	}
	return string(line) + "\n"
}
