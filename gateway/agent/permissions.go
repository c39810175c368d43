package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/control"
)

// permissionsOf returns what a configuration may use of this machine; nil is
// all. The allow block limits revisions, except those that ran before it covered Lua.
func (a *Agent) permissionsOf(ref api.RevisionRef) *control.Leave {
	if ref.Number == 0 || slices.Contains(a.exempt, ref.SHA256) {
		return nil
	}
	return &control.Leave{
		LuaLibs: a.opts.LuaLibs, Files: a.opts.Allow.Files,
		Env: append([]string{}, a.opts.Allow.Env...), Destinations: a.permittedDestinations(),
	}
}

// loadExempt reads the hashes of the revisions that are exempt from the allow block.
// If the file is missing, it is created from the revisions in use.
func (a *Agent) loadExempt() error {
	err := a.state.loadJSON(fileExempt, &a.exempt)
	if err == nil {
		return nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		a.log.Warn("could not load the Lua exemptions of older revisions; the allow block applies to all revisions", "err", err)
		return nil
	}
	a.exempt = []string{}
	l := &a.supervisor.ledger
	for _, e := range append(slices.Clone(l.LastGood), value(l.Applied)) {
		if e.Number != 0 && !slices.Contains(a.exempt, e.SHA256) {
			a.exempt = append(a.exempt, e.SHA256)
		}
	}
	for range 2 { // twice, so that it has a backup
		if err := a.state.saveJSON(fileExempt, a.exempt); err != nil {
			return fmt.Errorf("remember the revisions in use: %w", err)
		}
	}
	return nil
}

func value(e *api.LedgerEntry) api.LedgerEntry {
	if e == nil {
		return api.LedgerEntry{}
	}
	return *e
}
