package audit

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
)

// In a manager group, each manager writes only its own log. It keeps a copy of every other log,
// byte for byte, and fetches what it lacks from any manager that has more. So the log of a lost
// manager stays, and also reaches the managers that join later.

const (
	// idFile names a log for good; a manager with a new disk starts another one.
	idFile = "id"
	// copiesDir has a folder for each copy, and nameFile in it has the name of its manager.
	copiesDir, nameFile = "copies", "manager"
	// maxCopies bounds the logs that other managers can make this one keep.
	maxCopies = 256
	// PieceBytes is the most that Read returns, unless one record is longer.
	PieceBytes = 256 << 10
)

var validID = regexp.MustCompile(`^[A-Z2-7]{26}$`)

// A Holding says which files of one log a manager has.
type Holding struct {
	ID      string `json:"id"`
	Manager string `json:"manager"`
	Files   []File `json:"files"` // oldest first
}

// A File is named by the number of its first record.
type File struct {
	First uint64 `json:"first"`
	Size  int64  `json:"size"`
}

// Logs holds a manager's own log and its copies of the others. It is safe for concurrent use.
type Logs struct {
	own source

	fetching sync.Mutex // one Fetch at a time
	mu       sync.Mutex // guards copies
	copies   []source   // only appended to
}

// source is one log with its origin.
type source struct {
	*Log
	id, manager string
}

