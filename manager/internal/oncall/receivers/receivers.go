// Package receivers keeps the receivers of alerts, the heartbeat and the address for links that admins set through the
// API. They are control state, so they hold for all managers of a group, and return with a restore.
//
// Package notify checks and runs the receivers, as it does those of flags. Secrets go in, and no response, audit
// record, event, log line or error has them.
package receivers

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting/notify"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/objects"
)

const (
	// receiversPrefix begins the keys of the receivers, which end with their IDs.
	receiversPrefix = "receivers/"
	// maxReceivers bounds the goroutines and the queues.
	maxReceivers = 50
	// removedFor is how long a removed PagerDuty waits for its ends at most. Its key is kept for that time.
	removedFor = 30 * 24 * time.Hour
	// sweepEvery is how often the leader looks for removed receivers that have had all their ends.
	sweepEvery = time.Minute
)

// Options configure a Store. All but Flags and Silence are required.
type Options struct {
	State    *state.Store
	Notifier *notify.Notifier
	Flags    Flags
	// CompleteURL adds the manager's prefix to the address for links, if that has no path.
	CompleteURL func(string) string
	// Silence says why a restored manager uses no receiver, or returns "".
	Silence func() string
	Record  func(context.Context, api.Event)
	Log     *slog.Logger
}

// A Store holds the receivers and the settings. It is safe for concurrent use. Only the leader can change them.
// Errors about a request are of type *api.Problem.
type Store struct {
	o         Options
	receivers *objects.Store[notify.Stored]
	settings  *mirror.Map[settings]

	mu sync.Mutex // orders the changes of settings, and the calls of Notifier.SetStored
}

// Open reads the control state, and gives the receivers to the notifier.
func Open(ctx context.Context, o Options) (s *Store, err error) {
	o.Log = o.Log.With("component", "alerts")
	s = &Store{o: o}
	s.receivers, err = objects.Open(ctx, o.State, objects.Kind[notify.Stored]{
		Prefix: receiversPrefix, Plural: "stored receivers", Limit: maxReceivers, Version: versionOf, Audit: s.record,
		Name: nameOf, Key: func(r notify.Stored) string { return r.ID }, Remains: s.afterRemoval,
	}, o.Log)
	if err != nil {
		return nil, err
	}
	if s.settings, err = mirror.Open[settings](ctx, o.State, settingsPrefix, o.Log); err != nil {
		return nil, fmt.Errorf("read the stored settings of alerts: %w", err)
	}
	if n := len(s.receivers.Present()); o.Flags.Only && n > 0 {
		o.Log.Warn("stored receivers get no alerts, because "+onlyFlag+" is set", "receivers", n)
	}
	s.applyLocked()
	return s, nil
}

// run follows the control state until ctx ends.
func (s *Store) run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.receivers.Run(ctx) })
	wg.Go(func() { s.settings.Run(ctx) })
	sweeps := time.NewTicker(sweepEvery)
	defer sweeps.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.receivers.Changed():
		case <-s.settings.Changed():
		case now := <-sweeps.C:
			s.sweep(ctx, now)
			continue
		}
		s.apply()
	}
}

func (s *Store) apply() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.applyLocked()
}

func (s *Store) applyLocked() {
	if s.o.Flags.Only {
		return
	}
	s.o.Notifier.SetPageURL(s.PageURL())
	zone, _ := notify.ParseZone(s.stored().TimeZone) // One that this manager does not know is nil.
	s.o.Notifier.SetZone(zone)
	if err := s.o.Notifier.SetStored(s.sorted()); err != nil {
		s.o.Log.Error("a stored receiver cannot be used; remove it, and add it again", "err", err)
	}
}

