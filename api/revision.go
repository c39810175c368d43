package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
)

// Revision describes one immutable configuration of a group.
type Revision struct {
	RevisionRef
	Group   binnacle.Group    `json:"group"`
	Parent  binnacle.Revision `json:"parent"`
	Author  string            `json:"author,omitempty"`
	Message string            `json:"message,omitempty"`
	Created time.Time         `json:"created"`
	// Bytes is the size of the configuration as pushed.
	Bytes int `json:"bytes"`
	// Warnings came up in validation without refusing the revision; one says
	// so when the build was not tried.
	Warnings []Fault `json:"warnings,omitempty"`
	// Source says what the configuration was made from: yaml, toml or template. It
	// is empty when nodes get the text that was written.
	Source string `json:"source,omitempty"`
	// Commit and CommitURL name the commit that it was pushed from.
	Commit    string `json:"commit,omitempty"`
	CommitURL string `json:"commit_url,omitempty"`
	// State is set only in the list of a group's revisions.
	State RevisionState `json:"state,omitempty"`
	// LeftOutBy names what has left the revision out, such as "the rollback r4 by ann". Base is the revision from which
	// its own change leads. Both are set only in that list, for a revision that waits to be applied again.
	LeftOutBy string            `json:"left_out_by,omitempty"`
	Base      binnacle.Revision `json:"base,omitempty"`
}

// NewRevision is what POST /v1/groups/{g}/revisions takes. Config is the request
// body; the others are query parameters: message, dry_run, format, commit,
// commit_url. With Sources the body is a Rendered.
type NewRevision struct {
	// Config is JSON, YAML or TOML, which the manager tells apart. JSON in UTF-8
	// is kept byte for byte, and the hash is over these bytes; all else becomes
	// such JSON first.
	Config  []byte
	Message string
	// Author is the caller's token name; the manager sets it.
	Author string
	// DryRun validates and stores nothing.
	DryRun bool
	// Format is krakend or opaque, for the first revision of a group, which
	// settles it; empty is what the group has, else krakend.
	Format string
	// Commit is the commit that Config is from, and CommitURL its web address.
	Commit, CommitURL string
	// Sources are what Config was rendered from, if it was.
	Sources *Sources
	// ForRollout says that a rollout follows. An unknown group is then refused as a
	// likely typo, unless Format is set or the configuration names the group. The revision
	// becomes the current one only when its rollout is accepted.
	ForRollout bool
	// KeepCurrent stores the revision without making it the one that the next edit changes.
	KeepCurrent bool
	// IfMatch is the RevisionETag of the current revision, which is 0 in a group without one. The push
	// is refused with status 412 if another revision is the current one, unless that has the same content.
	IfMatch string
}

// Fault is one reason why a configuration is refused.
type Fault struct {
	// Stage is parse, schema, init or build, or advice for a warning that no check fails on.
	Stage string `json:"stage"`
	// File names one of the Sources. It is empty for the configuration itself.
	File string `json:"file,omitempty"`
	// Line and Column are 1-based, 0 when unknown.
	Line   int `json:"line,omitempty"`
	Column int `json:"column,omitempty"`
	// Path is a JSON pointer (RFC 6901), empty when unknown.
	Path string `json:"path,omitempty"`
	// Message says what is expected there. It holds no value of the
	// configuration, so that anybody may read it.
	Message string `json:"message"`
	// Detail says the same with the values that the file has. It is empty where
	// there are none, and for all who may not read the configuration.
	Detail string `json:"detail,omitempty"`
}

// String is the fault in one line for those who may read the configuration:
// "build: line 3, column 4: /path: what is wrong".
func (f Fault) String() string {
	var b strings.Builder
	b.WriteString(f.Stage)
	if f.File != "" {
		b.WriteString(": " + f.File)
	}
	if f.Line > 0 {
		fmt.Fprintf(&b, ": line %d, column %d", f.Line, f.Column)
	}
	if f.Path != "" {
		b.WriteString(": " + f.Path)
	}
	b.WriteString(": " + cmp.Or(f.Detail, f.Message))
	return b.String()
}

// CreatedRevision is the response to a push. Existing is true when the same bytes were a
// revision already.
type CreatedRevision struct {
	Revision
	Existing bool `json:"existing"`
	// Replaces is the revision that was the current one, or is it after a dry run.
	Replaces binnacle.Revision `json:"replaces,omitempty"`
	// LeftOut lists the drafts whose changes the file lacks, oldest first. A push for a rollout leaves
	// them out once that is accepted.
	LeftOut []LeftOutDraft `json:"left_out,omitempty"`
	// Undoes lists the changes by others that the group runs, and that a rollout of the file takes off the nodes.
	// A push for a rollout leaves that to the rollout.
	Undoes []LeftOutDraft `json:"undoes,omitempty"`
	// ImpactList compares it with what the group should run. A dry run has none.
	ImpactList
}

// Event is one entry of the event log.
type Event struct {
	// ID rises with time within a cluster.
	ID   uint64    `json:"id"`
	Time time.Time `json:"time"`
	// Kind is dotted, e.g. "node.joined"; docs list them.
	Kind  string          `json:"kind"`
	Group binnacle.Group  `json:"group,omitempty"`
	Node  binnacle.NodeID `json:"node,omitempty"`
	// NodeName is what the node was called then.
	NodeName string `json:"node_name,omitempty"`
	// Actor is a token's name, a node's id or "manager".
	Actor   string          `json:"actor"`
	Message string          `json:"message"`
	Data    json.RawMessage `json:"data,omitempty"`
	// Groups has those of the services that it is about, also the empty one of a cluster's first service. DisplayName
	// is what people call them. Both are set in responses, and are not stored.
	Groups      []binnacle.Group `json:"groups,omitempty"`
	DisplayName string           `json:"display_name,omitempty"`
}
