package nodelog

import (
	"context"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

const (
	// maxCaptured is how many different lines of each level a Capture holds.
	maxCaptured = 50
	// maxRaw is the length at which a Capture cuts a message. It exceeds maxMessage because
	// masking, which comes later, needs to see whole secrets.
	maxRaw = 4 << 10
	// overflow stands for the lines that a Capture had no room for.
	overflow = "too many different lines at once; see the node's own log for the rest"
)

// Capture holds the warnings and errors of one process until the agent takes them. They
// are not masked yet. It is safe for concurrent use.
type Capture struct {
	source string

	mu      sync.Mutex // guards what follows
	lines   []api.LogLine
	indexes map[string]map[string]int // into lines, by level and message
}

// NewCapture returns a Capture for the lines of a source.
func NewCapture(source string) *Capture {
	return &Capture{source: source, indexes: map[string]map[string]int{api.LogWarning: {}, api.LogError: {}}}
}

func (c *Capture) add(at time.Time, level, message string) {
	if len(message) > maxRaw { // cut between words, because half a secret would not be masked
		message = message[:max(strings.LastIndexAny(message[:maxRaw], " \n"), 0)] + ellipsis
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	index := c.indexes[level]
	i, ok := index[message]
	if !ok && len(index) >= maxCaptured {
		message = overflow
		i, ok = index[message]
	}
	if !ok {
		i, index[message] = len(c.lines), len(c.lines)
		c.lines = append(c.lines, api.LogLine{First: at, Level: level, Source: c.source, Message: message})
	}
	c.lines[i].Last = at
	c.lines[i].Count++
}

// Take returns the lines since the last call.
func (c *Capture) Take() []api.LogLine {
	c.mu.Lock()
	defer c.mu.Unlock()
	lines := c.lines
	c.lines = nil
	for _, index := range c.indexes {
		clear(index)
	}
	return lines
}

// AddOutput takes a line that another program wrote, if it names a level of warning or above.
func (c *Capture) AddOutput(line []byte) {
	if level := levelOf(line); level != "" {
		c.add(time.Now(), level, strings.TrimSpace(colors.ReplaceAllString(string(line), "")))
	}
}

var (
	colors = regexp.MustCompile("\x1b\\[[0-9;]*m")
	// levelWord matches the level in the usual text and JSON formats, but no part of a URL.
	levelWord = regexp.MustCompile(`(?i)(?:^|[\s\["]|level=|\x1b\[[0-9;]*m)` +
		`(?:(warn|warning)|(error|crit|critical|alert|emerg|fatal|panic)|trace|debug|info|notice|gin)(?:$|[\s\]":\x1b])`)
)

// levelOf returns the first level that the beginning of line names, or "" if there is none
// or it is below warning. "[GIN]" starts a line of KrakenD's access log.
func levelOf(line []byte) string {
	switch m := levelWord.FindSubmatch(line[:min(len(line), 120)]); {
	case m != nil && m[1] != nil:
		return api.LogWarning
	case m != nil && m[2] != nil:
		return api.LogError
	}
	return ""
}

// Tee returns a logger that writes to log, and also captures the warnings and errors.
func (c *Capture) Tee(log *slog.Logger) *slog.Logger {
	return slog.New(teeHandler{Handler: log.Handler(), capture: c})
}

// Output returns the handler that writes the lines of log, which may be from Tee.
func Output(log *slog.Logger) slog.Handler {
	if h, ok := log.Handler().(teeHandler); ok {
		return h.Handler
	}
	return log.Handler()
}

// Note captures a line that goes to another log, if log is from Tee. It writes nothing.
func Note(log *slog.Logger, level slog.Level, message string) {
	if h, ok := log.Handler().(teeHandler); ok {
		h.note(slog.NewRecord(time.Now(), level, message, 0))
	}
}

type teeHandler struct {
	slog.Handler
	capture *Capture
	attrs   []byte // of WithAttrs, formatted
}

// Handle implements slog.Handler.
func (h teeHandler) Handle(ctx context.Context, r slog.Record) error {
	h.note(r)
	return h.Handler.Handle(ctx, r)
}

func (h teeHandler) note(r slog.Record) {
	if r.Level >= slog.LevelWarn {
		level := api.LogWarning
		if r.Level >= slog.LevelError {
			level = api.LogError
		}
		text := append(make([]byte, 0, 512), r.Message...)
		for a := range r.Attrs {
			text = appendAttr(text, a)
		}
		h.capture.add(r.Time, level, string(append(text, h.attrs...)))
	}
}

// WithAttrs implements slog.Handler.
func (h teeHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	text := append([]byte(nil), h.attrs...)
	for _, a := range attrs {
		text = appendAttr(text, a)
	}
	return teeHandler{h.Handler.WithAttrs(attrs), h.capture, text}
}

// WithGroup implements slog.Handler. Captured lines leave the names of groups out.
func (h teeHandler) WithGroup(name string) slog.Handler {
	return teeHandler{h.Handler.WithGroup(name), h.capture, h.attrs}
}

// appendAttr appends " key=value". It leaves out the attributes that only say which part of
// the process speaks.
func appendAttr(text []byte, a slog.Attr) []byte {
	if a.Key == "component" || a.Key == "part" {
		return text
	}
	text = append(append(append(text, ' '), a.Key...), '=')
	value := a.Value.Resolve().String()
	if value == "" || strings.ContainsAny(value, " \n") {
		value = `"` + value + `"` // not escaped, so that secrets keep a form that the agent knows
	}
	return append(text, value...)
}
