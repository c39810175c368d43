package configdiff

import (
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// effectKinds lists the changes that a diff names. It shows all others as fields.
var effectKinds = append([]string{api.ImpactPathClosed, api.ImpactPathTaken}, changes.Losses...)

// Effects returns what follows from two configurations of binnacle-gateway whatever their traffic, with its text. No
// gate would notice it: a browser refuses a response that was served, and exposed data fails nobody.
func (c Change) Effects() (found []api.Impact) {
	return effectsBetween(c.old.inEffect(), c.now.inEffect())
}

// EffectsOnKrakenD is Effects for a KrakenD, whose edition the earlier configuration shows.
func (c Change) EffectsOnKrakenD() []api.Impact {
	old, now := parse(c.Before), parse(c.After)
	if old == nil || now == nil {
		return nil
	}
	edition := effective.Community
	if effective.HasEnterpriseBlocks(old) {
		edition = effective.Enterprise
	}
	return effectsBetween(effective.Read(old, edition), effective.Read(now, edition))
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
	if f := parse(raw); f != nil {
		return effective.Read(f, effective.Binnacle)
	}
	return nil
}

// parse returns nil for what is no gateway's configuration.
func parse(raw []byte) *krakendfile.File {
	source, err := krakendfile.NewSource("", raw)
	if err != nil {
		return nil
	}
	if f := krakendfile.Read(source, krakendfile.ToCheck); len(f.Faults) == 0 {
		return f
	}
	return nil
}
