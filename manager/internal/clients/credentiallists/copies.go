package credentiallists

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
)

// copySuffix follows the group in the name of a list's copy.
const copySuffix = ".log"

// saveCopy adds entries to the copy of a group's list. The first call rewrites it.
func (s *Lists) saveCopy(g binnacle.Group, entries []api.Credential) {
	if s.journals[g] == nil {
		s.journals[g] = &credentials.Journal{Path: filepath.Join(s.o.Dir, string(g)+copySuffix)}
	}
	l := s.groups[g] // only the follower changes it
	err := s.journals[g].Save(entries, s.position(g, l.serial), len(l.entries), func() (all []api.Credential) {
		for _, e := range l.entries {
			all = append(all, e.Credential)
		}
		return all
	})
	if err != nil {
		s.o.Log.Error("could not save the copy of a credential list; a restore would lose its newest changes", "group", g, "err", err)
	}
}

// Recover repeats the changes that the copies hold and a restored control state lacks, and
// returns their number. Call it before Run, which overwrites the copies.
func (s *Lists) Recover(ctx context.Context) (recovered int, err error) {
	files, err := os.ReadDir(s.o.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.o.Log.Error("could not list the copies of the credential lists", "err", err)
	}
	for _, f := range files {
		name, ok := strings.CutSuffix(f.Name(), copySuffix)
		if !ok {
			continue
		}
		g := binnacle.Group(name)
		var copied credentials.List
		journal := credentials.Journal{Path: filepath.Join(s.o.Dir, f.Name())}
		at, err := journal.Read(func(entries []api.Credential) { copied.Update(entries) })
		if err != nil {
			s.o.Log.Error("could not fully read the copy of a credential list", "group", g, "err", err)
		}
		if !strings.HasPrefix(at.List, fmt.Sprintf("%s/%s/", s.o.Cluster, g)) {
			continue
		}
		lost := slices.DeleteFunc(copied.Entries(), func(c api.Credential) bool {
			have := s.listLocked(g).entries[keyOf(g, c)]
			return have != nil && !credentials.Supersedes(c, have.Credential)
		})
		if _, err := put(ctx, s.o.Store, g, lost); err != nil {
			return recovered, fmt.Errorf("recover the credential list of group %s: %w", g, err)
		}
		recovered += len(lost)
	}
	if err := s.markRestore(ctx); err != nil {
		return recovered, fmt.Errorf("note the restore for the credential lists: %w", err)
	}
	_, err = s.load(ctx)
	return recovered, err
}
