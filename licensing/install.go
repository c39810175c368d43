package licensing

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
)

// Install verifies a license and puts it in force, or keeps it until it starts.
// An invalid license changes nothing,
// and yields an *api.Problem with status 422, the reason and advice. actor is named in
// the event.
func (k *Keeper) Install(ctx context.Context, token, actor string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	err := k.install(ctx, trimToken(token), actor, k.license.accepted)
	var wrong *wrongLicense
	if !errors.As(err, &wrong) {
		return err
	}
	if !wrong.begin.IsZero() {
		return k.saveRenewal(ctx, trimToken(token), actor)
	}
	k.refused.Inc()
	k.recordEvent(ctx, events.LicenseRefused, actor, wrong.Error())
	return &api.Problem{Title: "License rejected", Status: http.StatusUnprocessableEntity, Detail: wrong.Error()}
}

// wrongLicense marks an error caused by the license, not by the manager.
type wrongLicense struct {
	err error
	// begin is when a license that is only not valid yet will be; else zero.
	begin time.Time
}

func (w *wrongLicense) Error() string { return w.err.Error() }
func (w *wrongLicense) Unwrap() error { return w.err }

// install stores token durably, then puts it in force. fileHash is the hash of the
// license file at this time. The caller holds mu.
func (k *Keeper) install(ctx context.Context, token, actor, fileHash string) error {
	l, err := ParseLicense(token, k.trusted(), k.o.ClusterFingerprint, time.Now())
	if err != nil {
		wrong := &wrongLicense{err: err}
		if errors.Is(err, ErrNotYetValid) {
			wrong.begin = l.NotBefore
		}
		return wrong
	}
	lastNotice := firstNotice
	if days, due := noticeDue(&l, lastNotice, time.Now()); due {
		lastNotice = days // no warning is needed right after an installation
	}
	rec := record{Token: token, Installed: time.Now().UTC(), Actor: actor, FileHash: fileHash, LastNotice: lastNotice}
	if err := k.save(ctx, rec); err != nil {
		return err
	}
	before := k.current.Load().license
	k.set(&inForce{license: &l, installed: rec.Installed, lastNotice: lastNotice})
	if before == nil || before.Token != token {
		expires := any("never")
		if !l.Expires.IsZero() {
			expires = l.Expires
		}
		k.log.Info("license in force", "id", l.ID, "plan", l.Plan, "seats", l.Seats, "expires", expires, "actor", actor)
		k.recordEvent(ctx, events.LicenseInstalled, actor, "license "+l.ID+" is in force: "+describe(&l))
	}
	return nil
}

// describe says in one line what a license allows.
func describe(l *License) string {
	seats := "unlimited seats"
	if l.Seats > 0 {
		seats = fmt.Sprintf("%d seats", l.Seats)
	}
	end := "no expiry"
	if !l.Expires.IsZero() {
		end = "until " + stamp(l.Expires)
	}
	return fmt.Sprintf("plan %s, %s, %s", l.Plan, seats, end)
}
