// Package logs is the module of telemetry/logging, telemetry/logstash and telemetry/gelf, which say
// where the messages of Lura go. It also writes the access log.
package logs

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/VictoriaMetrics/metrics"
	gelf "github.com/krakend/krakend-gelf/v2"
	gologging "github.com/krakend/krakend-gologging/v2"
	logstash "github.com/krakend/krakend-logstash/v2"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/logging"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/luralog"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "telemetry/logging", Library: gologging.Namespace, Levels: module.AtService, IgnoredAt: module.AtBackend, Shape: loggingShape{}, Exact: true,
		Unread: []module.Unread{
			module.Ignore("the access log has no custom format", "access_log_custom_format", "access_log_missing_key_marker"),
			module.Ignore("calls to backends are in traces, and not in a log", "backend"),
		},
		Note:    "applies to the messages of Lura and its modules. Lines are queued, so a slow receiver delays no request. When the queue is full, lines are dropped and counted. `\"access_log_format\": \"json\"` makes the [access log](reasons.md#the-access-log) JSON",
		Preview: module.Reporting,
	}, {
		Name: "telemetry/logstash", Library: logstash.Namespace, Levels: module.AtService,
		Note:    "needs telemetry/logging, as in KrakenD",
		Preview: module.Reporting,
	}, {
		Name: "telemetry/gelf", Library: gelf.Namespace, Levels: module.AtService, Shape: gelfShape{}, Exact: true,
		Note:    "uses the queue of `telemetry/logging`, and also receives the access log",
		Preview: module.Reporting,
	}},
	Setup: func(env *module.Env) { module.Once(env, prepare) },
	Steps: []module.Step{{Phase: module.LogAccess, Router: logAccess}},
}

// maxLogQueue is how many lines wait for a log that is slow or not open yet.
const maxLogQueue = 4096

// logSink is where the logging blocks of a configuration send what Lura and
// the modules say, and the access log. One goroutine opens it and writes to
// it, so that no request waits for a receiver of logs; what the queue cannot
// hold is counted and dropped. Generations with the same blocks share it:
// the modules' loggers are process-wide and would be opened anew at each swap.
type logSink struct {
	log     *slog.Logger
	dropped *metrics.Counter
	queue   chan logLine
	// failed is set when the log could not be opened: the process's own takes
	// the lines then.
	failed atomic.Bool
}

type logLine struct {
	emit func(logging.Logger, string) // nil for a line of the access log
	text string
	mask *redact.Masker // of the generation that wrote it
}

// levels that telemetry/logging knows.
var logLevels = map[string]bool{"DEBUG": true, "INFO": true, "NOTICE": true, "WARNING": true, "ERROR": true, "CRITICAL": true}

// loggingBlocks returns the blocks of a service that are about logs, checked
// and complete; nil without any.
func loggingBlocks(env *module.Env) config.ExtraConfig {
	e := config.ExtraConfig{}
	for _, ns := range []string{gologging.Namespace, logstash.Namespace, gelf.Namespace} {
		if block, ok := env.Config.ExtraConfig[ns].(map[string]any); ok {
			own := map[string]any{} // logstash changes it
			for k, v := range block {
				own[k] = v
			}
			e[ns] = own
		}
	}
	if block, ok := e[gologging.Namespace].(map[string]any); ok {
		level, _ := block["level"].(string)
		switch {
		case level == "":
			block["level"] = "DEBUG" // KrakenD's logger without this module has it
		case !logLevels[strings.ToUpper(level)]:
			_, path, _ := env.Block(nil, gologging.Namespace)
			env.Mistake(path+"/level", "want DEBUG, INFO, WARNING, ERROR or CRITICAL; the gateway logs at INFO: found %q", level)
			block["level"] = "INFO"
		}
	}
	if block, ok := e[gelf.Namespace].(map[string]any); ok {
		if a, _ := block["address"].(string); a == "" {
			_, path, _ := env.Block(nil, gelf.Namespace)
			env.Fault(path, "address is missing: want host:port of the receiver")
		}
	}
	if len(e) == 0 {
		return nil
	}
	return e
}

// put queues a line, or counts it if there is no room.
func (s *logSink) put(l logLine) {
	select {
	case s.queue <- l:
	default:
		s.dropped.Inc()
	}
}

// run opens the log and writes to it until stop is closed and the queue empty.
func (s *logSink) run(blocks config.ExtraConfig, stop <-chan struct{}) {
	access, err := openGELF(blocks)
	if err != nil {
		s.log.Error("the configured GELF receiver is unreachable", "err", err)
	}
	if access != nil {
		defer closeGELF(access)
	}
	var logger logging.Logger
	if _, ok := blocks[gologging.Namespace]; ok {
		if logger, err = openLogger(blocks, access); err != nil {
			s.log.Error("could not open the configured log output; writing its lines to this log instead", "err", err)
		}
	}
	s.failed.Store(logger == nil)
	for {
		select {
		case l := <-s.queue:
			s.write(l, logger, access)
		case <-stop:
			for {
				select {
				case l := <-s.queue:
					s.write(l, logger, access)
				default:
					return
				}
			}
		}
	}
}