// sweep deletes the removed receivers that are owed nothing.
func (s *Store) sweep(ctx context.Context, now time.Time) {
	if !s.o.State.Leads() || s.o.Flags.Only {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.receivers.DeleteFunc(ctx, func(id string, r notify.Stored) bool {
		age := now.Sub(r.Removed) // A message that was under way at the removal has arrived within sweepEvery.
		return !r.Removed.IsZero() && age >= sweepEvery && (age > removedFor || !s.o.Notifier.IsOwedAnEnd(id))
	})
	if err != nil && ctx.Err() == nil {
		s.o.Log.Warn("could not delete a removed receiver; will retry", "err", err)
	}
}

// sorted returns all receivers, the oldest first.
func (s *Store) sorted() []notify.Stored {
	return slices.SortedFunc(maps.Values(s.receivers.All()), func(a, b notify.Stored) int {
		return cmp.Or(a.Added.Compare(b.Added), cmp.Compare(a.ID, b.ID))
	})
}

// nameOf returns "" for a removed receiver.
func nameOf(r notify.Stored) string {
	if !r.Removed.IsZero() {
		return ""
	}
	return r.Settings.Name
}

func (s *Store) named(name string) (notify.Stored, bool) {
	r, isStored := s.receivers.Present()[name]
	return r, isStored
}

// toChange returns the stored receiver with a name.
func (s *Store) toChange(name string) (notify.Stored, error) {
	if r, ok := s.named(name); ok {
		return r, nil
	}
	for _, r := range s.o.Notifier.Receivers() {
		if r.Name == name {
			return notify.Stored{}, httpkit.Fail(http.StatusConflict, "the receiver %s comes from %s: change that, and restart the manager", name, r.Flag)
		}
	}
	return notify.Stored{}, httpkit.Fail(http.StatusNotFound, "no receiver has that name: `binnacle receivers` lists them")
}

// whyReadOnly says why nothing can be saved, or returns "".
func (s *Store) whyReadOnly() string {
	if s.o.Flags.Only {
		return "the manager runs with " + onlyFlag + ", so only its flags set up alerts"
	}
	return ""
}

func (s *Store) checkWritable() error {
	if why := s.whyReadOnly(); why != "" {
		return httpkit.Fail(http.StatusConflict, "%s", why)
	}
	return nil
}

var (
	validName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,39}$`)
	// nameOfFlag matches the names that receivers of flags have, or would get.
	nameOfFlag = regexp.MustCompile(`^(alertmanager|json|slack|teams|discord|telegram|googlechat|ntfy|pagerduty|email)-\d+$`)
)

// withName returns new settings with a name that is free.
func (s *Store) withName(r api.ReceiverSettings) (api.ReceiverSettings, error) {
	_, isTaken := s.named(r.Name)
	switch {
	case r.Name == "":
		r.Name = r.Format
		for n := 2; s.hasName(r.Name); n++ {
			r.Name = r.Format + "." + strconv.Itoa(n)
		}
	case !validName.MatchString(r.Name):
		return r, httpkit.Fail(http.StatusBadRequest, "name: want up to 40 lower-case letters, digits, dots, hyphens and underscores, such as on-call")
	case nameOfFlag.MatchString(r.Name):
		return r, httpkit.Fail(http.StatusBadRequest, "name: a format with a hyphen and a number is kept for the receivers of flags: choose another")
	case isTaken:
		return r, httpkit.Fail(http.StatusConflict, "name: there is a receiver %s already", r.Name)
	}
	return r, nil
}

func (s *Store) hasName(name string) bool {
	_, ok := s.named(name)
	return ok
}

// check refuses invalid settings, and those of another receiver, which would get each message twice.
func (s *Store) check(ctx context.Context, r api.ReceiverSettings) error {
	if err := notify.Check(r); err != nil {
		return httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	for _, other := range s.receivers.Present() {
		if other.Settings.Name != r.Name && notify.Destination(other.Settings) == notify.Destination(r) {
			return httpkit.Fail(http.StatusConflict, "the receiver %s sends there already: change its filters instead", other.Settings.Name)
		}
	}
	return feature.Require(ctx, feature.ReceiverFormat(r.Format))
}

// withSecrets returns changed settings with the stored secrets that they leave out.
func withSecrets(r, old api.ReceiverSettings) (api.ReceiverSettings, error) {
	r.Name = old.Name
	r.Format = cmp.Or(r.Format, old.Format)
	if notify.SameServer(r, old) {
		r.URL = cmp.Or(r.URL, old.URL)
		r.Key = cmp.Or(r.Key, old.Key)
		r.Password = cmp.Or(r.Password, old.Password)
		return r, nil
	}
	needsNone := r.To != "" && r.User == ""
	if r.URL+r.Key+r.Password == "" && !needsNone {
		return r, httpkit.Fail(http.StatusBadRequest, "another format, server, port, encryption or user needs the URL, the key or the password again")
	}
	return r, nil
}

func newStored(r api.ReceiverSettings, now time.Time) notify.Stored {
	const idLength = 16

	return notify.Stored{ID: strings.ToLower(rand.Text()[:idLength]), Settings: r, Added: now, WeeklySince: now}
}

// edit stores what a function makes of the receiver with a name, and gives all to the notifier. A zero result removes it.
func (s *Store) edit(ctx context.Context, name string, next func() (notify.Stored, error)) (r notify.Stored, err error) {
	defer s.apply()
	err = s.receivers.Change(ctx, target.Kind+" "+target.Name(ctx, name), name, func(map[string]notify.Stored) (map[string]*notify.Stored, error) {
		if r, err = next(); r.ID == "" {
			return map[string]*notify.Stored{name: nil}, err
		}
		return map[string]*notify.Stored{r.Settings.Name: &r}, err
	})
	return r, err
}

// add stores a new receiver.
func (s *Store) add(ctx context.Context, r api.ReceiverSettings) (notify.Stored, error) {
	return s.edit(ctx, r.Name, func() (none notify.Stored, err error) {
		if err := s.checkWritable(); err != nil {
			return none, err
		}
		if r, err = s.withName(notify.Tidy(r)); err != nil {
			return none, err
		}
		return newStored(r, time.Now().UTC()), s.check(ctx, r)
	})
}

// change replaces the settings of a receiver. With another destination, that is a removal and an addition.
func (s *Store) change(ctx context.Context, name string, r api.ReceiverSettings) (notify.Stored, error) {
	return s.edit(ctx, name, func() (stored notify.Stored, err error) {
		if err := s.checkWritable(); err != nil {
			return stored, err
		}
		if stored, err = s.toChange(name); err != nil {
			return stored, err
		}
		if r.Name != "" && r.Name != name {
			return stored, httpkit.Fail(http.StatusBadRequest, "name: it cannot be changed: remove the receiver, and add it again")
		}
		if r, err = withSecrets(notify.Tidy(r), stored.Settings); err != nil {
			return stored, err
		}
		if err := s.check(ctx, r); err != nil {
			return stored, err
		}
		now := time.Now().UTC()
		if notify.Destination(r) != notify.Destination(stored.Settings) {
			return newStored(r, now), nil
		}
		if r.Weekly != stored.Settings.Weekly {
			stored.WeeklySince = now
		}
		stored.Settings = r
		return stored, nil
	})
}

// remove takes a receiver away. It also works while nothing can be saved, since its secret may have leaked.
func (s *Store) remove(ctx context.Context, name string) error {
	_, err := s.edit(ctx, name, func() (none notify.Stored, err error) {
		_, err = s.toChange(name)
		return none, err
	})
	return err
}

// afterRemoval returns what stays of a removed receiver, or nil.
func (s *Store) afterRemoval(r notify.Stored) *notify.Stored {
	if !r.OutlastsRemoval() || s.o.Flags.Only {
		return nil
	}
	r.Removed = time.Now().UTC()
	return &r
}
