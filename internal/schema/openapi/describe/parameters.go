package describe

import "github.com/binnacle-project/binnacle/internal/report/timerange"

// param is a parameter in the form of OpenAPI.
type param struct {
	Name        string  `json:"name"`
	In          string  `json:"in"`
	Description string  `json:"description"`
	Required    bool    `json:"required,omitempty"`
	Schema      *schema `json:"schema"`
}

func query(name string, s *schema, description string) param {
	return param{Name: name, In: "query", Description: description, Schema: s}
}

func header(name, description string) param {
	return param{Name: name, In: "header", Description: description, Schema: text}
}

func required(p param) param {
	p.Required = true
	return p
}

func limit(byDefault, most int) param {
	return query("limit", &schema{Type: "integer", Default: byDefault, Minimum: 1, Maximum: most}, "The maximum number of items.")
}

// oneOf is a string with the given values, of which the first is the default.
func oneOf(values ...any) *schema { return &schema{Type: "string", Enum: values, Default: values[0]} }

var (
	text     = &schema{Type: "string"}
	boolean  = &schema{Type: "boolean"}
	number   = &schema{Type: "integer", Format: "int64", Minimum: 0}
	binary   = &schema{Type: "string", Format: "binary"}
	anything = &schema{}
	document = &schema{Type: "object", Values: anything}
)

// pathParams describes the wildcards of patterns, each with the segment before it. A pattern
// that ends in a slash has the wildcard {path} there.
var pathParams = map[string]param{
	"groups/{group}":     {Schema: text, Description: "The name of a group, such as default."},
	"nodes/{id}":         {Schema: text, Description: "The id of a node."},
	"backends/{id}":      {Schema: text, Description: "The host and port of a backend."},
	"rollouts/{id}":      {Schema: text, Description: "The id of a rollout."},
	"incidents/{id}":     {Schema: text, Description: "The id of an incident."},
	"previews/{id}":      {Schema: text, Description: "The id of a preview."},
	"tokens/{id}":        {Schema: text, Description: "The id of a token."},
	"silences/{id}":      {Schema: text, Description: "The id of a silence."},
	"sessions/{id}":      {Schema: text, Description: "The id of a session."},
	"managers/{name}":    {Schema: text, Description: "The name of a manager."},
	"revisions/{n}":      {Schema: number, Description: "The number of a revision."},
	"configs/{sha256}":   {Schema: text, Description: "The SHA-256 hash of a revision, in hexadecimal."},
	"endpoints/{method}": {Schema: text, Description: "The HTTP method of the endpoint."},
	"{path}":             {Schema: text, Description: "The path of the endpoint, such as users/{id}. Its slashes may be percent-encoded."},
	"grafana/{path}":     {Schema: text, Description: "The path of a file or a folder."},
	"pprof/{path}":       {Schema: text, Description: "The name of a profile, such as profile, heap, goroutine or trace."},
	"v1/{path}":          {Schema: text, Description: "A path of the Prometheus HTTP API, such as query or query_range."},
	"api/{path}":         {Schema: text, Description: "A path of the Jaeger query API, such as services or traces."},
}

// Parameters that several operations have.
var (
	since    = query("since", text, "The start of the time range: "+timerange.Forms+". Durations count back from now, and the default time zone is UTC.")
	until    = query("until", text, "The end of the time range, in the same forms as since.")
	window   = query("window", &schema{Type: "integer", Enum: []any{30, 60, 300, 3600}, Default: 60}, "The period that the activity covers, in seconds.")
	group    = query("group", text, "Selects one group.")
	node     = query("node", text, "Selects one node by its id or name. A name that several nodes have gets 400, and a forgotten node has only its id.")
	backend  = query("backend", text, "Selects one backend by its host and port.")
	method   = query("method", text, "Selects an HTTP method.")
	route    = query("route", text, "Selects an endpoint by its path, such as /users/{id}.")
	revision = query("revision", number, "The number of a revision. The default is the current one.")
	message  = query("message", text, "A message that is kept with the revision.")
	dryRun   = query("dry_run", boolean, "Validates without storing anything.")
	wait     = query("wait", &schema{Type: "string", Default: "2s"}, "How long to wait for the nodes to confirm the change, up to 10s.")
	ifMatch  = header("If-Match", "The ETag of what you read. The edit is refused if that has changed.")
)

// editParams returns the parameters of every edit, followed by more.
func editParams(more ...param) []param {
	return append([]param{
		message, dryRun,
		query("diff", boolean, "Includes the differences in the response."),
		query("preview", boolean, "With dry_run, starts a preview of the result."),
		query("rollout", &schema{Type: "string", Enum: []any{"all", "steps"}}, "Rolls out the result with this strategy. Without it, no node changes."),
		query("steps", text, "The steps of the rollout with their bake times, such as 1/2m,50%/2m,100%/5m."),
		query("expect", text, "Intended effects that must not fail the rollout, separated by commas."),
		query("skip_queue", boolean, "For emergencies: edits the revision that the group runs, and replaces its running and queued rollouts."),
	}, more...)
}
