package licensing

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// watched is a file that is polled for changes. Time, size and inode are compared
// first, which costs one system call, and then the content.
type watched struct {
	path     string
	limit    int64
	last     os.FileInfo // nil when it was not there
	tried    string      // hash of the content that was tried last
	begin    time.Time   // when to retry that content; zero means never
	accepted string      // hash of the content that came into force
}

// poll reports whether the file may have changed since the last call.
func (w *watched) poll() bool {
	info, err := os.Stat(w.path)
	if err != nil {
		changed := w.last != nil
		w.last = nil
		return changed
	}
	old := w.last
	w.last = info
	return old == nil || !os.SameFile(old, info) || !old.ModTime().Equal(info.ModTime()) || old.Size() != info.Size()
}

// Run watches the license file, the issuer keys, the store and the end of the
// license, until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	var following sync.WaitGroup
	defer following.Wait()
	following.Go(func() { k.follower.Run(ctx, k.reload) })
	for sleep.ToTick(ctx, k.o.Poll) == nil {
		k.poll(ctx)
	}
	return nil
}

// reload loads the license state that any manager has stored.
func (k *Keeper) reload(ctx context.Context, _ []state.Change) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	var err error
	if k.o.KeysFile == "" {
		err = k.loadIssuers(ctx)
	}
	return errors.Join(err, k.loadStored(ctx), k.loadRenewal(ctx))
}

// poll checks the watched files and the expiry dates.
func (k *Keeper) poll(ctx context.Context) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.o.KeysFile != "" && k.keyFile.poll() {
		k.checkKeys(ctx)
	}
	k.dropEnded(time.Now())
	if !k.o.Store.Leads() {
		k.followed = true
		return
	}
	if k.followed {
		k.followed = false
		k.skipOlderFile()
	}
	if begin := k.license.begin; !begin.IsZero() && !time.Now().Before(begin) {
		k.license.tried = "" // the license's start time has come
		k.checkFile(ctx)
	} else if k.o.LicenseFile != "" && k.license.poll() {
		k.checkFile(ctx)
	}
	k.beginRenewal(ctx)
	k.notice(ctx)
}

// skipOlderFile keeps a new leader from replacing a renewed license by the older one
// in its own file.
func (k *Keeper) skipOlderFile() {
	have := k.current.Load().license
	b, err := readCapped(k.license.path, k.license.limit)
	if err != nil || have == nil || have.Plan == PlanCommunity {
		return
	}
	if l, err := ParseLicense(trimToken(string(b)), k.trusted(), k.o.ClusterFingerprint, time.Now()); err == nil && !l.Issued.After(have.Issued) {
		sum := sha256.Sum256(b)
		k.license.tried = hex.EncodeToString(sum[:])
	}
}

// dropEnded forgets leases that have ended.
func (k *Keeper) dropEnded(now time.Time) {
	k.givenMu.Lock()
	defer k.givenMu.Unlock()
	for id, g := range k.given {
		if g.expires.Before(now) {
			delete(k.given, id)
		}
	}
}

// checkKeys rereads the issuer keys, which may make a refused license valid.
func (k *Keeper) checkKeys(ctx context.Context) {
	keys, err := ReadIssuerPublicKeys(k.o.KeysFile)
	if err != nil {
		k.log.Warn("could not reload the issuer keys; keeping the previous ones", "err", err)
		return
	}
	k.keys = keys
	k.license.tried = ""
	if k.current.Load().license == nil {
		if err := k.loadStored(ctx); err != nil {
			k.log.Warn("the stored license could not be read", "err", err)
		}
	}
	if k.o.LicenseFile != "" && k.o.Store.Leads() {
		k.checkFile(ctx)
	}
}

// checkFile installs the license file if it is new and valid. The caller holds mu.
func (k *Keeper) checkFile(ctx context.Context) {
	w := &k.license
	w.poll()
	b, err := readCapped(w.path, w.limit)
	if err != nil {
		hash := "unreadable: " + err.Error()
		if w.tried != hash {
			w.tried, w.begin = hash, time.Time{}
			k.refuse(ctx, fmt.Errorf("the license file cannot be read: %w", err))
		}
		return
	}
	sum := sha256.Sum256(b)
	hash := hex.EncodeToString(sum[:])
	if hash == w.tried || hash == w.accepted && k.current.Load().license != nil {
		if hash == w.accepted && w.tried != hash { // the good one is back
			w.tried, w.begin = hash, time.Time{}
			k.setProblem("")
		}
		return
	}
	w.tried, w.begin = hash, time.Time{}
	err = k.install(ctx, trimToken(string(b)), "file "+w.path, hash)
	var wrong *wrongLicense
	switch {
	case errors.As(err, &wrong):
		w.begin = wrong.begin
		k.refuse(ctx, wrong)
	case err != nil:
		w.tried = "" // the store failed: try again
		w.last = nil
		k.log.Error("could not save the new license; keeping the current one and retrying", "file", w.path, "err", err)
	}
}

// refuse reports a refused license file, once per content.
func (k *Keeper) refuse(ctx context.Context, err error) {
	problem := fmt.Sprintf("%s: %v", k.o.LicenseFile, err)
	k.setProblem(problem)
	k.refused.Inc()
	k.log.Error("the license file was rejected; keeping the current license", "file", k.o.LicenseFile, "err", err)
	k.recordEvent(ctx, events.LicenseRefused, "file "+k.o.LicenseFile, problem)
}

func (k *Keeper) setProblem(problem string) {
	f := *k.current.Load()
	if f.problem != problem {
		f.problem = problem
		k.set(&f)
	}
}

// notice records each warning before a license expires, and the expiry itself, once.
// In a group, the first manager to store a notice records its event.
func (k *Keeper) notice(ctx context.Context) {
	f := k.current.Load()
	days, due := noticeDue(f.license, f.lastNotice, time.Now())
	if !due {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	rec, version, err := state.GetJSON[record](ctx, k.o.Store, keyLicense)
	if err == nil && rec.Token == f.license.Token && rec.LastNotice > days {
		rec.LastNotice = days
		_, err = state.UpdateJSON(ctx, k.o.Store, keyLicense, rec, version)
	}
	if err != nil || rec.LastNotice != days {
		return // another manager recorded it, or the next check retries
	}
	next := *f
	next.lastNotice = days
	k.current.Store(&next)
	if days == 0 {
		k.log.Error("the license has expired: nodes keep their leases, and fall back when those expire", "id", f.license.ID, "grace", f.license.Grace)
		k.recordEvent(ctx, events.LicenseExpired, "manager", fmt.Sprintf("license %s expired at %s: leases are granted until %s; install a renewed license with `binnacle license install`", f.license.ID, stamp(f.license.Expires), stamp(f.license.End())))
		return
	}
	k.log.Warn("the license expires soon", "id", f.license.ID, "days", days, "expires", f.license.Expires)
	k.recordEvent(ctx, events.LicenseWarning, "manager", fmt.Sprintf("license %s expires within %d days, at %s: ask its issuer for a renewed one", f.license.ID, days, stamp(f.license.Expires)))
}
