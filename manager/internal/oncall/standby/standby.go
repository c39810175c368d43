// Package standby keeps a restored manager silent until it is known to be the real one. A copy beside the original
// hears no gateway, so it would page for healthy services, and its heartbeat would hide the original's end.
//
// The package only decides. The notifier and the heartbeat ask it.
package standby

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/alerting/notify"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
)

const (
	// file has the record in the data directory, from a restore until the next start.
	file = "restored.json"
	// prefix and key make its key in the control state.
	prefix, key = "restore/", "last"
)

// A record describes the last restore.
type record struct {
	// Mark tells the pages of this manager from those of the original, and of other copies.
	Mark string `json:"mark"`
	// Backup is when the backup was taken.
	Backup   time.Time `json:"backup"`
	IsSilent bool      `json:"silent,omitempty"`
	// Awaited has the groups that were reporting at the backup.
	Awaited []binnacle.Group `json:"awaited,omitempty"`
	// Heard has since when each of those reports to this manager. Their alerts are sent from then on.
	Heard map[binnacle.Group]time.Time `json:"heard,omitempty"`
	// Ended is when the silence ended, if there was one.
	Ended time.Time `json:"ended,omitzero"`
}

// Prepare tells the next start that a data directory was restored from a backup of some time.
func Prepare(dataDir string, backup time.Time, isConfirmed bool) error {
	const markLength = 8

	text, err := json.Marshal(record{Mark: strings.ToLower(rand.Text()[:markLength]), Backup: backup.UTC(), IsSilent: !isConfirmed})
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(dataDir, file), text, 0o600)
}

// Options configure a Standby. All are required.
type Options struct {
	State   *state.Store
	DataDir string
	// Reporting returns the groups that are expected to report.
	Reporting func() []senders.Reporting
	// IsUnreported reports whether the silence of a group is an open incident.
	IsUnreported func(binnacle.Group) bool
	Services     func() services.Directory
	// Record adds a sentence by an actor to the event log.
	Record func(ctx context.Context, actor, message string)
	Log    *slog.Logger
}

// A Standby knows whether its manager is silent. It is safe for concurrent use.
type Standby struct {
	o       Options
	opened  time.Time
	records *mirror.Map[record]
	ending  sync.Mutex
}

// Open reads the record. On the first start after a restore it stores a new one, before any gateway can report.
func Open(ctx context.Context, o Options) (s *Standby, err error) {
	s = &Standby{o: o, opened: time.Now()}
	if err = s.takeFile(ctx); err == nil {
		s.records, err = mirror.Open[record](ctx, o.State, prefix, o.Log)
	}
	if err != nil {
		return nil, fmt.Errorf("read whether the manager was restored: %w", err)
	}
	if s.IsSilent() {
		o.Log.Warn("this manager " + s.Explain())
	}
	return s, nil
}

func (s *Standby) takeFile(ctx context.Context) error {
	path := filepath.Join(s.o.DataDir, file)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	var r record
	if err := json.Unmarshal(text, &r); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	for _, expected := range s.o.Reporting() {
		if r.IsSilent && !s.o.IsUnreported(expected.Group) {
			r.Awaited = append(r.Awaited, expected.Group)
		}
	}
	if _, err := state.PutJSON(ctx, s.o.State, prefix+key, r); err != nil {
		return err
	}
	return os.Remove(path)
}

func (s *Standby) record() record { return s.records.All()[key] }

// IsSilent reports whether the manager must send no heartbeat, and only the alerts of the groups that it has heard.
func (s *Standby) IsSilent() bool { return s.record().IsSilent }

// Voice implements notify.Options.Voice.
func (s *Standby) Voice() notify.Voice {
	r := s.record()
	return notify.Voice{IsSilent: r.IsSilent, Since: r.Ended, Heard: r.Heard, Mark: r.Mark}
}

// missing returns the awaited groups that do not report to this manager.
func (s *Standby) missing() []binnacle.Group {
	reporting := s.o.Reporting()
	return slices.DeleteFunc(slices.Clone(s.record().Awaited), func(g binnacle.Group) bool {
		reports := slices.ContainsFunc(reporting, func(r senders.Reporting) bool {
			return r.Group == g && r.Heard.After(s.opened) && time.Since(r.Heard) < r.SilentAfter
		})
		return reports && !s.o.IsUnreported(g)
	})
}

// Explain returns a sentence about the silence that lacks its subject, or "" if there is none.
func (s *Standby) Explain() string {
	r := s.record()
	if !r.IsSilent {
		return ""
	}
	text := "is silent, because it was restored from a backup of " + r.Backup.Format("2006-01-02 15:04 MST") +
		" and may be a copy. It sends no alerts"
	if len(r.Heard) > 0 {
		text += " but those of " + s.list(slices.Sorted(maps.Keys(r.Heard))) + ","
	}
	text += " and no heartbeats until "
	if missing := s.missing(); len(missing) > 0 {
		text += "it hears from " + s.list(missing) + ", or "
	}
	return text + "an admin runs `binnacle restore confirm`"
}

func (s *Standby) list(groups []binnacle.Group) string {
	var names []string
	directory := s.o.Services()
	for _, g := range groups {
		names = append(names, directory.NameOf(g))
	}
	return services.List(names)
}

// hear ends the silence for some groups, unless it has ended for them.
func (s *Standby) hear(ctx context.Context, groups []binnacle.Group) error {
	s.ending.Lock()
	defer s.ending.Unlock()
	r := s.record()
	heard := map[binnacle.Group]time.Time{}
	for _, g := range groups {
		heard[g] = time.Now().UTC()
	}
	maps.Copy(heard, r.Heard)
	if !r.IsSilent || len(heard) == len(r.Heard) {
		return nil
	}
	r.Heard = heard
	return s.records.Write(state.Urgent(ctx), map[string]*record{key: &r})
}

// end ends the silence, if there is one.
func (s *Standby) end(ctx context.Context, actor, why string) error {
	s.ending.Lock()
	defer s.ending.Unlock()
	r := s.record()
	if !r.IsSilent {
		return nil
	}
	r.IsSilent = false
	r.Awaited = nil
	r.Ended = time.Now().UTC()
	ctx = state.Urgent(ctx) // A full disk must not keep alerts back.
	if err := s.records.Write(ctx, map[string]*record{key: &r}); err != nil {
		return err
	}
	message := "the restored manager now sends alerts and heartbeats, because " + why
	s.o.Log.Info(message)
	s.o.Record(ctx, actor, message)
	return nil
}