func (s *logSink) write(l logLine, logger logging.Logger, access io.Writer) {
	if l.emit == nil {
		l.text = l.mask.Path(l.text) // it has no query, and may be JSON
	} else {
		l.text = l.mask.Header(l.text)
	}
	switch {
	case l.emit == nil && access != nil:
		if _, err := io.WriteString(access, l.text); err != nil {
			s.dropped.Inc()
		}
	case l.emit == nil:
		s.dropped.Inc()
	case logger != nil:
		goLoggingMu.Lock() // another log may be opening
		l.emit(logger, l.text)
		goLoggingMu.Unlock()
	default: // it waited for a log that could not be opened
		s.log.Info(l.text, "source", "lura")
	}
}

// openGELF returns nil without a block.
func openGELF(blocks config.ExtraConfig) (io.Writer, error) {
	if _, ok := blocks[gelf.Namespace]; !ok {
		return nil, nil
	}
	w, err := gelf.NewWriter(blocks)
	if err != nil {
		return nil, err
	}
	return gelfWriter{w}, nil
}

// gelfWriter is a distinct type by which the formatter recognizes GELF output.
type gelfWriter struct{ io.Writer }

func closeGELF(w io.Writer) {
	if c, ok := w.(gelfWriter).Writer.(io.Closer); ok {
		_ = c.Close() // nothing more is sent
	}
}

// goLoggingMu guards the variables of the modules below, which are
// process-wide.
var goLoggingMu sync.Mutex

// goLoggingPattern is the pattern of the module before anybody changed it.
var goLoggingPattern = gologging.DefaultPattern

// openLogger makes the logger of the blocks, as KrakenD does: logstash's where
// there is one, with GELF besides.
//
// Source: krakend-ce, executor.go, LoggerBuilder.
func openLogger(blocks config.ExtraConfig, gelf io.Writer) (l logging.Logger, err error) {
	goLoggingMu.Lock()
	defer goLoggingMu.Unlock()
	defer func() {
		if r := recover(); r != nil { // a custom_format that does not parse
			l, err = nil, fmt.Errorf("open the log: %v", r)
		}
	}()
	gologging.DefaultPattern, gologging.ActivePattern = goLoggingPattern, goLoggingPattern
	_, isLogstash := blocks[logstash.Namespace]
	gologging.SetFormatterSelector(func(w io.Writer) string {
		if _, ok := w.(gelfWriter); ok || isLogstash {
			return "%{message}"
		}
		return gologging.ActivePattern
	})
	var writers []io.Writer
	if gelf != nil {
		writers = append(writers, gelf)
	}
	if isLogstash {
		return logstash.NewLogger(blocks, writers...)
	}
	return gologging.NewLogger(blocks, writers...)
}

type loggingShape struct {
	Level          string `json:"level"`
	Prefix         string `json:"prefix"`
	Syslog         bool   `json:"syslog"`
	SyslogFacility string `json:"syslog_facility"`
	Stdout         bool   `json:"stdout"`
	Format         string `json:"format"`
	CustomFormat   string `json:"custom_format"`
	AccessFormat   string `json:"access_log_format"`
}

type gelfShape struct {
	Address   string `json:"address"`
	EnableTCP bool   `json:"enable_tcp"`
}

// output is the log that a configuration asks for.
type output struct {
	blocks config.ExtraConfig
	mask   redact.Masker
	sink   *logSink // nil until the first request, or without blocks
}

// prepare reads the blocks. Their log is opened once the generation is sure to run: a
// configuration that is refused must not move the log of the one that runs.
func prepare(env *module.Env) *output {
	o := &output{blocks: loggingBlocks(env), mask: env.Mask}
	if len(o.blocks) == 0 {
		return o
	}
	env.OnServe(func() {
		o.sink, _, _ = module.Claim(env, func() (*logSink, func()) {
			s := &logSink{log: env.Log, queue: make(chan logLine, maxLogQueue), dropped: env.Metrics.GetOrCreateCounter("binnacle_gateway_log_lines_dropped_total")}
			stop := make(chan struct{})
			go s.run(o.blocks, stop)
			return s, func() { close(stop) } // the goroutine may be dialing: not waited for
		}, o.blocks)
		env.Lura.Sink.Store(new(luralog.Sink(o.take)))
	})
	return o
}

// take is a luralog.Sink.
func (o *output) take(emit func(logging.Logger, string), text string) bool {
	if o.sink.failed.Load() {
		return false
	}
	o.sink.put(logLine{emit, text, &o.mask})
	return true
}

// Write queues a line of the access log.
func (o *output) Write(p []byte) (int, error) {
	o.sink.put(logLine{text: string(p), mask: &o.mask})
	return len(p), nil
}
