package demo

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// These messages mark the revisions that the demo made itself.
const (
	ownMessage     = "the demo's configuration"
	harmfulMessage = "the demo's harmful change"
)

// rollOutFirstConfig is rollOutConfig for the start of the demo. A story makes the first revision later,
// because its fault would be told as one that has followed a rollout.
func rollOutFirstConfig(ctx context.Context, c *api.Client, l layout, tellsStory bool) error {
	revisions, err := c.Revisions(ctx, binnacle.DefaultGroup)
	if err != nil || tellsStory && len(revisions) == 0 {
		return err
	}
	return rollOutConfig(ctx, c, l)
}

// rollOutConfig makes what the nodes serve a revision, so that it can be edited on
// the page. It leaves the group alone once somebody else has made a revision.
func rollOutConfig(ctx context.Context, c *api.Client, l layout) error {
	isEdited, err := hasVisitorsRevision(ctx, c)
	if err != nil || isEdited {
		return err
	}
	_, err = rollOut(ctx, c, l.config(), ownMessage, api.NewRollout{Strategy: "all"}) // Its ports change with the offset.
	return err
}

func hasVisitorsRevision(ctx context.Context, c *api.Client) (bool, error) {
	revisions, err := c.Revisions(ctx, binnacle.DefaultGroup)
	isVisitors := func(r api.Revision) bool { return r.Message != ownMessage && r.Message != harmfulMessage }
	return slices.ContainsFunc(revisions, isVisitors), err
}

// rollOut saves a configuration as a revision, and starts its rollout.
func rollOut(ctx context.Context, c *api.Client, config map[string]any, message string, how api.NewRollout) (api.Rollout, error) {
	text, err := json.MarshalIndent(config, "", "  ")
	if err != nil {
		return api.Rollout{}, err
	}
	revision, err := c.CreateRevision(ctx, binnacle.DefaultGroup, api.NewRevision{Config: text, Message: message})
	if err != nil {
		return api.Rollout{}, err
	}
	how.Revision = revision.Number
	return c.StartRollout(ctx, binnacle.DefaultGroup, how)
}
