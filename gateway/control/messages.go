package control

import (
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// Methods of a worker.
const (
	// MethodApply takes an Apply and answers with a WorkerStatus once the
	// configuration serves.
	MethodApply = "apply"
	// MethodStatus answers with a WorkerStatus.
	MethodStatus = "status"
	// MethodProbe lets the worker ask its own engine for its health page; the
	// answer is a WorkerStatus, the error says what the engine answered.
	MethodProbe = "probe"
	// MethodFlush exports all telemetry now.
	MethodFlush = "flush"
	// MethodInterval takes an Interval.
	MethodInterval = "interval"
	// MethodDrain takes a Drain: stay up, answer "Connection: close".
	MethodDrain = "drain"
	// MethodLimit takes a Limit, also before the first apply.
	MethodLimit = "limit"
	// MethodGroup takes a Group, also before the first apply. It answers with the
	// api.ShareRequest of the configuration that serves.
	MethodGroup = "group"
	// MethodQuotas takes an api.QuotaOrder and answers with its api.QuotaResult.
	MethodQuotas = "quotas"
	// MethodStop takes a Stop: close the listening sockets, finish what is in
	// flight, flush, exit.
	MethodStop = "stop"
	// MethodAdopt hands copies of the worker's listening sockets to the caller,
	// as files beside a WorkerStatus, in the order of its Listeners.
	MethodAdopt = "adopt"
	// MethodCredentials takes a list of api.Credential and merges it into the worker's
	// credential list, also before the first apply.
	MethodCredentials = "credentials"
	// MethodLocalRevocations waits until revocations have arrived at the port of
	// auth/revoker, and answers with them as a list of api.Credential.
	MethodLocalRevocations = "local_revocations"
	// MethodDiagnostics answers with the api.Diagnostics since the last such call. Its
	// lines are not fully masked yet. A log relay (see Launch.Output) has only this method.
	MethodDiagnostics = "diagnostics"
	// MethodSample answers with one file: a socket from which a candidate (see Launch.Candidate)
	// gets samples of requests. Sampling ends when it is closed.
	MethodSample = "sample"
)

// OutputSocket returns the name of the control socket of a program's log relay.
func OutputSocket(instance string) string { return "program-" + instance + ".sock" }

// MethodNode is the one method of an agent's own socket; it answers with the
// shape that gateway/agent documents.
const MethodNode = "node"

// Apply is a configuration to run.
type Apply struct {
	Ref api.RevisionRef `json:"ref"`
	// Config is the effective configuration: merged with the node's own file
	// and resolved.
	Config []byte `json:"config"`
	// Substitutions are those of engine.Config.
	Substitutions map[string]string `json:"substitutions,omitempty"`
	// Leave limits what a pushed configuration may access on this machine. It is nil
	// for the node's own file, which has no limits.
	Leave *Leave `json:"leave,omitempty"`
	// Unavailable is that of engine.Config. Config has no routes then.
	Unavailable bool `json:"unavailable,omitempty"`
	// PrivateProxies is that of api.PlanRevision.
	PrivateProxies bool `json:"private_proxies,omitempty"`
}

// TrustsEveryPeer is that of engine.Config.
func (a Apply) TrustsEveryPeer() bool { return a.Ref.Number != 0 && !a.PrivateProxies }

// Preview is the job of a candidate; see Launch.Candidate.
type Preview struct {
	Order     api.PreviewOrder `json:"order"`
	Running   Apply            `json:"running"`
	Candidate Apply            `json:"candidate"`
	// Keys are the API keys of the group's credential list.
	Keys  []api.Credential `json:"keys,omitempty"`
	Allow Allow            `json:"allow,omitzero"`
}

// Try is the job of a try's process; see Launch.Try.
type Try struct {
	// Request is nil for the examples.
	Request *api.TryRequest `json:"request,omitempty"`
	Running Apply           `json:"running"`
	// Candidate is nil for the running configuration.
	Candidate   *Apply           `json:"candidate,omitempty"`
	Credentials []api.Credential `json:"credentials,omitempty"`
	Allow       Allow            `json:"allow,omitzero"`
}

// Allow is the node's krakendfile.AllowList, for the references of tried requests and examples.
type Allow struct {
	Env   []string `json:"env,omitempty"`
	Files []string `json:"files,omitempty"`
}

// Leave is engine.Leave on the wire.
type Leave struct {
	LuaLibs bool     `json:"lua_libs"`
	Files   []string `json:"files"`
	// Env is nil only from an agent that does not restrict credentials yet.
	Env          []string `json:"env"`
	Destinations []string `json:"destinations,omitempty"`
}

// WorkerStatus is a worker's report on itself.
type WorkerStatus struct {
	PID     int       `json:"pid"`
	Version string    `json:"version"`
	Started time.Time `json:"started"`
	// Current is what serves now; nil before the first apply.
	Current *api.RevisionRef `json:"current,omitempty"`
	// Serving is true once the listening sockets are being accepted from.
	Serving  bool `json:"serving"`
	Draining bool `json:"draining"`
	// Stopping is true after a stop call.
	Stopping bool `json:"stopping"`
	// Accepting is true until the worker takes no more connections, which is a moment after a stop call.
	Accepting bool `json:"accepting,omitempty"`
	// Connections counts open client connections.
	Connections int64 `json:"connections"`
	// Goroutines counts the process's goroutines, to detect leaks from swaps.
	Goroutines int `json:"goroutines"`
	// QuietSeconds is how long a draining worker has had no requests other than
	// health checks. It is 0 if the worker is not draining.
	QuietSeconds float64 `json:"quiet_seconds,omitempty"`
	// LongestTimeoutSeconds is the longest endpoint timeout of the configurations
	// that the worker has served. No request in flight runs for longer.
	LongestTimeoutSeconds float64 `json:"longest_timeout_seconds,omitempty"`
	// Listeners are the addresses of the inherited sockets.
	Listeners []string `json:"listeners"`
	// Relay is where it sends its telemetry, as its Launch says.
	Relay string `json:"relay,omitempty"`
	// Certificates are the TLS certificates in use.
	Certificates []api.Certificate `json:"certificates,omitempty"`
	// ProxyStatus is reported to the manager.
	api.ProxyStatus
}

// Interval sets how often telemetry is exported.
type Interval struct {
	Seconds float64 `json:"seconds"`
}

// Drain sets or ends draining.
type Drain struct {
	On bool `json:"on"`
}

// Limit sets the fallback rate of a node without a valid lease.
type Limit struct {
	// Rate is in requests per second; null is no limit.
	Rate *float64 `json:"rate"`
}

// Group is what a worker needs to enforce the rate limits of its group.
type Group struct {
	// Name is unique among clusters and groups. It is empty until the node has enrolled.
	Name   string     `json:"name"`
	Shares api.Shares `json:"shares"`
	// Levels are those of the worker's predecessor. They are sent only before it serves.
	Levels []api.BucketLevel `json:"levels,omitempty"`
}

// GroupState is the response to a Group.
type GroupState struct {
	// Limits are those that need a share.
	Limits []api.GroupLimit `json:"limits"`
	// Quotas says that the configuration charges a quota.
	Quotas bool `json:"quotas,omitempty"`
	// Levels lack the buckets that will be full soon.
	Levels []api.BucketLevel `json:"levels,omitempty"`
}

// Stop ends the worker within the given time.
type Stop struct {
	Seconds float64 `json:"seconds"`
}

// ExitRequestsCut is the exit code of a worker that aborted requests at a stop.
const ExitRequestsCut = 75

// WorkerEnv is the environment variable that carries a Launch as JSON from the
// agent to the worker that it starts.
const WorkerEnv = "BINNACLE_WORKER"

// Launch is what a worker is started with.
type Launch struct {
	// Files names the inherited descriptors from 3 on: "control" is the
	// listening control socket, "crash" the file for a panic's text, the others
	// are listening sockets for traffic.
	Files []string `json:"files"`
	// Socket is the path of the control socket, which the worker removes at a
	// clean end.
	Socket string `json:"socket"`
	// Relay is the base URL of the agent's OTLP relay for this worker. Without it
	// the worker exports to no agent.
	Relay string `json:"relay"`
	// Instance distinguishes this process from the node's others in telemetry.
	Instance string `json:"instance"`
	Name     string `json:"name,omitempty"`
	// IntervalSeconds is the export interval to begin with.
	IntervalSeconds float64 `json:"interval"`
	// DieWithParent ends the worker when the agent is gone.
	DieWithParent bool `json:"die_with_parent"`
	// DrainDelaySeconds is how long a worker keeps serving after SIGTERM while it
	// reports not ready, unless the agent stops it sooner.
	DrainDelaySeconds float64 `json:"drain_delay_seconds,omitempty"`
	// Output, if set, makes the process a log relay instead of a worker. It copies
	// standard input to standard error, and finally saves the last lines in this
	// file. It opens Socket itself.
	Output string `json:"output,omitempty"`
	// Candidate makes the process the candidate of a preview instead of a worker. It reads a
	// Preview from standard input, and ends when that is closed. Descriptor 3 is the socket from
	// MethodSample. To descriptor 4 it writes a series of api.PreviewReport.
	Candidate bool `json:"candidate,omitempty"`
	// Try makes the process that of a try. It reads a Try from standard input, and writes an
	// api.TryReport to standard output.
	Try bool `json:"try,omitempty"`
	// LogFormat is text or json, LogLevel as slog.Level prints it.
	LogFormat string `json:"log_format"`
	LogLevel  string `json:"log_level"`
}

// Names of descriptors in Launch.Files.
const (
	FileControl = "control"
	FileCrash   = "crash"
	FileTraffic = "traffic"
)
