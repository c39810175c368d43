package licensing

import (
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// givenLease records the lease issued to a node, so that a new license reaches it with
// its next poll.
type givenLease struct {
	license string
	issued  time.Time
	expires time.Time
	before  time.Time // the end of the lease that the node held then
	at      time.Time
}

// Lease returns a new lease for a node if one is due. held is the end of the node's
// current lease, or zero without one. A lease is due if the node has none, would gain
// a tenth of a lease's life, or got its lease under another license. It never ends
// before the last one that this manager issued. info describes the node's lease
// afterwards. If none is due, or the license grants no more, token is empty and due is
// false.
func (k *Keeper) Lease(id binnacle.NodeID, keyFP string, held, now time.Time) (token string, info api.LeaseInfo, due bool, err error) {
	f := k.current.Load()
	given, known := k.givenTo(id)
	info = k.held(given, known, held)
	if k.dueIn(f, given, known, held, now) != 0 {
		return "", info, false, nil
	}
	l := f.license
	end, _ := leaseExpiry(l, k.o.LeaseLife, now)
	if known && given.expires.Equal(held) && held.After(end) {
		end = held // honored to its end
	}
	issued := now.Truncate(time.Second)
	key := k.o.ClusterKey
	if k.o.SigningKey != nil {
		key = k.o.SigningKey()
	}
	token, err = issueLease(key, Lease{
		Cluster: k.o.Cluster, Node: id, KeyFP: keyFP, Epoch: k.o.Epoch(), Plan: l.Plan,
		Issued: issued, Expires: end, FallbackRate: l.FallbackRate, Features: l.Features,
	})
	if err != nil {
		return "", info, false, err
	}
	k.leases.Inc()
	k.givenMu.Lock()
	k.given[id] = givenLease{license: l.ID, issued: issued, expires: end, before: held, at: now}
	k.givenMu.Unlock()
	return token, api.LeaseInfo{Issued: issued, Expires: end}, true, nil
}

// Held describes the lease of a node, given its expiry.
func (k *Keeper) Held(id binnacle.NodeID, held time.Time) api.LeaseInfo {
	given, known := k.givenTo(id)
	return k.held(given, known, held)
}

func (k *Keeper) held(given givenLease, known bool, held time.Time) api.LeaseInfo {
	switch {
	case held.IsZero():
		return api.LeaseInfo{}
	case known && given.expires.Equal(held):
		return api.LeaseInfo{Issued: given.issued, Expires: held}
	}
	return api.LeaseInfo{Issued: held.Add(-k.o.LeaseLife), Expires: held}
}

func (k *Keeper) givenTo(id binnacle.NodeID) (givenLease, bool) {
	k.givenMu.Lock()
	defer k.givenMu.Unlock()
	g, ok := k.given[id]
	return g, ok
}

// RenewIn returns how long a poll of a node whose lease ends at held may wait
// before a fresh lease is due; 0 is at once, and a negative duration is never.
func (k *Keeper) RenewIn(id binnacle.NodeID, held, now time.Time) time.Duration {
	given, known := k.givenTo(id)
	return k.dueIn(k.current.Load(), given, known, held, now)
}

// again is the delay before reissuing a lease to a node that still holds the previous
// one. Either the answer was lost or the node declined the lease.
const again = 5 * time.Second

// aheadBy is the margin for detecting a lease issued by a wrong clock. Such a lease
// ends this much later than one issued now could.
const aheadBy = time.Hour

func (k *Keeper) dueIn(f *inForce, given givenLease, known bool, held, now time.Time) time.Duration {
	life := k.o.LeaseLife
	end, ok := leaseExpiry(f.license, life, now)
	if !ok {
		return -1
	}
	same := known && given.expires.Equal(held)
	declined := known && !same && given.before.Equal(held)
	if wait := given.at.Add(min(again, life/10)).Sub(now); declined && wait > 0 && wait <= again {
		return wait
	}
	switch {
	case leaseDue(held, end, now, life),
		same && given.license != f.license.ID,
		!known && held.Add(-life).Before(f.installed.Truncate(time.Second)), // given under a license before
		!same && !declined && held.Sub(now) > life+aheadBy:
		return 0
	}
	if last := f.license.End(); !last.IsZero() && !last.Truncate(time.Second).After(held) {
		return -1 // it lasts to the license's end
	}
	return max(renewAt(held, life).Sub(now), time.Millisecond)
}

// Forget drops the record of a node's lease.
func (k *Keeper) Forget(id binnacle.NodeID) {
	k.givenMu.Lock()
	defer k.givenMu.Unlock()
	delete(k.given, id)
}
