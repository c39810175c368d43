package api

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
)

// RevisionState says what has become of a revision.
type RevisionState string

// The states of a revision. If several apply, it has the first.
const (
	// RevisionDesired is the revision that the nodes of the group should run.
	RevisionDesired RevisionState = "desired"
	// RevisionRollingOut is the target of a rollout that is under way or queued.
	RevisionRollingOut RevisionState = "rolling_out"
	// RevisionDraft was stored without a rollout, and the next edit carries it.
	RevisionDraft RevisionState = "draft"
	// RevisionLeftOut was a draft until a push or a rollout went on without it. It waits to be applied again or dropped.
	RevisionLeftOut RevisionState = "left_out"
	// RevisionSetAside was refused or dropped, or is an edit of such a revision. Edits do not build on it.
	RevisionSetAside RevisionState = "set_aside"
	// RevisionFailed has failed its last rollout.
	RevisionFailed RevisionState = "failed"
	// RevisionRolledBack was left by a rollback, a way back or an abort.
	RevisionRolledBack RevisionState = "rolled_back"
	// RevisionReplaced has run on nodes until another revision followed it.
	RevisionReplaced RevisionState = "replaced"
	// RevisionStored has reached no node by any rollout that the manager still keeps.
	RevisionStored RevisionState = "stored"
)

// Draft is a revision that was stored without a rollout, and that an edit carries.
type Draft struct {
	Revision binnacle.Revision `json:"revision"`
	Author   string            `json:"author,omitempty"`
	Message  string            `json:"message,omitempty"`
	// Harms lists its effects that need consent, and that the edit keeps. Each begins with a verb.
	Harms []string `json:"harms,omitempty"`
	// Undone is set if the result of the edit lacks all or part of its change.
	Undone bool `json:"undone,omitempty"`
	// Blocks is set if the group refuses a rollout of the edit for those harms, whatever its consent.
	Blocks bool `json:"blocks,omitempty"`
}

// LeftOutDraft is a revision whose change its group lacks after a push, a rollout or a rollback.
type LeftOutDraft struct {
	Revision binnacle.Revision `json:"revision"`
	Author   string            `json:"author,omitempty"`
	Message  string            `json:"message,omitempty"`
	// Own is set in the response to a push, and in a RolloutPlan, if the caller is its author.
	Own bool `json:"own,omitempty"`
	// Live is set if it was no draft, because a rollout has brought it to the nodes.
	Live bool `json:"live,omitempty"`
	// Base is the revision from which its own change leads.
	Base binnacle.Revision `json:"base,omitempty"`
	// Loses names a protection that only this draft has. It says what a change without the draft does, and begins with a verb.
	Loses string `json:"loses,omitempty"`
}

// ProblemOtherRevision is the Type of the Problem that refuses a rollout which would replace another revision than NewRollout.From.
const ProblemOtherRevision = "urn:binnacle:problem:other-revision"

// ProblemHarmfulDraft is the Type of the Problem that refuses an edit for the harm of a draft.
const ProblemHarmfulDraft = "urn:binnacle:problem:harmful-draft"

// ProblemLostProtection is the Type of the Problem that refuses a rollout which loses a protection or a check.
const ProblemLostProtection = "urn:binnacle:problem:way-back"

// ProblemWayBack is ProblemLostProtection, which a way back gets too. It needs consent, but no preview.
const ProblemWayBack = ProblemLostProtection

// RollbackPlan says what a rollback would do now.
type RollbackPlan struct {
	Group binnacle.Group `json:"group"`
	// From is the revision that nodes would leave, and To the one that they would get. 0 is their own file.
	From binnacle.Revision `json:"from"`
	To   binnacle.Revision `json:"to"`
	// Aborts is the id of the rollout in steps that it would abort, instead of starting a rollout.
	Aborts string `json:"aborts,omitempty"`
	// Follows is the id of a rollback that is under way already. Nothing would change.
	Follows string `json:"follows,omitempty"`
	// Refusals are those of the live nodes that could not run To, and have not run it since.
	Refusals *[]NodeRefusal `json:"refusals,omitempty"`
	// LeftOut lists the drafts that it would leave out, oldest first.
	LeftOut *[]LeftOutDraft `json:"left_out,omitempty"`
	// Undoes lists the changes that it would take off the nodes, oldest first.
	Undoes *[]LeftOutDraft `json:"undoes,omitempty"`
}

// NodeRefusal says why a node could not run a revision.
type NodeRefusal struct {
	Node binnacle.NodeID `json:"node"`
	Name string          `json:"name,omitempty"`
	// Time is by the node's clock. It is zero if the node has not tried the revision, but lacks what that needs.
	Time  time.Time `json:"time"`
	Error string    `json:"error"`
	// Missing is as in LedgerEntry.
	Missing string `json:"missing,omitempty"`
}

// RollbackPlan calls GET /v1/groups/{g}/rollback. It fails as RollbackFrom would.
func (c *Client) RollbackPlan(ctx context.Context, g binnacle.Group, from binnacle.Revision) (RollbackPlan, error) {
	return call[RollbackPlan](ctx, c, http.MethodGet, groupPath(g, "/rollback?from="+from.String()), nil)
}

// ApplyDraft makes the own change of a draft that was left out in the current revision.
func (c *Client) ApplyDraft(ctx context.Context, g binnacle.Group, n binnacle.Revision, o EditOptions) (Edited, error) {
	return c.edit(ctx, http.MethodPost, groupPath(g, "/revisions/"+n.String()+"/apply"), nil, o)
}

// DropDraft sets a draft aside with the edits on top of it, and keeps the drafts before it.
func (c *Client) DropDraft(ctx context.Context, g binnacle.Group, n binnacle.Revision) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodPost, groupPath(g, "/revisions/"+n.String()+"/set-aside?drop=true"), nil)
	return err
}
