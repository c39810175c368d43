// Package startlog suppresses one log line of the metrics library. If the kernel has
// no pressure stall information, the library says so during initialization. That
// line would precede the output of every command, and break JSON logs.
//
// This package must be initialized before the library. Go picks the first ready
// package by import path, and this one is ready earlier because it imports little
// besides log. Import it for its side effect:
//
//	import _ "github.com/binnacle-project/binnacle/cmd/internal/startlog"
package startlog

import (
	"bytes"
	"io"
	"log"
	"os"
)

// notice identifies the line to suppress.
const notice = "disable exposing PSI metrics"

func init() { log.SetOutput(filter{os.Stderr}) }

// filter drops the notice and passes everything else on. Package log calls Write
// once per line.
type filter struct{ w io.Writer }

func (f filter) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(notice)) {
		return len(line), nil
	}
	return f.w.Write(line)
}
