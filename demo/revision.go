package demo

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// ownMessage marks the revisions that the demo made itself.
const ownMessage = "the demo's configuration"

// rollOutConfig makes what the nodes serve a revision, so that it can be edited on
// the page. It leaves the group alone once somebody else has made a revision.
func rollOutConfig(ctx context.Context, c *api.Client, l layout) error {
	revisions, err := c.Revisions(ctx, binnacle.DefaultGroup)
	if err != nil || slices.ContainsFunc(revisions, func(r api.Revision) bool { return r.Message != ownMessage }) {
		return err
	}
	config, err := json.MarshalIndent(l.config(), "", "  ") // its ports change with the offset
	if err != nil {
		return err
	}
	rev, err := c.CreateRevision(ctx, binnacle.DefaultGroup, api.NewRevision{Config: config, Message: ownMessage})
	if err == nil {
		_, err = c.StartRollout(ctx, binnacle.DefaultGroup, api.NewRollout{Revision: rev.Number})
	}
	return err
}