// OpenLogs opens the copies that lie beside the log of the named manager.
func OpenLogs(own *Log, manager string) (*Logs, error) {
	id, err := os.ReadFile(filepath.Join(own.dir, idFile))
	if errors.Is(err, fs.ErrNotExist) || err == nil && !validID.Match(id) {
		id = []byte(rand.Text())
		err = atomicfile.Write(filepath.Join(own.dir, idFile), id, 0o600)
	}
	if err != nil {
		return nil, fmt.Errorf("identify the audit log: %w", err)
	}
	g := &Logs{own: source{own, string(id), manager}}
	entries, err := os.ReadDir(filepath.Join(own.dir, copiesDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		name, err := os.ReadFile(filepath.Join(own.dir, copiesDir, e.Name(), nameFile))
		if err != nil { // the next Fetch makes it again
			continue
		}
		if _, err := g.addCopy(e.Name(), string(name)); err != nil {
			return nil, err
		}
	}
	return g, nil
}

func (g *Logs) addCopy(id, manager string) (source, error) {
	l := &Log{dir: filepath.Join(g.own.dir, copiesDir, id), keep: g.own.keep, log: g.own.log, anonymous: map[uint64]int64{}}
	err := l.listFiles()
	if have, _ := os.ReadFile(filepath.Join(l.dir, nameFile)); err == nil && string(have) != manager { // a start must work with a full disk
		err = atomicfile.Write(filepath.Join(l.dir, nameFile), []byte(manager), 0o600)
	}
	if n := len(l.files); err == nil && n > 0 {
		var b []byte
		b, err = os.ReadFile(l.path(l.files[n-1]))
		l.size = int64(bytes.LastIndexByte(b, '\n') + 1) // the next piece overwrites an unfinished line
	}
	if err != nil {
		return source{}, fmt.Errorf("open the copy of the audit log of %s: %w", manager, err)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.copies = append(g.copies, source{l, id, manager})
	return g.copies[len(g.copies)-1], nil
}

// all returns the own log, and then the copies by manager.
func (g *Logs) all() []source {
	g.mu.Lock()
	defer g.mu.Unlock()
	return append([]source{g.own}, slices.SortedFunc(slices.Values(g.copies), func(a, b source) int {
		return cmp.Or(strings.Compare(a.manager, b.manager), strings.Compare(a.id, b.id))
	})...)
}

func (g *Logs) find(id string) (source, bool) {
	all := g.all()
	if i := slices.IndexFunc(all, func(s source) bool { return s.id == id }); i >= 0 {
		return all[i], true
	}
	return source{}, false
}

// Managers returns the names of the managers whose logs are here.
func (g *Logs) Managers() (names []string) {
	for _, s := range g.all() {
		names = append(names, s.manager)
	}
	return names
}

// Holdings lists all that Read can return.
func (g *Logs) Holdings() (all []Holding) {
	for _, s := range g.all() {
		h := Holding{ID: s.id, Manager: s.manager}
		files, newest := s.extent()
		for i, first := range files {
			if i == len(files)-1 {
				h.Files = append(h.Files, File{first, newest})
			} else if info, err := os.Stat(s.path(first)); err == nil { // else it was just deleted
				h.Files = append(h.Files, File{first, info.Size()})
			}
		}
		all = append(all, h)
	}
	return all
}

// extent returns the files of a log, and the size of the whole records in the newest one.
func (l *Log) extent() ([]uint64, int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.files), l.size
}

// Read returns whole records of one file, from an offset on.
func (g *Logs) Read(id string, first uint64, offset int64) ([]byte, error) {
	s, ok := g.find(id)
	if !ok {
		return nil, fs.ErrNotExist
	}
	files, newest := s.extent()
	f, err := os.Open(s.path(first))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	length := int64(maxLine)
	if len(files) == 0 || first >= files[len(files)-1] {
		length = min(length, max(0, newest-offset))
	}
	b, err := io.ReadAll(io.NewSectionReader(f, offset, length))
	end := bytes.LastIndexByte(b[:min(len(b), PieceBytes)], '\n')
	if end < 0 {
		end = bytes.IndexByte(b, '\n')
	}
	return b[:end+1], err
}

// Fetch brings the copies up to what another manager holds. read calls that manager's Read.
func (g *Logs) Fetch(ctx context.Context, holdings []Holding, read func(id string, first uint64, offset int64) ([]byte, error)) error {
	g.fetching.Lock()
	defer g.fetching.Unlock()
	var skipped error
	for _, h := range holdings {
		s, ok := g.find(h.ID)
		if !ok {
			if !validID.MatchString(h.ID) || len(g.all()) > maxCopies {
				skipped = fmt.Errorf("the audit log %q of %s has an invalid id, or is one too many", h.ID, h.Manager)
				continue
			}
			var err error
			if s, err = g.addCopy(h.ID, h.Manager); err != nil {
				return err
			}
		}
		for _, f := range h.Files {
			for offset, wanted := s.next(f); wanted && s.Log != g.own.Log; offset, wanted = s.next(f) {
				piece, err := read(h.ID, f.First, offset)
				if err = cmp.Or(err, ctx.Err()); err != nil {
					return err
				}
				if len(piece) == 0 { // the file ends with an unfinished line
					break
				}
				if err := s.extend(f.First, offset, piece); err != nil {
					return fmt.Errorf("copy the audit log of %s: %w", h.Manager, err)
				}
			}
		}
	}
	return skipped
}

// next returns the offset from which a copy lacks f. A copy only grows at its end, so changing
// the original does not change it.
func (l *Log) next(f File) (offset int64, wanted bool) {
	files, size := l.extent()
	if n := len(files); n > 0 && f.First <= files[n-1] {
		return size, f.First == files[n-1] && size < f.Size
	}
	return 0, f.Size > 0
}

// extend writes a piece at the end of a copy.
func (l *Log) extend(first uint64, offset int64, piece []byte) error {
	f, err := os.OpenFile(l.path(first), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(piece, offset)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.size = offset + int64(len(piece))
	if !slices.Contains(l.files, first) {
		l.files = append(l.files, first)
		l.dropOldest()
	}
	return nil
}

// List is Log.List over all logs.
func (g *Logs) List(f Filter) ([]api.AuditRecord, error) {
	return collect(g.Records(context.Background(), f), f.Limit)
}

// Records is Log.Records over all logs. In a group, each record names its manager. Numbers belong to
// one log, so a filter with Before reads only the own one.
func (g *Logs) Records(ctx context.Context, f Filter) iter.Seq2[api.AuditRecord, error] {
	all := g.all()
	if len(all) == 1 || f.Before > 0 {
		return g.own.Records(ctx, f)
	}
	return func(yield func(api.AuditRecord, error) bool) {
		var cursors []*cursor
		for _, s := range all {
			next, stop := iter.Pull2(s.Records(ctx, f))
			defer stop()
			c := &cursor{manager: s.manager, next: next}
			c.advance()
			cursors = append(cursors, c)
		}
		for {
			cursors = slices.DeleteFunc(cursors, func(c *cursor) bool { return !c.hasRecord })
			if len(cursors) == 0 {
				return
			}
			if i := slices.IndexFunc(cursors, func(c *cursor) bool { return c.err != nil }); i >= 0 {
				yield(api.AuditRecord{}, cursors[i].err)
				return
			}
			newest := slices.MaxFunc(cursors, func(a, b *cursor) int { return a.record.Time.Compare(b.record.Time) })
			if !yield(newest.record, nil) {
				return
			}
			newest.advance()
		}
	}
}

// A cursor holds the newest record of a log that has not been yielded.
type cursor struct {
	manager   string
	next      func() (api.AuditRecord, error, bool)
	record    api.AuditRecord
	err       error
	hasRecord bool
}

func (c *cursor) advance() {
	c.record, c.err, c.hasRecord = c.next()
	c.record.Manager = c.manager
}

// Export writes the own log as it is stored, and then each copy. A record of a copy ends with
// two more fields, which name its manager and its log. Verify reads that.
func (g *Logs) Export(w io.Writer) error {
	for i, s := range g.all() {
		to := w
		if i > 0 {
			to = &originWriter{w: w, origin: origin(s.manager, s.id)}
		}
		if err := s.Export(to); err != nil {
			return err
		}
	}
	return nil
}

// Verify checks all logs. First, Last and Head of the verdict are those of the own one.
func (g *Logs) Verify() (api.AuditVerdict, error) { return g.own.verifyExport(g.Export) }
