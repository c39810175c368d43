package configdiff

import (
	"fmt"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// effectKinds lists the changes that a diff names. It shows all others as fields.
var effectKinds = append([]string{api.ImpactPathClosed, api.ImpactPathTaken}, changes.Losses...)

// Effects returns what follows from two configurations of binnacle-gateway whatever their traffic, with its text. No
// gate would notice it: a browser refuses a response that was served, and exposed data fails nobody.
func (c Change) Effects() (found []api.Impact) {
	old, now := c.old.inEffect(), c.now.inEffect()
	return append(effectsBetween(old, now), closedWebSockets(old, now)...)
}

// closedWebSockets finds the changes for which binnacle-gateway needs a new server, if clients can have WebSockets.
func closedWebSockets(old, now *effective.File) []api.Impact {
	hasSockets := func(e *effective.Endpoint) bool { return e.Blocks["websocket"] != nil }
	if old == nil || now == nil || !slices.ContainsFunc(old.Endpoints, hasSockets) {
		return nil
	}
	keys := krakendfile.ChangedServerKeys(old.Service(), now.Service())
	if len(keys) == 0 {
		return nil
	}
	text := fmt.Sprintf("sets another %s, so each node replaces its worker and closes all WebSockets", words.And(keys))
	return []api.Impact{{Kind: api.ImpactWebSocketsClosed, Subject: changes.Service, Text: text}}
}

// EffectsOnKrakenD is Effects for a KrakenD, whose edition the earlier configuration shows.
func (c Change) EffectsOnKrakenD() []api.Impact {
	old, now := effective.Parse(c.Before), effective.Parse(c.After)
	if old == nil || now == nil {
		return nil
	}
	edition := effective.EditionOf(old)
	return effectsBetween(effective.Read(old, edition), effective.Read(now, edition))
}

// Protections returns those of a configuration of binnacle-gateway, or nil if it cannot be read.
func Protections(config []byte) *api.Protections {
	if f := read(config); f != nil {
		return changes.Protections(f)
	}
	return nil
}

// Unprotected returns what a configuration lacks of the protections of some own files. ok is false if it cannot be read.
func Unprotected(own []*api.Protections, config []byte) (found []api.Impact, ok bool) {
	now := read(config)
	if now == nil {
		return nil, false
	}
	isFound := map[string]bool{}
	for _, protections := range own {
		for _, c := range changes.Unprotected(protections, now) {
			if text := c.Text(); !isFound[text] {
				isFound[text] = true
				found = append(found, api.Impact{Kind: c.Kind, Subject: c.Subject, Text: text, NeedsConsent: true})
			}
		}
	}
	return found, true
}

func effectsBetween(old, now *effective.File) (found []api.Impact) {
	if old == nil || now == nil {
		return nil
	}
	for _, c := range changes.Between(old, now) {
		if slices.Contains(effectKinds, c.Kind) {
			found = append(found, api.Impact{Kind: c.Kind, Subject: c.Subject, Text: c.Text()})
		}
	}
	return found
}

// read returns a configuration as binnacle-gateway runs it, or nil.
func read(raw []byte) *effective.File {
	if f := effective.Parse(raw); f != nil {
		return effective.Read(f, effective.Binnacle)
	}
	return nil
}
