package agent

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// ledger records on disk which configurations were attempted, applied and proven.
type ledger struct {
	Attempted *api.LedgerEntry `json:"attempted,omitempty"`
	Applied   *api.LedgerEntry `json:"applied,omitempty"`
	// LastGood are the last two configurations that served, newest first. A
	// number of 0 is the node's own file as it then was.
	LastGood []api.LedgerEntry `json:"last_good,omitempty"`
	// Pending is the revision that the node has last run by an order, until that is last good or given up.
	Pending api.RevisionRef `json:"pending,omitzero"`
	// Refused has the last failures of the configurations that have not run since, newest first.
	Refused []api.LedgerEntry `json:"refused,omitempty"`
	// RestartDone is the id of the last restart order carried out.
	RestartDone string `json:"restart_done,omitempty"`
	// Unproven is the running revision until it becomes last good. It is stored because
	// the revision may kill the agent along with its worker.
	Unproven *unproven `json:"unproven,omitempty"`
	// StoppedFor is a revision for which a working program was stopped, and which
	// then did not serve. Another try would cost traffic again.
	StoppedFor *api.PlanRevision `json:"stopped_for,omitempty"`
	// Established is set once the node has run what its group wanted. RefusedFirst is set
	// if it has refused a revision before that; see readiness.go.
	Established  bool `json:"established,omitempty"`
	RefusedFirst bool `json:"refused_first,omitempty"`
	// Mandate is zero while the node is meant to run its own file; see keep.go.
	Mandate mandate `json:"mandate,omitzero"`
	// Former is the last mandate for another revision that has become last good.
	Former mandate `json:"former_mandate,omitzero"`
	// PrivateProxies has the revisions whose plans had that field set, as long as the node may start them by itself.
	PrivateProxies []api.RevisionRef `json:"private_proxies,omitempty"`
}

// notePrivateProxies adds a revision to PrivateProxies, and reports whether it was missing.
func (l *ledger) notePrivateProxies(ref api.RevisionRef) bool {
	if slices.Contains(l.PrivateProxies, ref) {
		return false
	}
	mayStart := []api.RevisionRef{l.Pending, value(l.Applied).RevisionRef}
	for _, e := range l.LastGood {
		mayStart = append(mayStart, e.RevisionRef)
	}
	l.PrivateProxies = slices.DeleteFunc(l.PrivateProxies, func(old api.RevisionRef) bool { return !slices.Contains(mayStart, old) })
	l.PrivateProxies = append(l.PrivateProxies, ref)
	return true
}

// stoppedFor reports whether the revision of p has already interrupted a working program
// and failed. It is retried only if an operator orders it again.
func (l *ledger) stoppedFor(p api.Plan) bool {
	return l.StoppedFor != nil && p.Revision != nil && l.StoppedFor.RevisionRef == p.Revision.RevisionRef && l.StoppedFor.Since.Equal(p.Revision.Since)
}

// unproven counts how often the node started on a configuration that has never served
// for long. A clean stop resets the count.
type unproven struct {
	api.RevisionRef
	// Epoch and Serial identify the plan that asked for it. A newer plan resets the count.
	Epoch  uint64 `json:"epoch"`
	Serial uint64 `json:"serial"`
	Starts int    `json:"starts"`
}

// recordStart counts a start of ref under the plan p.
func (l *ledger) recordStart(ref api.RevisionRef, p api.Plan) {
	u := unproven{RevisionRef: ref, Epoch: p.Epoch, Serial: p.Serial, Starts: 1}
	if o := l.Unproven; o != nil && o.RevisionRef == ref && o.Epoch == p.Epoch && o.Serial == p.Serial {
		u.Starts = o.Starts + 1
	}
	l.Unproven = &u
}

// killsNode reports whether ref has ended the whole node too often under plan p to be
// tried again.
func (l *ledger) killsNode(ref api.RevisionRef, p api.Plan) bool {
	u := l.Unproven
	return u != nil && u.RevisionRef == ref && u.Epoch == p.Epoch && u.Serial == p.Serial && u.Starts >= crashesAfterApply
}

// keptGood is the number of last good configurations to keep: a fallback, and a spare in
// case that one crashes too.
const keptGood = 2

// recordAttempt records that ref is being tried.
func (l *ledger) recordAttempt(ref api.RevisionRef, at time.Time) {
	l.Attempted = &api.LedgerEntry{RevisionRef: ref, Time: at}
}

// failureOf returns the entry of a configuration that has failed to start, or stopped serving, just now.
func failureOf(ref api.RevisionRef, err error) api.LedgerEntry {
	e := api.LedgerEntry{RevisionRef: ref, Time: time.Now().UTC(), Error: err.Error()}
	if !e.GivenUp() {
		e.Missing = missingOf(err)
	}
	return e
}

// recordRefusal records the failure of the last attempt.
func (l *ledger) recordRefusal(failure api.LedgerEntry) {
	l.Attempted = &failure
	l.noteRefused(failure)
}

