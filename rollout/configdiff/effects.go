package configdiff

import (
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
	"github.com/binnacle-project/binnacle/krakendfile"
)

// effectKinds lists the changes that a diff names. It shows all others as fields.
var effectKinds = append([]string{api.ImpactPathClosed, api.ImpactPathTaken}, changes.Losses...)

// Effects returns what follows from two configurations of binnacle-gateway whatever their traffic, with its text. No
// gate would notice it: a browser refuses a response that was served, and exposed data fails nobody.
func Effects(before, after []byte) (found []api.Impact) {
	old, now := read(before), read(after)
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

// read returns nil for what is no gateway's configuration.
func read(raw []byte) *effective.File {
	source, err := krakendfile.NewSource("", raw)
	if err != nil {
		return nil
	}
	if f := krakendfile.Read(source, krakendfile.ToCheck); len(f.Faults) == 0 {
		return effective.Read(f, effective.Binnacle)
	}
	return nil
}
