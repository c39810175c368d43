package audit

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
)

const (
	// fileBytes is the size at which the log begins a new file.
	fileBytes = 4 << 20
	// DefaultKeepBytes holds about a million records.
	DefaultKeepBytes = 512 << 20
	// maxText bounds a text that callers chose, such as a name or a path.
	maxText   = 1 << 10
	extension = ".jsonl"
)

// Options say where the log is kept.
type Options struct {
	// Dir is the log's own folder, created if it is missing.
	Dir string
	// KeepBytes is the size beyond which the oldest files are deleted; 0 means
	// DefaultKeepBytes. Refused calls without a login do not count.
	KeepBytes int64
	// Known is a head of the log that another place remembers, such as the
	// control state. A log that does not contain it was cut or rewritten.
	Known Head
	Log   *slog.Logger
}

// Head is the place in the chain after a record. The zero value is the place
// before the first one.
type Head struct {
	Seq  uint64 `json:"seq"`
	Hash string `json:"hash"`
}

// Log is an open audit log. It is safe for concurrent use.
type Log struct {
	dir   string
	keep  int64
	known Head
	log   *slog.Logger

	mu    sync.Mutex // guards what follows
	file  *os.File   // the newest
	size  int64      // of file
	head  Head       // after the last record
	files []uint64   // the first record of each file, oldest first

	anonymous map[uint64]int64 // results of anonymousBytes
}

// Open opens or creates the log in o.Dir. It quarantines an unfinished last line, as
// left by a power failure, and continues after the last whole record.
func Open(o Options) (*Log, error) {
	l := &Log{dir: o.Dir, keep: o.KeepBytes, known: o.Known, log: o.Log, anonymous: map[uint64]int64{}}
	if l.keep <= 0 {
		l.keep = DefaultKeepBytes
	}
	if l.log == nil {
		l.log = slog.New(slog.DiscardHandler)
	}
	if err := l.load(); err != nil {
		return nil, fmt.Errorf("open the audit log in %s: %w", o.Dir, err)
	}
	return l, nil
}

// listFiles creates the log's folder if needed, and finds its files.
func (l *Log) listFiles() error {
	if err := os.MkdirAll(l.dir, 0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(l.dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		name, ok := strings.CutSuffix(e.Name(), extension)
		first, err := strconv.ParseUint(name, 10, 64)
		if ok && err == nil {
			l.files = append(l.files, first)
		}
	}
	slices.Sort(l.files)
	return nil
}

func (l *Log) load() error {
	err := l.listFiles()
	if err != nil {
		return err
	}
	if len(l.files) == 0 {
		return l.begin(1)
	}
	last := l.files[len(l.files)-1]
	l.file, err = os.OpenFile(l.path(last), os.O_RDWR|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	if err := l.resume(last); err != nil {
		return errors.Join(err, l.file.Close())
	}
	return nil
}

// resume finds the end of the newest file.
func (l *Log) resume(first uint64) error {
	b, err := io.ReadAll(l.file)
	if err != nil {
		return err
	}
	whole := bytes.LastIndexByte(b, '\n') + 1
	if rest := b[whole:]; len(rest) > 0 {
		aside := l.path(first) + ".unfinished"
		if err := atomicfile.Write(aside, rest, 0o600); err != nil {
			return err
		}
		if err := l.file.Truncate(int64(whole)); err != nil {
			return err
		}
		l.log.Warn("moved an unfinished audit record aside", "file", aside, "bytes", len(rest))
	}
	l.size = int64(whole)
	l.head.Seq = first - 1
	lines := bytes.Split(bytes.TrimSuffix(b[:whole], []byte("\n")), []byte("\n"))
	for i, line := range slices.Backward(lines) {
		if len(line) == 0 {
			continue
		}
		if r, err := open(line); err == nil {
			l.head = Head{r.Seq, r.Hash}
			return nil
		}
		// Continue the chain from the damaged record, so that Verify still finds the
		// damage and can check the new records against each other.
		l.log.Error("a record of the audit log was changed: `binnacle audit verify` names it", "file", l.path(first), "line", i+1)
		l.head = Head{first + uint64(i), hashOf(line)}
		return nil
	}
	if n := len(l.files); n > 1 { // the newest file has no record yet
		return l.headOf(l.files[n-2])
	}
	return nil
}

// headOf sets head to the last record of an older file.
func (l *Log) headOf(first uint64) error {
	b, err := os.ReadFile(l.path(first))
	if err != nil {
		return err
	}
	b = bytes.TrimSuffix(b, []byte("\n"))
	if r, err := open(b[bytes.LastIndexByte(b, '\n')+1:]); err == nil {
		l.head = Head{r.Seq, r.Hash}
	}
	return nil
}

func (l *Log) path(first uint64) string {
	return filepath.Join(l.dir, fmt.Sprintf("%020d%s", first, extension))
}

// begin opens the file whose first record is first. The caller holds mu, or is
// Open.
func (l *Log) begin(first uint64) error {
	f, err := os.OpenFile(l.path(first), os.O_WRONLY|os.O_CREATE|os.O_EXCL|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	if err := atomicfile.SyncDir(l.dir); err != nil {
		return errors.Join(err, f.Close())
	}
	if l.file != nil {
		if err := l.file.Close(); err != nil {
			l.log.Warn("could not close an audit log file", "err", err)
		}
	}
	l.file, l.size = f, 0
	l.files = append(l.files, first)
	return nil
}

// Append writes r under the next number and returns it as written. When it
// returns nil, the record is on disk. Seq, Prev and Hash are set here, and Time
// where it is zero.
func (l *Log) Append(r api.AuditRecord) (api.AuditRecord, error) {
	if r.Time.IsZero() {
		r.Time = time.Now()
	}
	r.Time, r.Manager = r.Time.UTC(), ""
	r.Description, r.Change = "", ""
	r.Actor, r.Target, r.Reason = clip(r.Actor), clip(r.Target), clip(r.Reason)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.file == nil {
		return r, errors.New("append to the audit log: it is closed")
	}
	r.Seq, r.Prev = l.head.Seq+1, l.head.Hash
	line, hash, err := seal(r)
	if err != nil {
		return r, fmt.Errorf("append to the audit log: %w", err)
	}
	if l.size > 0 && l.size+int64(len(line)) > fileBytes {
		if err := l.begin(r.Seq); err != nil {
			return r, fmt.Errorf("begin a file of the audit log: %w", err)
		}
		l.dropOldest()
	}
	if err := l.write(line); err != nil {
		return r, fmt.Errorf("append to the audit log: %w", err)
	}
	r.Hash = hash
	l.head = Head{r.Seq, hash}
	return r, nil
}

// write adds a whole line, or leaves the file as it was.
func (l *Log) write(line []byte) error {
	_, err := l.file.Write(line)
	if err == nil {
		err = l.file.Sync()
	}
	if err != nil {
		return errors.Join(err, l.file.Truncate(l.size))
	}
	l.size += int64(len(line))
	return nil
}

// Close closes the newest file.
func (l *Log) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.file == nil {
		return nil
	}
	err := l.file.Close()
	l.file = nil
	return err
}

// Head returns the number and hash of the last record.
func (l *Log) Head() Head {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.head
}

func clip(s string) string {
	if len(s) <= maxText {
		return s
	}
	return strings.ToValidUTF8(s[:maxText], "") + "…"
}
