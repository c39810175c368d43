package rowstore

import (
	"net/netip"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// This file says which gateways lack requests because exports were refused. Only the address of those is known.

// Addresses implements tally.Store.
func (db *DB) Addresses() *addresses.Book { return &db.addresses }

// NoteRefusal notes that points from an address were refused before they could be read.
func (db *DB) NoteRefusal(peer netip.Addr, retryable bool) {
	db.mu.Lock()
	defer db.mu.Unlock()
	now := time.Now().UnixMilli()
	db.refused = now
	users := map[binnacle.Group]bool{}
	for p := range db.awake {
		if p.isService() || !db.addresses.Has(p.addressKey, peer) {
			continue
		}
		p.refused = now
		users[p.Group] = true
		wasInThatRequest := now-p.heard < increases.ExportSkew && db.addresses.LastOfMetrics(p.addressKey) == peer.Unmap().String()
		// Nothing makes up for a delta, or for a point that each export has and that is always refused.
		switch {
		case retryable || p.Managed:
		case wasInThatRequest:
			db.losses.add(loss{max(p.Before, p.Newest-p.Patience()), p.Newest, api.GapRefused, p.Group, p.Node})
		case p.sendsDeltas():
			db.losses.add(loss{p.Newest, now, api.GapRefused, p.Group, p.Node})
		}
	}
	if peer.IsValid() {
		db.noteRefusalInPoolsLocked(users, now)
	}
}

// noteRefusalInPoolsLocked notes a refusal for the gateways behind a pool of Collectors, which may not have used
// its address yet. That matters only if their next export stays out. users has the groups that have used the address.
func (db *DB) noteRefusalInPoolsLocked(users map[binnacle.Group]bool, now int64) {
	pools := map[binnacle.Group]bool{}
	for p := range db.awake {
		mayBeOwn := users[p.Group] || len(users) == 0
		if mayBeOwn && p.isGatewayWithoutSpool() && !pools[p.Group] {
			pools[p.Group] = len(db.addresses.OfMetrics(p.addressKey)) > 1
		}
	}
	for p := range db.awake {
		if pools[p.Group] && p.isGatewayWithoutSpool() && p.isExpected(now) {
			p.refused = now
		}
	}
}

func (l *live) sendsDeltas() bool {
	for _, m := range l.metrics {
		if m.timed && m.Delta {
			return true
		}
	}
	return false
}

// refusedSince returns the time that p lacks if its exports are overdue, and are being refused. A cumulative
// export that arrives after all makes up for it, and so does the spool of a node.
func (p *process) refusedSince(now int64) (loss, bool) {
	isRefused := p.refused > p.heard && now-p.heard > p.ExpectedWithin()
	return loss{p.Newest, refusedUntil(p.refused, now), api.GapRefused, p.Group, p.Node}, isRefused && !p.Managed && !p.isService()
}

// refusedUntil returns the end of the time that a sender lacks after its last refusal. Nothing waits for its next
// export any more, so that time includes the present for as long as the sender may be running.
func refusedUntil(refused, now int64) int64 {
	if now-refused < increases.MaxInterval {
		return now
	}
	return refused
}

// refusedSinceOpeningLocked is refusedSince for the gateways that have not been heard since the store opened, as
// after a change of the token. Their addresses can have changed meanwhile, so any refusal can be theirs.
func (db *DB) refusedSinceOpeningLocked(now int64) (all []loss) {
	if db.resumed || db.refused == 0 {
		return nil
	}
	for _, p := range db.senders {
		wasRunning := p.Newest < db.opened && db.closed-max(p.Newest, p.refused) < p.ExpectedWithin()
		if p.isGatewayWithoutSpool() && wasRunning && now-p.Newest > p.ExpectedWithin() {
			all = append(all, loss{p.Newest, refusedUntil(db.refused, now), api.GapRefused, p.Group, p.Node})
		}
	}
	return all
}

// noteRefusedSinceOpeningLocked stores those losses once the gateways have had their time to return.
func (db *DB) noteRefusedSinceOpeningLocked(now int64) {
	if db.resumed || now-db.opened <= resumeWithin {
		return
	}
	for _, l := range db.refusedSinceOpeningLocked(now) {
		db.losses.add(l)
	}
	db.resumed = true
}
