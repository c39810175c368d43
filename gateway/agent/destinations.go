package agent

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// fileDestinations stores the inherited destinations in the state folder.
const fileDestinations = "destinations.json"

// destinations are the addresses to which revisions may send the node's credentials
// without allow.env. After the start, only the supervisor's goroutine uses them.
type destinations struct {
	inherited []string // of the revisions that ran before this needed a permission
	own       []string // of the node's own file
	ownRef    api.RevisionRef
}

// permittedDestinations returns the value of control.Leave.Destinations.
func (a *Agent) permittedDestinations() []string {
	d := &a.destinations
	if own := a.supervisor.own; own.ref != d.ownRef {
		d.ownRef, d.own = own.ref, a.destinationsIn(own.raw)
	}
	return slices.Concat(d.inherited, d.own)
}

// loadDestinations reads the inherited destinations. If the file is missing, it is created
// from the revisions in use. It lists addresses and not revisions, so that the successors
// of those revisions keep working too.
func (a *Agent) loadDestinations() {
	if a.opts.Program != nil {
		return
	}
	found := []string{}
	err := a.state.loadJSON(fileDestinations, &found)
	if errors.Is(err, fs.ErrNotExist) {
		l := &a.supervisor.ledger
		for _, e := range append(slices.Clone(l.LastGood), value(l.Applied)) {
			if e.Number == 0 {
				continue
			}
			if raw, err := a.state.loadConfig(e.SHA256); err == nil { // the start reports a lost revision
				found = append(found, a.destinationsIn(raw)...)
			}
		}
		slices.Sort(found)
		found = slices.Compact(found)
		for range 2 { // twice, so that it has a backup
			err = a.state.saveJSON(fileDestinations, found)
		}
	}
	if err != nil {
		a.log.Warn("could not load or save the addresses that may receive this node's credentials; if a revision is refused, add the variable that it names to allow.env in the node's file", "err", err)
	}
	if len(found) > 0 {
		a.log.Warn("revisions may still send the node's credentials where they did before the upgrade; a new node needs allow.env for that",
			"file", a.state.path(fileDestinations))
	}
	a.destinations.inherited = found
}

// destinationsIn returns where a configuration sends the node's credentials. One that
// cannot be read sends none, and its faults are reported when it is applied.
func (a *Agent) destinationsIn(raw []byte) []string {
	raw, err := krakendfile.Resolve(raw, a.opts.Allow)
	if err != nil {
		return nil
	}
	c, err := engine.Parse(raw)
	if err != nil {
		return nil
	}
	return c.Destinations()
}
