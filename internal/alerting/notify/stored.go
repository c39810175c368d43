package notify

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"reflect"
	"slices"

	"github.com/binnacle-project/binnacle/api"
)

// This file starts, changes and stops the stored receivers while the others run.

// SetStored replaces the stored receivers. One whose ID stays keeps its conversations, and is not interrupted. A new
// one hears of the alerts that fire. One that cannot be read is left out, and is named in the error.
func (n *Notifier) SetStored(all []Stored) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	var errs []error
	// The removed ones come first, so that their names are free for new ones.
	for _, r := range *n.stored.Load() {
		i := slices.IndexFunc(all, func(s Stored) bool { return s.ID == r.target.storedID })
		isRemoved := i < 0 || !all[i].Removed.IsZero()
		if isRemoved && !r.choices.Load().isRemoved {
			r.unregisterMetrics()
		}
		if i < 0 {
			errs = append(errs, n.dropLocked(r))
		}
	}
	for _, s := range all {
		if err := n.applyLocked(s); err != nil {
			errs = append(errs, fmt.Errorf("receiver %s: %w", s.Settings.Name, err))
		}
	}
	return errors.Join(errs...)
}

// storedReceiver returns the one with an ID, or nil.
func (n *Notifier) storedReceiver(id string) *receiver {
	for _, r := range *n.stored.Load() {
		if r.target.storedID == id {
			return r
		}
	}
	return nil
}

// applyLocked adds a receiver, or changes its choices.
func (n *Notifier) applyLocked(s Stored) error {
	r := n.storedReceiver(s.ID)
	if r != nil && reflect.DeepEqual(r.source, s) {
		return nil
	}
	t, c, err := s.read()
	if err != nil {
		return err
	}
	if r != nil {
		r.source = s
		r.choose(c)
		return nil
	}
	isNamesake := func(other *receiver) bool { return other.name == s.Settings.Name }
	if !c.isRemoved && slices.ContainsFunc(n.listed(), isNamesake) {
		return errors.New("another receiver has its name")
	}
	if r, err = n.openReceiver(s.Settings.Name, t, c); err != nil {
		return err
	}
	r.source, r.added = s, s.Added
	n.updating.Lock()
	defer n.updating.Unlock()
	if n.latest != nil {
		r.update(n.latest)
	}
	n.stored.Store(new(append(slices.Clip(*n.stored.Load()), r)))
	if n.launch != nil {
		n.launch(r)
	}
	return nil
}

// dropLocked stops a receiver, and deletes its queue. forgetRemoved deletes its part of the control state.
func (n *Notifier) dropLocked(r *receiver) error {
	others := slices.DeleteFunc(slices.Clone(*n.stored.Load()), func(other *receiver) bool { return other == r })
	n.stored.Store(&others)
	if stop := n.stops[r]; stop != nil {
		stop()
		delete(n.stops, r)
	}
	if err := os.Remove(r.path()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// IsOwedAnEnd reports whether the stored receiver with an ID has an open conversation.
func (n *Notifier) IsOwedAnEnd(id string) bool {
	r := n.storedReceiver(id)
	if r == nil {
		return false
	}
	for _, e := range r.merged().entries {
		if e.open() {
			return true
		}
	}
	return false
}

// TestSettings sends a test alert to a receiver that need not be stored, and returns the outcome. It returns an error
// only for settings that Check refuses.
func (n *Notifier) TestSettings(ctx context.Context, actor string, s api.ReceiverSettings) (api.AlertReceiver, error) {
	t, c, err := Stored{ID: "test", Settings: s}.read()
	if err != nil {
		return api.AlertReceiver{}, err
	}
	r := n.newReceiver(s.Name, t)
	r.choose(c)
	return n.test(ctx, actor, []*receiver{r})[0], nil
}
