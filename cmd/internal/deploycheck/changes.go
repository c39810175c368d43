package deploycheck

import (
	"maps"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
)

// harmful lists the kinds that can fail a check.
var harmful = []string{
	api.ImpactEndpointRemoved, api.ImpactTimeoutExceeded, api.ImpactProtectionLost, api.ImpactCheckLost, api.ImpactLimitLost,
	api.ImpactForwardingLost, api.ImpactOriginLost, api.ImpactCORSMethodLost, api.ImpactCORSHeaderLost,
}

// changes returns what `binnacle config diff` says of the two files.
func (in *Input) changes(u uses) (found []Finding) {
	if in.Old == nil {
		return nil
	}
	before, after := in.Old.Source.JSON, in.New.Source.JSON
	for _, i := range configdiff.Effects(before, after) {
		f := Finding{Level: Note, Kind: i.Kind, Subject: i.Subject, Text: i.Text}
		if slices.Contains(harmful, i.Kind) {
			f.Level = Harm
		}
		if i.Kind == api.ImpactPathClosed {
			f.Text += ", if binnacle-gateway serves it"
		}
		found = append(found, f)
	}
	// Nothing shows which clients have the credentials, so these are notes.
	for _, i := range configdiff.Impacts(before, after) {
		f := Finding{Level: Note, Kind: i.Kind, Subject: i.Subject}
		switch e := u.of(i.Subject); {
		case i.Kind == api.ImpactEndpointRestricted && e.Requests > 0:
			f.Text = "changes who may call " + i.Subject + ", which had " + describeUse(e)
			f.Requests, f.LastRequest = e.Requests, e.LastRequest
		case i.Kind == api.ImpactKeyRemoved, i.Kind == api.ImpactKeyReplaced:
			f.Text = "removes an API key named " + i.Subject
		case i.Kind == api.ImpactKeyRestricted:
			f.Text = "takes a role from the API key " + i.Subject
		default:
			continue
		}
		found = append(found, f)
	}
	return append(found, in.removedBlocks()...)
}

// foreignBlocks counts the uses of each block that can refuse requests, and that Binnacle does not run.
func (f *File) foreignBlocks(keep func(endpoint string) bool) map[string]int {
	extras := []config.ExtraConfig{f.Config.ExtraConfig}
	for i, e := range f.Config.Endpoints {
		if !keep(f.names[i]) {
			continue
		}
		extras = append(extras, e.ExtraConfig)
		for _, b := range e.Backend {
			extras = append(extras, b.ExtraConfig)
		}
	}
	counts := map[string]int{}
	for _, extra := range extras {
		for key := range extra {
			family, _, _ := strings.Cut(key, "/")
			if blocks.Find(key).Name == "" && slices.Contains([]string{"plugin", "auth", "security", "validation"}, family) {
				counts[key]++
			}
		}
	}
	return counts
}

// removedBlocks names the plugins and the like that are gone. Only their authors know whether they protected anything.
func (in *Input) removedBlocks() (found []Finding) {
	was, is := in.Old.foreignBlocks(in.New.has), in.New.foreignBlocks(in.Old.has)
	for _, name := range slices.Sorted(maps.Keys(was)) {
		if lost := was[name] - is[name]; lost > 0 {
			text := "removes " + name + " in " + words.Plural(lost, "place") + "; Binnacle does not know what that block did"
			found = append(found, Finding{Level: Note, Kind: kindBlockRemoved, Subject: name, Text: text})
		}
	}
	return found
}
