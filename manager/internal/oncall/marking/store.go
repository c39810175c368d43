// Package marking keeps the marks of vital and optional endpoints: those in the control state, and those of the
// manager's flags. Package importance says what they mean.
package marking

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/etag"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
)

const (
	// prefix begins the keys of marks in the control state.
	prefix = "endpoint-marks/"
	// maxMarks bounds the stored marks, and again those of flags.
	maxMarks = 500
)

// Options configure a Store. All but Flags are required.
type Options struct {
	State *state.Store
	// Flags has the values of --mark.
	Flags    []string
	Services func() services.Directory
	Backends func() *backendnames.Directory
	Log      *slog.Logger
}

// A Store is safe for concurrent use.
type Store struct {
	o      Options
	flags  []flagMark
	stored *mirror.Map[record]
	// writing is held while the marks are counted and one is stored.
	writing sync.Mutex
}

// A record is the stored form of a mark.
type record struct {
	Group binnacle.Group `json:"group"`
	importance.Mark
	By string    `json:"by,omitempty"`
	At time.Time `json:"at,omitzero"`

	isFlag bool
}

func (r record) key() string { return url.PathEscape(string(r.Group)) + "/" + url.PathEscape(r.Key()) }

// version is "" unless the mark is stored.
func (r record) version() string {
	if r.Level == "" || r.isFlag {
		return ""
	}
	return etag.Of(r.Route, r.Backend, r.Level)
}

// String returns a mark for the audit log, or "" for the zero value.
func (r record) String() string {
	if r.Level == "" {
		return ""
	}
	return string(r.Level) + " " + r.Subject()
}

// Open reads the marks.
func Open(ctx context.Context, o Options) (*Store, error) {
	flags, err := parseFlags(o.Flags)
	if err != nil {
		return nil, err
	}
	stored, err := mirror.Open[record](ctx, o.State, prefix, o.Log)
	if err != nil {
		return nil, fmt.Errorf("read the marks of endpoints: %w", err)
	}
	return &Store{o: o, flags: flags, stored: stored}, nil
}

// present returns the marks by their keys, under the groups that their services have now. A flag outweighs a stored
// mark, and a group's own mark one from before a rename.
func (s *Store) present() map[string]record {
	stored := s.stored.All()
	all := make(map[string]record, len(stored))
	if len(stored)+len(s.flags) == 0 {
		return all
	}
	d := s.o.Services()
	heirs := d.Heirs()
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		r := stored[key]
		r.Group = heirs.Of(r.Group)
		if _, isTaken := all[r.key()]; (!isTaken || r.key() == key) && r.Check() == nil {
			all[r.key()] = r
		}
	}
	for _, f := range s.flags {
		for _, g := range f.groups(d) {
			r := record{Group: g, Mark: f.Mark, isFlag: true}
			all[r.key()] = r
		}
	}
	return all
}

// Table returns the marks that hold.
func (s *Store) Table() importance.Table {
	all := s.present()
	if len(all) == 0 {
		return importance.Table{}
	}
	return s.tableOf(all)
}

func (s *Store) tableOf(all map[string]record) importance.Table {
	byGroup := map[binnacle.Group][]importance.Mark{}
	for _, r := range all {
		byGroup[r.Group] = append(byGroup[r.Group], r.Mark)
	}
	return importance.NewTable(byGroup, s.o.Backends())
}

// Counts returns how many marks each group has.
func (s *Store) Counts() map[binnacle.Group]int {
	counts := map[binnacle.Group]int{}
	for _, r := range s.present() {
		counts[r.Group]++
	}
	return counts
}

// sorted returns the present marks by group and route.
func (s *Store) sorted() []record {
	return slices.SortedFunc(maps.Values(s.present()), func(a, b record) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Route, b.Route), cmp.Compare(a.Backend, b.Backend))
	})
}

// storedAs returns the records that stand for a mark, also under the former groups of its service.
func (s *Store) storedAs(r record) map[string]record {
	heirs := s.o.Services().Heirs()
	same := maps.Clone(s.stored.All())
	maps.DeleteFunc(same, func(_ string, old record) bool { return heirs.Of(old.Group) != r.Group || old.Key() != r.Key() })
	return same
}

var errTooMany = fmt.Errorf("the manager has %d marks, which is its limit; remove one, or use a prefix", maxMarks)

// write stores a mark in place of those that stand for it. One without a level only removes them.
func (s *Store) write(ctx context.Context, r record) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	changes := map[string]*record{}
	for key := range s.storedAs(r) {
		changes[key] = nil
	}
	if r.Level == "" {
		return s.stored.Write(ctx, changes)
	}
	if len(changes) == 0 && len(s.stored.All()) >= maxMarks {
		return errTooMany
	}
	changes[r.key()] = &r
	return s.stored.Write(ctx, changes)
}
