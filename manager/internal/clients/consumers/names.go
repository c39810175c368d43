package consumers

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
)

const (
	// MaxNames bounds the consumers that are told apart. Further ones count as others.
	MaxNames = 25_000
	// namesFile has a line for each consumer: a CRC-32 of the rest, its number, the time of the
	// report that brought it, and its quoted name.
	namesFile = "names"
	idBytes   = 4
)

var errDamagedNames = errors.New("a line has a wrong checksum")

// consumerID is a consumer's number in this store. 0 stands for the others, as does a number
// without a name.
type consumerID uint32

func idOf[T string | []byte](b T) consumerID {
	return consumerID(binary.BigEndian.Uint32([]byte(b[:idBytes])))
}

func (id consumerID) append(b []byte) []byte { return binary.BigEndian.AppendUint32(b, uint32(id)) }

type entry struct {
	id    consumerID
	since int64 // Unix milliseconds
}

// names is the content of a namesFile.
type names struct {
	byName map[string]entry
	last   consumerID // the highest that was ever used
	dirty  bool       // the file must be rewritten
}

func appendLine(b []byte, name string, e entry) []byte {
	text := fmt.Appendf(nil, "%d %d %q", e.id, e.since, name)
	return fmt.Appendf(b, "%08x %s\n", crc32.ChecksumIEEE(text), text)
}

// readNames returns the intact lines, also with errDamagedNames. A torn last line is no damage,
// because nothing was counted under it.
func readNames(dir string) (names, error) {
	n := names{byName: map[string]entry{}}
	b, err := os.ReadFile(filepath.Join(dir, namesFile))
	if errors.Is(err, os.ErrNotExist) {
		return names{byName: n.byName, dirty: true}, nil
	}
	for line := range bytes.Lines(b) {
		var crc uint32
		var name string
		var e entry
		_, _ = fmt.Sscanf(string(line), "%x %d %d %q", &crc, &e.id, &e.since, &name) // The comparison finds errors.
		if bytes.Equal(appendLine(nil, name, e), line) {
			n.byName[name], n.last = e, max(n.last, e.id)
		} else {
			n.dirty = true
			if bytes.HasSuffix(line, []byte("\n")) {
				err = errDamagedNames
			}
		}
	}
	return n, err
}

func (n *names) writeTo(dir string) error {
	var b []byte
	for name, e := range n.byName {
		b = appendLine(b, name, e)
	}
	return atomicfile.Write(filepath.Join(dir, namesFile), b, 0o600)
}

func (n *names) forget(gone func(string, entry) bool) {
	before := len(n.byName)
	maps.DeleteFunc(n.byName, gone)
	n.dirty = n.dirty || len(n.byName) < before
}

// tidy removes forgotten names from the file in dir, if there is one.
func (n *names) tidy(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, namesFile)); err != nil {
		return nil //nolint:nilerr // There is nothing to tidy.
	}
	return n.save(dir, nil)
}

// save brings the file up to date. added has the lines of the names that are new since the last call.
func (n *names) save(dir string, added []byte) (err error) {
	if n.dirty {
		err = errors.Join(os.MkdirAll(dir, 0o700), n.writeTo(dir))
	} else if len(added) > 0 {
		var f *os.File
		if f, err = os.OpenFile(filepath.Join(dir, namesFile), os.O_WRONLY|os.O_APPEND, 0); err == nil {
			_, err = f.Write(added)
			err = errors.Join(err, f.Sync(), f.Close())
		}
	}
	n.dirty = err != nil
	return err
}

// number replaces the names of a report with their encoded numbers. New names are on disk when it returns.
func (s *Store) number(consumers []string, at time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var added []byte
	for i, name := range consumers {
		e, known := s.names.byName[name]
		if s.erasedLocked(name, at) || s.o.Retention == 0 {
			e = entry{}
		} else if !known && name != "" && len(s.names.byName) < MaxNames {
			s.names.last++
			e = entry{s.names.last, at.UnixMilli()}
			s.names.byName[name], added = e, appendLine(added, name, e)
		}
		consumers[i] = string(e.id.append(nil))
	}
	return s.names.save(s.o.Dir, added)
}

// Names returns the names of all consumers, in any order.
func (s *Store) Names() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.names.byName))
}

// HasCalled reports whether a consumer has ever called one of some groups. Nil stands for all.
func (s *Store) HasCalled(name string, groups []binnacle.Group) (found bool, err error) {
	s.mu.Lock()
	e, known := s.names.byName[name]
	s.mu.Unlock()
	if !known || groups == nil {
		return known, nil
	}
	err = s.use(false, func(db *pebble.DB) error {
		for _, g := range groups {
			_, closer, err := db.Get(usage.AppendString(e.id.append([]byte{kindSeen}), string(g)))
			if err == nil {
				found = true
				return closer.Close()
			} else if !errors.Is(err, pebble.ErrNotFound) {
				return err
			}
		}
		return nil
	})
	return found, err
}

func (s *Store) namesByID() map[consumerID]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	names := make(map[consumerID]string, len(s.names.byName))
	for name, e := range s.names.byName {
		names[e.id] = name
	}
	return names
}
