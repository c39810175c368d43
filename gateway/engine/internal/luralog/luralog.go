// Package luralog is the logger that Lura and KrakenD's libraries get. It turns their errors during
// a build into faults, and their later messages into lines of the node's log.
package luralog

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/luraproject/lura/v2/logging"

	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/logs/nodelog"
)

// Log is Lura's logger over slog. Lura calls "error" what one request went
// through, so its levels move one down: Error here means that a person should
// act.
//
// While a configuration is built, what Lura logs as an error (an unreadable CA
// file, for instance) is collected: Lura would serve on without it, the engine
// refuses. It is safe for concurrent use.
type Log struct {
	log *slog.Logger
	// Sink takes the lines instead when the configuration has a log of its own.
	Sink atomic.Pointer[Sink]
	// Mask hides the values of references in the names of endpoints and backends. It must be set
	// before the first request.
	Mask redact.Masker

	mu       sync.Mutex
	building bool
	errors   []string
}

// Fatal is what Fatal panics with. Lura expects the process to end; the build
// recovers it instead.
type Fatal struct{ Message string }

func (f Fatal) String() string { return f.Message }

// A Sink writes text with emit, and returns false if its log could not be opened.
type Sink func(emit func(logging.Logger, string), text string) bool

// New returns a Log that collects errors until Built is called.
func New(log *slog.Logger) *Log { return &Log{log: log, building: true} }

func (l *Log) emit(level slog.Level, as func(logging.Logger, string), v []any) {
	if s := l.Sink.Load(); s != nil {
		if line := l.Mask.Name(text(v)); (*s)(as, line) {
			nodelog.Note(l.log, level, line)
			return
		}
	}
	if l.log.Enabled(context.Background(), level) {
		l.log.Log(context.Background(), level, l.Mask.Name(text(v)))
	}
}

func text(v []any) string { return strings.TrimSpace(fmt.Sprintln(v...)) }

// Debug implements logging.Logger.
func (l *Log) Debug(v ...any) { l.emit(slog.LevelDebug, asDebug, v) }

// Info implements logging.Logger.
func (l *Log) Info(v ...any) { l.emit(slog.LevelDebug, asInfo, v) }

// Warning implements logging.Logger.
func (l *Log) Warning(v ...any) { l.emit(slog.LevelInfo, asWarning, v) }

// Error implements logging.Logger.
func (l *Log) Error(v ...any) {
	if !l.collect(v) {
		l.emit(slog.LevelWarn, asError, v)
	}
}

// Critical implements logging.Logger.
func (l *Log) Critical(v ...any) {
	if !l.collect(v) {
		l.emit(slog.LevelError, asCritical, v)
	}
}

// Lura's levels, for a log of the configuration's own.
func asDebug(l logging.Logger, text string)    { l.Debug(text) }
func asInfo(l logging.Logger, text string)     { l.Info(text) }
func asWarning(l logging.Logger, text string)  { l.Warning(text) }
func asError(l logging.Logger, text string)    { l.Error(text) }
func asCritical(l logging.Logger, text string) { l.Critical(text) }

// Fatal implements logging.Logger.
func (l *Log) Fatal(v ...any) { panic(Fatal{text(v)}) }

func (l *Log) collect(v []any) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.building {
		l.errors = append(l.errors, text(v))
	}
	return l.building
}

// DrainErrors returns the errors collected since the last call.
func (l *Log) DrainErrors() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	errs := l.errors
	l.errors = nil
	return errs
}

// Built stops collecting errors.
func (l *Log) Built() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.building = false
}
