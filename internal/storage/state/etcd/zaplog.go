package etcd

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"slices"
	"strings"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/binnacle-project/binnacle/internal/storage/diskspace"
)

// harmless are messages of every normal start and stop of an etcd without
// listeners. They would only worry people.
var harmless = map[string]bool{
	"setting up serving from embedded etcd failed.":                                                    true,
	"setting up serving from embedded etcd failed":                                                     true,
	"failed to update storage version":                                                                 true,
	"Failed to detect storage schema version. Please wait till wal snapshot before upgrading cluster.": true,
	// At the very first start there is no version to detect.
	"Failed to detect schema version":                                                      true,
	"simple token is not cryptographically signed":                                         true,
	"Running http and grpc server on single port. This is not recommended for production.": true,
}

// aboutPeers are repeated every few seconds while a member is away. The manager says
// that once, and by name, so they are logged as Debug.
var aboutPeers = []string{
	"TCP streaming connection with remote peer", "peer became inactive", "prober detected unhealthy", "prober found high clock drift",
	"failed to reach the peer URL", "failed to get version", "failed to publish local member", "stopped publish because",
	"ReadIndex response", "read index", "apply request took too long", "dropped internal Raft message",
	"cluster ID mismatch", "failed to send out heartbeat on time",
}

// newZapLogger adapts log for etcd. It lowers Info to Debug, because those messages
// interest only etcd's developers.
func newZapLogger(log *slog.Logger, dir string) *zap.Logger {
	hook := fatalHook{log, dir}
	return zap.New(&zapCore{log: log.With("source", "etcd")}, zap.WithFatalHook(hook), zap.WithPanicHook(hook))
}

// fatalHook handles etcd's fatal errors, such as a full disk. Acknowledged writes are
// on disk, but later ones would be unsafe, so the process exits for its supervisor to
// restart it. During launch, the start fails with an error instead.
type fatalHook struct {
	log *slog.Logger
	dir string
}

func (h fatalHook) OnWrite(entry *zapcore.CheckedEntry, fields []zapcore.Field) {
	if launching() {
		panic(fmt.Sprint(append([]any{entry.Message, " "}, slogAttrs(fields)...)...))
	}
	free, _ := diskspace.Free(h.dir)
	h.log.Error("control state failed, and the process must exit; check the disk, then start again", "cause", entry.Message, "dir", h.dir, "free_bytes", free)
	os.Exit(1)
}

// launching reports whether launch is on the stack of this goroutine, to recover a
// panic.
func launching() bool {
	callers := make([]uintptr, 64)
	frames := runtime.CallersFrames(callers[:runtime.Callers(1, callers)])
	for {
		f, more := frames.Next()
		if strings.HasSuffix(f.Function, "state/etcd.launch") {
			return true
		}
		if !more {
			return false
		}
	}
}

// zapCore is a zapcore.Core on top of slog.
type zapCore struct{ log *slog.Logger }

func slogLevel(l zapcore.Level) slog.Level {
	switch {
	case l <= zapcore.InfoLevel:
		return slog.LevelDebug
	case l == zapcore.WarnLevel:
		return slog.LevelWarn
	}
	return slog.LevelError
}

// Enabled is true for fatal messages in any case: the hook hangs on them.
func (c *zapCore) Enabled(l zapcore.Level) bool {
	return l >= zapcore.DPanicLevel || c.log.Enabled(context.Background(), slogLevel(l))
}

func (c *zapCore) With(fields []zapcore.Field) zapcore.Core {
	return &zapCore{log: c.log.With(slogAttrs(fields)...)}
}

func (c *zapCore) Check(e zapcore.Entry, ce *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if e.Level == zapcore.DebugLevel {
		return ce // At this level etcd logs each value that it stores, and values hold secrets.
	}
	if e.Level == zapcore.WarnLevel && slices.ContainsFunc(aboutPeers, func(s string) bool { return strings.Contains(e.Message, s) }) {
		e.Level = zapcore.DebugLevel
	}
	if c.Enabled(e.Level) && !harmless[e.Message] {
		return ce.AddCore(e, c)
	}
	return ce
}

func (c *zapCore) Write(e zapcore.Entry, fields []zapcore.Field) error {
	c.log.Log(context.Background(), slogLevel(e.Level), e.Message, slogAttrs(fields)...)
	return nil
}

func (c *zapCore) Sync() error { return nil }

func slogAttrs(fields []zapcore.Field) []any {
	enc := zapcore.NewMapObjectEncoder()
	attrs := make([]any, 0, 2*len(fields))
	for _, f := range fields {
		f.AddTo(enc)
		if v, ok := enc.Fields[f.Key]; ok {
			attrs = append(attrs, f.Key, v)
		}
	}
	return attrs
}
