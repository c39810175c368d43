package senders

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// A Cause says why the exports of some gateways do not arrive.
type Cause int

const (
	// CauseUnknown says that the gateways may be down. Refusals of other senders at their address leave it at that.
	CauseUnknown Cause = iota
	// CauseRefusal says that they run, and that the manager refuses their exports.
	CauseRefusal
	// CauseUnchanged says that they have not reported since the manager started, and that nothing contradicts what it
	// had found before. It cannot tell any more when the refusals at their address began.
	CauseUnchanged
)

// causeLocked returns the cause of a group's silence, and the refusal that is most likely that of its gateways.
func (s *Service) causeLocked(r Reporting, gateways []gateway) (Cause, *api.RefusedSender) {
	isUnheard := !r.Heard.After(s.opened)
	var latest, atAddress, own *refusal
	for _, one := range s.refusals {
		if !refusesMetrics(one) || !one.LastSeen.After(r.Heard) || time.Since(one.LastSeen) > r.SilentAfter {
			continue
		}
		hasAddress := func(g gateway) bool { return s.o.Addresses.Has(g.addressKey, one.from) }
		isExplained := func(g gateway) bool { return hasAddress(g) && one.explains(g.heard, r.SilentAfter) }
		latest = later(latest, one)
		if slices.ContainsFunc(gateways, hasAddress) {
			atAddress = later(atAddress, one)
		}
		if slices.ContainsFunc(gateways, isExplained) && (!isUnheard || one.isRetryable) {
			own = later(own, one)
		}
	}
	switch {
	case own != nil:
		return CauseRefusal, new(own.RefusedSender)
	case isUnheard && atAddress != nil:
		return CauseUnchanged, new(atAddress.RefusedSender)
	case isUnheard && time.Since(s.opened) <= r.SilentAfter: // A refused gateway may not have tried yet.
		return CauseUnchanged, nil
	case latest != nil:
		return CauseUnknown, new(latest.RefusedSender)
	}
	return CauseUnknown, nil
}

// later returns the refusal that was seen last. a may be nil.
func later(a, b *refusal) *refusal {
	if a == nil || b.LastSeen.After(a.LastSeen) {
		return b
	}
	return a
}
