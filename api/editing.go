package api

import (
	"net/url"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
)

// Media types of request bodies.
const (
	// MergePatchType is a JSON Merge Patch (RFC 7396).
	MergePatchType = "application/merge-patch+json"
	// JSONPatchType is a JSON Patch (RFC 6902).
	JSONPatchType = "application/json-patch+json"
	// RenderedType is a Rendered, which a push may send instead of a configuration.
	RenderedType = "application/vnd.binnacle.rendered+json"
)

// SourceTemplate is the Source of a revision that was rendered from flexible
// configuration.
const SourceTemplate = "template"

// The folders of Sources.Files.
const (
	SettingsFolder  = "settings/"
	PartialsFolder  = "partials/"
	TemplatesFolder = "templates/"
)

// Sources are all that a flexible configuration needs to be rendered again. They
// are as secret as the configuration itself.
type Sources struct {
	// Main names the file that is rendered.
	Main string `json:"main"`
	// Files has the text of Main and of the files in the three folders, by names
	// such as "settings/service.json".
	Files map[string]string `json:"files"`
	// Env has the environment variables that the templates read.
	Env map[string]string `json:"env,omitempty"`
}

// Rendered is a configuration with the sources that it was rendered from.
type Rendered struct {
	Config  string  `json:"config"`
	Sources Sources `json:"sources"`
}

// EditOptions go with every edit of a group's current revision.
type EditOptions struct {
	// Message is kept with the revision. The default names the edit.
	Message string
	// IfMatch is the ETag of what was read. The edit is refused with status 412 if
	// that has changed since.
	IfMatch string
	// CreateOnly refuses to replace an endpoint (If-None-Match: *).
	CreateOnly bool
	// DryRun validates and stores nothing.
	DryRun bool
	// Diff asks for Edited.Diff.
	Diff bool
	// Rollout is a strategy, all or steps. Without it no node is touched.
	Rollout string
	// Steps are those of the strategy steps, as ParseSteps reads them.
	Steps string
	// Expect is NewRollout.Expect, separated by commas.
	Expect string
	// SkipQueue is for emergencies. It edits the revision that the group runs, and starts the
	// rollout at once, in place of those that run or wait.
	SkipQueue bool
	// Preview makes a dry run start a preview without live calls.
	Preview bool
	// LiveCalls lets that preview repeat reads against backends.
	LiveCalls bool
	// Accept has the items of NewRollout.Accept, one on each line.
	Accept string
	// Consent and SkipPreview are as in NewRollout. In a group that requires previews, they do not cover the drafts that the edit carries.
	Consent     bool
	SkipPreview string
}

func (o EditOptions) query() url.Values {
	q := url.Values{}
	for key, value := range map[string]string{"message": o.Message, "rollout": o.Rollout, "steps": o.Steps, "expect": o.Expect, "skip_preview": o.SkipPreview} {
		if value != "" {
			q.Set(key, value)
		}
	}
	for key, on := range map[string]bool{"dry_run": o.DryRun, "diff": o.Diff, "skip_queue": o.SkipQueue, "consent": o.Consent} {
		if on {
			q.Set(key, "true")
		}
	}
	if o.Accept != "" {
		q["accept"] = strings.Split(o.Accept, "\n")
	}
	if o.Preview {
		q.Set("preview", "true")
		q.Set("live_calls", strconv.FormatBool(o.LiveCalls))
	}
	return q
}

// Edited answers an edit.
type Edited struct {
	// Revision is the one that the edit made, and its Parent the one that was
	// edited. After a dry run its number is 0.
	Revision
	// Unchanged says that the edit changed nothing. Revision is the current one then.
	Unchanged bool `json:"unchanged"`
	// ImpactList compares it with what the group should run. It is empty if Diff has the same.
	ImpactList
	// Drafts lists the revisions that were stored without a rollout and that the edit carries, oldest first.
	Drafts []Draft `json:"drafts,omitempty"`
	// Drops lists the protections of the current revision that the result lacks, and that no node has yet.
	Drops []Impact `json:"drops,omitempty"`
	// Diff compares what the group should run with the result.
	Diff *Diff `json:"diff,omitempty"`
	// Rollout brings the edit to the nodes, together with others of the same time.
	Rollout *Rollout `json:"rollout,omitempty"`
	// Preview is the one that a dry run with preview=true has started.
	Preview *Preview `json:"preview,omitempty"`
}

// Endpoint summarizes one endpoint of a configuration.
type Endpoint struct {
	Method   string            `json:"method"`
	Path     string            `json:"path"`
	Backends []EndpointBackend `json:"backends"`
	// Timeout is as written, such as "3s".
	Timeout string `json:"timeout,omitempty"`
	// RateLimit is for people, such as "100/s, 5/s per client". It holds for each node,
	// unless it says "for the group" or "in Redis".
	RateLimit string `json:"rate_limit,omitempty"`
	// Access is for people: "anyone" without a token check, else such as "token,
	// roles admin".
	Access   string    `json:"access"`
	Activity *Activity `json:"activity"`
}

// EndpointBackend is one call that an endpoint makes.
type EndpointBackend struct {
	Hosts      []string `json:"hosts"`
	URLPattern string   `json:"url_pattern"`
}

// EndpointList answers GET /v1/groups/{g}/endpoints.
type EndpointList struct {
	Revision binnacle.Revision `json:"revision"`
	Items    []Endpoint        `json:"items"`
}

// GitLink is the body of PUT /v1/groups/{g}/git.
type GitLink struct {
	// URL is the web address where the group's configuration is changed.
	URL string `json:"url"`
}
