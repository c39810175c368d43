package logs

import (
	"encoding/json"
	"io"
	"os"
	"slices"
	"time"

	"github.com/gin-gonic/gin"
	gelf "github.com/krakend/krakend-gelf/v2"
	gologging "github.com/krakend/krakend-gologging/v2"
	"golang.org/x/term"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/routerblock"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// maxLoggedRequestID bounds the X-Request-Id in a line, in bytes.
const maxLoggedRequestID = 256

// logAccess writes a line for each request, in gin's form as KrakenD does. The lines are
// JSON if the configuration asks for that, or if the process's log is JSON.
func logAccess(env *module.Env, r *gin.Engine) {
	w, asJSON, router := env.AccessLog, asksForJSONAccessLog(env), routerblock.Of(env.Config.ExtraConfig)
	if o := module.Once(env, prepare); o.blocks[gelf.Namespace] != nil {
		w = o
	}
	if w == nil || router.DisableAccessLog {
		return
	}
	if asJSON || env.LogIsJSON && w == env.AccessLog {
		r.Use(jsonAccessLog(w, router.LoggerSkipPaths, router.ServedHealthPaths(env)))
		return
	}
	if f, ok := w.(*os.File); !ok || !term.IsTerminal(int(f.Fd())) { // gin writes colors to a terminal
		r.Use(textAccessLog(w, router.LoggerSkipPaths))
		return
	}
	r.Use(gin.LoggerWithConfig(gin.LoggerConfig{
		Output: w, SkipPaths: router.LoggerSkipPaths,
		SkipQueryString: true, // it may hold keys and tokens
		Skip:            isUnlogged,
	}))
}

// withoutTokens masks JWTs and issued keys. The search for the hashed keys of a file would cost too much for each request.
func withoutTokens(text string) string { return redact.Masker{}.Path(text) }

// isUnlogged reports whether a request is the node's own.
func isUnlogged(c *gin.Context) bool { return request.IsProbe(c) || request.IsRecheck(c) }

// loggedClient returns the client's address. Finding it takes 1 % of a request's CPU time, so it
// takes Lura's result if there is one.
func loggedClient(c *gin.Context) string {
	if t, ok := c.Writer.(*request.Transfer); ok && t.ClientIP != "" {
		return t.ClientIP
	}
	return c.ClientIP()
}

// asksForJSONAccessLog reads access_log_format, a key of KrakenD Enterprise.
func asksForJSONAccessLog(env *module.Env) bool {
	settings, path, _ := env.Block(nil, gologging.Namespace)
	block, _ := settings.(map[string]any)
	format, _ := block["access_log_format"].(string)
	if format != "" && format != "default" && format != "json" {
		env.Warn(path+"/access_log_format", "want default or json; the access log keeps its default format: found %q", format)
	}
	return format == "json"
}

// AccessLine is a line of the JSON access log. Its first fields are those of slog.
type AccessLine struct {
	Time      time.Time     `json:"time"`
	Level     string        `json:"level"`
	Message   string        `json:"msg"`
	Status    int           `json:"status"`
	Seconds   float64       `json:"seconds"`
	Client    string        `json:"client"`
	Consumer  string        `json:"consumer,omitempty"`
	Method    string        `json:"method"`
	Path      string        `json:"path"`
	TraceID   string        `json:"trace_id,omitempty"`
	RequestID string        `json:"request_id,omitempty"`
	Reason    reason.Reason `json:"reason,omitempty"`
	Backend   string        `json:"backend,omitempty"`
}

func jsonAccessLog(w io.Writer, skipped, health []string) gin.HandlerFunc {
	return func(c *gin.Context) {
		start, path := time.Now(), c.Request.URL.Path
		c.Next()
		if isUnlogged(c) || slices.Contains(skipped, path) {
			return
		}
		t, now, id := request.Of(c), time.Now(), c.GetHeader("X-Request-Id")
		line := AccessLine{
			Time: now, Level: "INFO", Message: "request", Status: t.Status(), Seconds: now.Sub(start).Seconds(),
			Client: loggedClient(c), Consumer: t.Consumer, Method: c.Request.Method, Path: withoutTokens(path),
			TraceID: telemetry.TraceID(t), RequestID: withoutTokens(id[:min(len(id), maxLoggedRequestID)]),
		}
		if !slices.Contains(health, path) { // its 503 during a drain is no failure
			f := t.Conclusion(c)
			line.Reason, line.Backend = f.Reason, f.Backend
		}
		_ = json.NewEncoder(w).Encode(&line) // one Write; a log that fails must not fail the request
	}
}
