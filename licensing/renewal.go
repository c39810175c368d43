package licensing

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// saveRenewal stores a verified license that starts later, in place of any other such. The caller holds mu.
func (k *Keeper) saveRenewal(ctx context.Context, token, actor string) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if _, err := state.PutJSON(ctx, k.o.Store, keyRenewal, record{Token: token, Installed: time.Now().UTC(), Actor: actor}); err != nil {
		return fmt.Errorf("save the renewal: %w", err)
	}
	return k.loadRenewal(ctx)
}

// loadRenewal reads the stored renewal. It is verified again when it starts.
func (k *Keeper) loadRenewal(ctx context.Context) error {
	rec, _, err := state.GetJSON[record](ctx, k.o.Store, keyRenewal)
	if errors.Is(err, state.ErrNotFound) {
		k.renewal.Store(nil)
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the stored renewal: %w", err)
	}
	l, err := InspectLicense(rec.Token)
	if err != nil {
		k.log.Error("the stored renewal cannot be read; install it again", "err", err)
		k.renewal.Store(nil)
		return nil
	}
	k.renewal.Store(&l)
	return nil
}

// beginRenewal puts a renewal in force once it has started, unless a license that was issued later
// outlasts it. The caller holds mu.
func (k *Keeper) beginRenewal(ctx context.Context) {
	next := k.renewal.Load()
	if next == nil || time.Now().Before(next.NotBefore) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	var err error
	if !k.current.Load().license.replaces(next) {
		err = k.install(ctx, next.Token, "manager", k.license.accepted)
	}
	if wrong, ok := errors.AsType[*wrongLicense](err); ok {
		k.refused.Inc()
		k.recordEvent(ctx, events.LicenseRefused, "manager", "the renewal: "+wrong.Error())
		err = nil
	}
	if err == nil {
		err = k.o.Store.Delete(ctx, keyRenewal)
	}
	if err != nil {
		k.log.Warn("could not put the renewal in force; retrying", "err", err)
		return
	}
	k.renewal.Store(nil)
}

// replaces reports whether l, which may be nil, makes a renewal obsolete.
func (l *License) replaces(renewal *License) bool {
	if l == nil || l.Plan == PlanCommunity || !l.Issued.After(renewal.Issued) {
		return false
	}
	return l.Expires.IsZero() || !renewal.Expires.IsZero() && !l.Expires.Before(renewal.Expires)
}
