package intake

import (
	"cmp"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// This file names the processes that state an instance ID. That is unique only within its service, but traffic and
// lists know a sender by one name. So the first instance with an ID keeps it, and a later one gets ID~SERVICE.

// unknownInterval is the default of the SDKs.
const unknownInterval = time.Minute

// An instance is one that has sent metrics. The file has its exported fields.
type instance struct {
	identity.Instance
	// Known is its name. It differs from its ID if another instance has that.
	Known string `json:"known"`
	// HasOwnLabel says that Known is also its label instance. Its series would otherwise be those of another
	// environment.
	HasOwnLabel bool `json:"own_label,omitempty"`

	// heard is the arrival of its last export, or the start of the manager. pauses are the last two between exports.
	heard  time.Time
	pauses [2]time.Duration
}

// note takes an export. The parts of one make no pause.
func (i *instance) note(arrived time.Time) {
	if pause := arrived.Sub(i.heard); pause > tally.ExportSkew {
		i.pauses = [2]time.Duration{i.pauses[1], min(pause, longestInterval)}
	}
	i.heard = arrived
}

// hasStopped reports whether its next export is overdue. A process that has taken its place makes its first export
// a whole interval after its start, and so after that time.
func (i *instance) hasStopped(now time.Time) bool {
	return now.Sub(i.heard) > cmp.Or(max(i.pauses[0], i.pauses[1]), unknownInterval)
}

type instances struct {
	mu      sync.Mutex // guards what follows
	all     map[identity.Instance]*instance
	holders map[string]*instance // by their names
	changed bool                 // one has come or gone since they were saved
}

func newInstances() *instances {
	return &instances{all: map[identity.Instance]*instance{}, holders: map[string]*instance{}}
}

func (n *instances) addLocked(i *instance) {
	n.all[i.Instance] = i
	n.holders[i.Known] = i
	n.changed = true
}

// ofMetrics notes an export, and returns the name of its instance and whether that is its label too. It keeps
// no text of the request.
func (n *instances) ofMetrics(of identity.Instance, arrived time.Time) (name string, isLabel bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := n.all[of]
	if i == nil {
		of = meaning.CopyInstance(of)
		i = n.all[of]
	}
	if i == nil {
		if len(n.all) >= maxProcesses {
			return of.ID, false
		}
		i = &instance{Instance: of, Known: n.newNameLocked(of, arrived), heard: arrived}
		i.HasOwnLabel = i.Known != of.ID && n.hasLabelsLocked(of)
		n.addLocked(i)
	}
	i.note(arrived)
	return i.Known, i.HasOwnLabel
}

// newNameLocked lets a gateway keep its ID through a rename of its service. Staging never follows production.
func (n *instances) newNameLocked(of identity.Instance, arrived time.Time) string {
	holder := n.holders[of.ID]
	if holder == nil {
		return of.ID
	}
	isElsewhere := holder.Environment != "" && of.Environment != "" && holder.Environment != of.Environment
	if holder.hasStopped(arrived) && !isElsewhere {
		delete(n.all, holder.Instance)
		return of.ID
	}
	return firstName(of.ID, difference(of.Service, holder.Service), func(name string) bool { return n.holders[name] == nil })
}

// difference returns the most telling part of s that another service lacks.
func difference(s, other identity.Service) string {
	switch {
	case s.Name != other.Name:
		return binnacle.Line(s.Name)
	case s.Namespace != other.Namespace:
		return binnacle.Line(s.Namespace)
	}
	return binnacle.Line(s.Environment)
}

// hasLabelsLocked reports whether a known instance states the same labels job and instance. No label has the environment.
func (n *instances) hasLabelsLocked(of identity.Instance) bool {
	for other := range n.all {
		other.Environment = of.Environment
		if other == of {
			return true
		}
	}
	return false
}

// ofSpans returns the name of an instance whose metrics have arrived, or else its ID.
func (n *instances) ofSpans(of identity.Instance) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if i := n.all[of]; i != nil {
		return i.Known
	}
	return of.ID
}

// forgetSilent makes room once that is short. Age alone ends no name, so a wrong date renames nobody.
func (n *instances) forgetSilent(now time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.all) < maxProcesses/10 {
		return
	}
	for of, i := range n.all {
		if now.Sub(i.heard) > 2*longestInterval {
			delete(n.all, of)
			delete(n.holders, i.Known)
			n.changed = true
		}
	}
}

// restore adds the instances of the file. Each counts as running, so that no order of exports renames it.
func (n *instances) restore(saved []instance) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, i := range saved[:min(len(saved), maxProcesses)] {
		i.heard = time.Now()
		n.addLocked(&i)
	}
	n.changed = false
}

func (n *instances) list() (saved []instance) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, i := range n.all {
		saved = append(saved, *i)
	}
	return saved
}

// takeChanged reports whether they have changed since its last call.
func (n *instances) takeChanged() (was bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	was, n.changed = n.changed, false
	return was
}
