// Package marking keeps the marks of vital and optional endpoints: those in the control state, and those of the
// manager's flags. Package importance says what they mean.
package marking

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/etag"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/objects"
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
	stored *objects.Store[record]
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
	stored, err := objects.Open(ctx, o.State, objects.Kind[record]{
		Prefix: prefix, Plural: "marks", Limit: maxMarks, Version: record.version, Name: record.key,
		Group: func(r *record) *binnacle.Group { return &r.Group }, Services: o.Services,
		Audit: func(ctx context.Context, _ string, old, changed record) {
			feature.Changed(ctx, "mark", old.String(), changed.String())
		},
	}, o.Log)
	return &Store{o: o, flags: flags, stored: stored}, err
}

// present returns the marks by their keys. A flag outweighs a stored mark.
func (s *Store) present() map[string]record {
	all := s.stored.Present()
	maps.DeleteFunc(all, func(_ string, r record) bool { return r.Check() != nil })
	if len(s.flags) == 0 {
		return all
	}
	d := s.o.Services()
	for _, f := range s.flags {
		for _, g := range objects.GroupsOf(d, f.choice) {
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

// put stores a mark for the caller of ctx. One without a level is removed.
func (s *Store) put(ctx context.Context, r record) error {
	stored := &r
	if r.Level == "" {
		stored = nil
	}
	return s.stored.Put(ctx, "the mark of "+r.Subject()+" in "+s.o.Services().Describe(r.Group), r.key(), r.Group, stored)
}

// RenameBackend implements backendnames.Follower. A mark that the new name has already stays as it is.
func (s *Store) RenameBackend(ctx context.Context, from, to string) (moved []string, _ error) {
	err := s.stored.Rewrite(ctx, func(present map[string]record) (map[string]*record, error) {
		changes := map[string]*record{}
		for _, key := range slices.Sorted(maps.Keys(present)) {
			r := present[key]
			if !strings.EqualFold(r.Backend, from) {
				continue
			}
			changes[key] = nil
			r.Backend = to
			if _, exists := present[r.key()]; !exists || r.key() == key {
				changes[r.key()] = &r
				moved = append(moved, "the mark of "+r.Subject())
			}
		}
		return changes, nil
	})
	if err != nil {
		return nil, err
	}
	return moved, nil
}
