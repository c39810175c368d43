package deploycheck

import (
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
)

// harmful lists the kinds of changes that can fail a check.
var harmful = slices.Concat([]string{api.ImpactEndpointRemoved, api.ImpactTimeoutExceeded}, changes.Losses, changes.ResponseLosses)

// changes returns what follows from the files alone.
func (c *check) changes() (found []Finding) {
	all := changes.Between(c.old, c.now)
	takeover := changes.TakenBy(takersIn(all))
	for _, change := range all {
		f := Finding{
			Level: Note, Kind: change.Kind, Subject: change.Subject, Text: change.Text(),
			Endpoints: change.Endpoints, phrase: change.Phrase, topic: change.Topic,
		}
		if slices.Contains(harmful, f.Kind) {
			f.Level = Harm
		}
		// Each finding names its own takers, and their one line names them all.
		if f.Kind == api.ImpactPathTaken {
			f.phrase = takeover
		}
		// Nothing shows which clients have the credentials, so a stricter check is a note.
		if f.Kind == api.ImpactEndpointRestricted {
			use := c.uses.of(f.Subject)
			f.Requests = use.Requests
			f.LastRequest = use.LastRequest
		}
		found = append(found, f)
	}
	return append(found, c.keyChanges()...)
}

// takersIn returns the new endpoints that get requests of old ones, each once.
func takersIn(all []changes.Change) (takers []string) {
	for _, change := range all {
		takers = append(takers, change.Takers...)
	}
	slices.Sort(takers)
	return slices.Compact(takers)
}

// keyChanges returns the API keys that lose access.
func (c *check) keyChanges() (found []Finding) {
	if c.old == nil || c.old.Blocks[credentials.Namespace] == nil {
		return nil
	}
	for _, i := range configdiff.Of(c.Old.Source.JSON, c.New.Source.JSON).Impacts() {
		f := Finding{Level: Note, Kind: i.Kind, Subject: i.Subject}
		switch i.Kind {
		case api.ImpactKeyRemoved, api.ImpactKeyReplaced:
			f.Text = "removes an API key named " + i.Subject
		case api.ImpactKeyRestricted:
			f.Text = "takes a role from the API key " + i.Subject
		default:
			continue
		}
		found = append(found, f)
	}
	return found
}