// noteRefused adds a failure to Refused. One that only repeats changes nothing, so that retries cause no reports.
func (l *ledger) noteRefused(failure api.LedgerEntry) {
	failure.Error = failure.Summary()
	if known := l.refusalOf(failure.RevisionRef); known != nil && known.Error == failure.Error && known.Missing == failure.Missing {
		return
	}
	others := slices.DeleteFunc(slices.Clone(l.Refused), func(e api.LedgerEntry) bool { return e.RevisionRef == failure.RevisionRef })
	l.Refused = append([]api.LedgerEntry{failure}, others[:min(len(others), api.MaxRefused-1)]...)
}

// refusalOf returns the entry of ref in Refused, or nil.
func (l *ledger) refusalOf(ref api.RevisionRef) *api.LedgerEntry {
	if i := slices.IndexFunc(l.Refused, func(e api.LedgerEntry) bool { return e.RevisionRef == ref }); i >= 0 {
		return &l.Refused[i]
	}
	return nil
}

// failureIsFinal reports whether the last attempt failed and is not repeated without a new
// order. Its record must then outlast a restart, because nothing else has the reason.
func (l *ledger) failureIsFinal() bool {
	return l.Attempted != nil && l.Attempted.Error != "" && l.StoppedFor != nil && l.StoppedFor.RevisionRef == l.Attempted.RevisionRef
}

// recordApplied records that ref serves.
func (l *ledger) recordApplied(ref api.RevisionRef, at time.Time) {
	l.Applied = &api.LedgerEntry{RevisionRef: ref, Time: at}
	failure := l.refusalOf(ref)
	if failure == nil {
		return
	}
	// What it lacked is back, so the others that lacked nothing else can run too.
	isOver := func(e api.LedgerEntry) bool {
		return e.RevisionRef == ref || e.Missing != "" && strings.Contains(failure.Missing, e.Missing)
	}
	l.Refused = slices.DeleteFunc(slices.Clone(l.Refused), isOver)
}

// recordOrdered records that ref serves by an order.
func (l *ledger) recordOrdered(ref api.RevisionRef) {
	l.Pending = ref
	if good := l.lastGood(); ref.Number == 0 || good != nil && good.RevisionRef == ref {
		l.Pending = api.RevisionRef{}
	}
}

// recordGood records ref as the last good configuration, and reports whether that is a
// change.
func (l *ledger) recordGood(ref api.RevisionRef, at time.Time) bool {
	l.Unproven, l.Pending = nil, api.RevisionRef{}
	if len(l.LastGood) > 0 && l.LastGood[0].RevisionRef == ref {
		return false
	}
	list := []api.LedgerEntry{{RevisionRef: ref, Time: at}}
	for _, e := range l.LastGood {
		if e.RevisionRef != ref && len(list) < keptGood {
			list = append(list, e)
		}
	}
	l.LastGood = list
	return true
}

// proven reports whether ref is one of the last good configurations.
func (l *ledger) proven(ref api.RevisionRef) bool {
	return slices.ContainsFunc(l.LastGood, func(e api.LedgerEntry) bool { return e.RevisionRef == ref })
}

// dropLastGood removes ref from the configurations to fall back to.
func (l *ledger) dropLastGood(ref api.RevisionRef) {
	var list []api.LedgerEntry
	for _, e := range l.LastGood {
		if e.RevisionRef != ref {
			list = append(list, e)
		}
	}
	l.LastGood = list
}

// lastGood returns the newest one, nil if there is none.
func (l *ledger) lastGood() *api.LedgerEntry {
	if len(l.LastGood) == 0 {
		return nil
	}
	e := l.LastGood[0]
	return &e
}

// bootOrder lists the stored revisions, and then the node's own file as a zero ref.
func (l *ledger) bootOrder() []api.RevisionRef {
	return append(l.storedRevisions(), api.RevisionRef{})
}

// held returns the revision that the node runs while it has no other order. It is zero for the node's own file.
func (l *ledger) held() api.RevisionRef {
	return cmp.Or(l.Pending, l.bootOrder()[0])
}

// fallbackOrder lists what may serve for the revision held, best first. A revision that is later than that one was left
// by a rollback or a revert, which may have closed a leak. The node's own file has only the routes of its first day, so it
// is listed only if no revision is stored.
func (l *ledger) fallbackOrder(held api.RevisionRef) (order []api.RevisionRef) {
	if l.Pending.Number != 0 {
		order = append(order, l.Pending)
	}
	stored := l.storedRevisions()
	for _, ref := range stored {
		if ref != l.Pending && ref.Number <= held.Number {
			order = append(order, ref)
		}
	}
	if len(stored) == 0 {
		order = append(order, api.RevisionRef{})
	}
	return order
}

// laterThan returns a stored revision that fallbackOrder leaves out, because it is later than the one held, or 0.
func (l *ledger) laterThan(held api.RevisionRef) binnacle.Revision {
	for _, ref := range l.storedRevisions() {
		if ref.Number > held.Number {
			return ref.Number
		}
	}
	return 0
}

// storedRevisions lists the last good revisions since the node's own file, newest first.
func (l *ledger) storedRevisions() []api.RevisionRef {
	var order []api.RevisionRef
	for _, e := range l.LastGood {
		if e.Number == 0 {
			break // the own file served after the rest
		}
		order = append(order, e.RevisionRef)
	}
	return order
}
