package worker

import (
	"bufio"
	"io"
	"os"
	"strings"

	"github.com/binnacle-project/binnacle/internal/logs/nodelog"
)

const (
	// maxLine is how much of a line is remembered; all of it is passed on.
	maxLine = 1 << 10
	// lastLines is how many lines count as the last words of a program without a
	// panic: what follows the reason is mostly a good-bye.
	lastLines = 3
)

// passOn copies what a program writes from in to out until it ends, and keeps its
// last words in file. Its warnings and errors also go to lines.
func passOn(in io.Reader, out io.Writer, file string, lines *nodelog.Capture) (code int) {
	var w lastWords
	r := bufio.NewReaderSize(in, 64<<10)
	for startsLine := true; ; {
		part, err := r.ReadSlice('\n')
		out.Write(part) //nolint:errcheck // the program must not wait for a reader that is gone
		w.add(part)
		if startsLine {
			lines.AddOutput(part)
		}
		startsLine = err == nil
		if err != nil && err != bufio.ErrBufferFull {
			break
		}
	}
	if err := os.WriteFile(file, []byte(w.String()), 0o600); err != nil {
		return 1
	}
	return 0
}

// lastWords remembers why a program ended: its panic, else its last lines.
type lastWords struct {
	line  strings.Builder // the one that has begun
	panic string
	last  []string
}

func (w *lastWords) add(part []byte) {
	w.line.Write(part[:min(len(part), max(maxLine-w.line.Len(), 0))])
	if len(part) == 0 || part[len(part)-1] != '\n' {
		return
	}
	w.endLine()
}

func (w *lastWords) endLine() {
	line := strings.TrimSpace(strings.ToValidUTF8(w.line.String(), "?"))
	w.line.Reset()
	switch {
	case line == "":
	case w.panic == "" && (strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ")):
		w.panic = line
	default:
		w.last = append(w.last[max(len(w.last)-lastLines+1, 0):], line)
	}
}

// String returns them in one line.
func (w *lastWords) String() string {
	w.endLine()
	if w.panic != "" {
		return w.panic
	}
	return strings.Join(w.last, "; ")
}
