// Package module says what a feature of the gateway is. A Module describes its blocks of
// extra_config to the rest of the product, and adds Steps to the path of a request. It is built
// in an Env, which decides what it can reach. Package modules has the table of all modules.
package module

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/node"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// A Module is one feature. All its parts are optional.
type Module struct {
	Namespaces []Namespace
	// Setup runs once in each build, before the endpoints are built. It may change them.
	Setup func(*Env)
	// Prepare checks or completes a backend before it is built.
	Prepare func(*Env, *config.Backend)
	Steps   []Step
	// Local returns what answers the calls to a backend within the process, or nil. It takes the
	// place of all Transport steps.
	Local func(*Env, *config.Backend) http.RoundTripper
	// Decoded returns what reads the data of a backend's responses before they are filtered, or nil.
	Decoded func(*Env, *config.Backend) func(ctx context.Context, data map[string]any)
	// Agent builds an async agent, of which e is the endpoint. newProxy returns nil after a fault.
	Agent func(env *Env, a *config.AsyncAgent, e *config.EndpointConfig, newProxy func() proxy.Proxy)
	// Reason returns the reason of a request that fails with an error of the module, or "".
	Reason func(error) reason.Reason
}

// A Namespace describes one block of extra_config. A name with @ is one of Binnacle's own, which
// KrakenD takes for a comment.
type Namespace struct {
	// Name is that of KrakenD 2. Library is the one that the module's library looks for, if that is
	// another, and Aliases are further ones that KrakenD reads.
	Name, Library string
	Aliases       []string
	Levels        Level
	Support       Support
	Enterprise    bool
	// Note says what is different here, what stands in for an ignored block, or what would
	// happen without a refused one.
	Note string
	// Instead says what can replace a refused block.
	Instead string

	// Shape is a zero value of what the block decodes into; nil is anything. A wrong type is a
	// fault, and an unknown key a warning. Exact says that keys are read in their exact case.
	Shape any
	Exact bool
	// Help explains keys of the block. Editors show it on hover.
	Help map[string]string
	// Own are Binnacle's own keys in the block.
	Own []Key
	// Unread are the keys of KrakenD's schemas that the module does not read.
	Unread []Unread
	// EnterpriseKeys are unread keys that also stop a standalone gateway.
	EnterpriseKeys []string
	// Secrets are the keys whose values, with all that they contain, no diff or fault shows.
	Secrets []string
	// Files are the keys that name files. A change of their content rechecks open WebSockets.
	Files []string
	// Check reports settings that have the right types, but do not do what they seem to do.
	Check func(s *Survey, path string, l Level, block any)
	// Unused says why the file has no use for the block, or returns "".
	Unused func(*Survey) string

	// FaultUnlessStored says that earlier versions did not check or refuse the block.
	// Revisions that they accepted keep running, and values that mean "off" are never faults.
	FaultUnlessStored bool
	// TightenedAt are the levels at which an earlier release ignored the block. Its faults
	// there stop no configuration from running; see krakendfile.File.Tightened.
	TightenedAt Level
	// IgnoredAt are further levels at which KrakenD reads the block, without an effect on traffic.
	IgnoredAt Level

	// Traits add to those of the name's family.
	Traits Trait
	// FastIf lets a block without the trait Fast take the fast path.
	FastIf  func(block any) bool
	Preview Isolation
	// Untried returns the settings of a Contained block that samples cannot show, and their name.
	// It removes those that depend on other requests.
	Untried func(block map[string]any) (name, settings string)
	// Stateless returns the part of a Stateful block that needs no state, which a try runs after the
	// limits. That function reports whether it has let the request pass.
	Stateless func(env *Env, path string, block any) func(*gin.Context) bool
	// Auth is nil unless the block authenticates the clients of an endpoint.
	Auth *Auth
	// Decodes lists what the block spends to decode a request's body.
	Decodes []budget.Cost
	// StreamObstacle names what in the block needs a decoded response, or returns "".
	StreamObstacle func(block any) string
	// Service names a backend that the block calls in another way than by HTTP.
	Service func(hosts []string) string
	// Destination returns where the block sends the node's credentials. host is that of its backend.
	Destination func(block any, host string) node.Destination
	// Credentials returns the credentials that the block gives to a backend, or nil.
	Credentials func(block any) any
}

// Auth describes an authenticator. Its step reports each client to request.Authenticated.
type Auth struct {
	// Credential is what a client needs, as in "API key".
	Credential string
	// Reasons are those of its rejections. A rollout that expects authentication excuses them.
	Reasons []reason.Reason
	// Demands lists its optional checks, each by the keys that it needs. A preview reports their loss.
	Demands [][]string
	// Neutral are the keys that do not decide who is let in.
	Neutral []string
	// Personal returns the headers that tell the backends of e who is calling, so that no cache
	// mixes up callers. It is also asked about endpoints without the block.
	Personal func(env *Env, e *config.EndpointConfig) []string
	// Fills returns the headers that it sets for the backends of e. The catch-all removes them.
	Fills func(e *config.EndpointConfig) []string
	// Sets returns all headers that it sets for the backends of e, also those that carry a client's
	// credential on the way in. They follow no redirect to another server.
	Sets func(env *Env, e *config.EndpointConfig) []string
	// Unverified returns those of the Personal headers of e whose values a client can choose.
	Unverified func(e *config.EndpointConfig) []string
	// Doubt says why a limit that counts the clients of e by a header, or by consumer if that is "",
	// cannot tell them apart. It returns "" if the authenticator knows no reason.
	Doubt func(env *Env, e *config.EndpointConfig, header string) krakendfile.Known
	// Hide adds what no output may show. Every authenticator has it, and it runs before Setup.
	Hide func(*Env, *telemetry.ScopeOptions)
	// Revoked returns a function that reports whether a credential of an open WebSocket is no longer
	// good. That function also gets the credentials of other authenticators.
	Revoked func(*Env) func(credential any, opened time.Time) bool
	// Holders returns a function that lists the credentials that the node knows.
	Holders func(*Env) func() []Holder
	// Detail names, for a preview, the setting that has caused an error, or returns "".
	Detail func(error) string
}

// A Holder is a credential with the name of its owner.
type Holder struct {
	// ID is that of its request.Credential. Label tells it from others of the owner, and is no secret.
	Name, ID, Label string
}

// A Key is one of Binnacle's own keys in a block.
type Key struct {
	Name, Help string
	// Levels are those of its block unless they are set.
	Levels Level
	// In names the lists of the block whose items have the key. Such a key is a comment elsewhere.
	In []string
}

// Unread are keys of a supported block that are ignored or refused for the same reason.
type Unread struct {
	Keys    []string
	Support Support
	Note    string // as that of a Namespace
}

// Ignore returns keys that have no effect, for a reason.
func Ignore(because string, keys ...string) Unread { return Unread{keys, Ignored, because} }

// Refuse returns keys that are refused, and says what would happen without them.
func Refuse(without string, keys ...string) Unread { return Unread{keys, Refused, without} }

// A Trait is a fact about a block on which other features depend.
type Trait uint32

const (
	// Fast blocks read no values of a response, so their endpoints can take the fast path.
	Fast Trait = 1 << iota
	// Guards marks a block that can refuse a request. No other endpoint may be a side door to it.
	Guards
	// Restricts marks those of them that decide who may call.
	Restricts
	// Admits marks a block whose change rechecks open WebSockets.
	Admits
	// ShapesCalls marks a block whose change voids what was learned from a backend's responses.
	ShapesCalls
	// AddsHeaders marks a block that can add any header to a call.
	AddsHeaders
	// EditsRequests marks a block that can set a request's headers before limits read them.
	EditsRequests
	// SignsCalls marks a block of a backend that can add the gateway's credentials to a call.
	SignsCalls
	// ReadsQuery marks a block that judges the parsed query.
	ReadsQuery
	// ReadsPath marks a block that judges the path, in each of its spelling.Readings.
	ReadsPath
	// RunsScripts marks a block that can set parameters, and the fields of a response.
	RunsScripts
	// CopiesRequest and CopiesResponse mark blocks that hold bodies once more.
	CopiesRequest
	CopiesResponse
	// NoWebSocket marks a block that cannot work on a WebSocket's handshake.
	NoWebSocket
	// HasClaims marks a block that validates a token with claims.
	HasClaims
	// Opaque marks a block whose nested objects are the user's own data.
	Opaque
	// Rewrites marks a block of a backend that can remove any part of a call or its response.
	Rewrites
	// ForBrowsers marks the block that tells browsers which origins may read a response.
	ForBrowsers
	// ServesFiles marks a block that serves the folder in its key path.
	ServesFiles
	// ChargesQuota marks a block that charges a quota.
	ChargesQuota
	// LimitsTiers marks a block that has the rate limits of each tier of clients.
	LimitsTiers
	// Exclusive marks a check that no edition of KrakenD has. Neither it nor a key in it is ever ignored.
	Exclusive
	// WritesBodies marks a block of a backend that makes the body of each call, with its type and length.
	WritesBodies
)

// families has the traits that the first part of a name implies, so that no module can forget
// them. KrakenD gets new namespaces with each release, and an unknown one of a family is refused.
var families = map[string]Trait{
	"auth": Guards | Admits | ShapesCalls, "modifier": Guards | Admits | ShapesCalls, "security": Guards | Admits,
	"validation": Guards | Admits, "qos": Guards, "backend": ShapesCalls, "plugin": 0, "ai": 0, "governance": 0,
}

// Is reports whether n has any of the traits. An authenticator Restricts.
func (n *Namespace) Is(t Trait) bool {
	family, _, _ := strings.Cut(n.Name, "/")
	return (n.Traits|families[family])&t != 0 || n.Auth != nil && t&Restricts != 0
}

// Key returns the name of the block in a configuration that has been read.
func (n *Namespace) Key() string { return cmp.Or(n.Library, n.Name) }

// Names returns every name that the block can have in a file.
func (n *Namespace) Names() []string {
	return slices.Compact(append([]string{n.Name, n.Key()}, n.Aliases...))
}

// FindUnread returns the row of an unread key, or nil.
func (n *Namespace) FindUnread(key string) *Unread {
	if i := slices.IndexFunc(n.Unread, func(u Unread) bool { return slices.Contains(u.Keys, key) }); i >= 0 {
		return &n.Unread[i]
	}
	return nil
}

// Isolation says what a preview does with a block. A module without a Contained block is left out.
type Isolation uint8

const (
	// ReachesOut blocks talk to other systems in ways that cannot be recorded. Their endpoints are
	// not previewed. So it is with a block that nobody has classified.
	ReachesOut Isolation = iota + 1
	// Contained blocks work on the request alone. At most they read keys, files and DNS, or call
	// through a preview.Transport.
	Contained
	// Stateful blocks depend on other requests. They are left out, and their changes are untested.
	Stateful
	// Reporting blocks do not change traffic, and are left out.
	Reporting
)

// Support is what the engine does with a block or a key.
type Support uint8

const (
	// Supported ones do here what they do in KrakenD.
	Supported Support = iota
	// Ignored ones have no effect, which a warning says; traffic is the same without them.
	Ignored
	// Refused ones forbid requests, make them possible or change responses. Ignoring one would
	// let through what the file keeps out.
	Refused
)

// String returns the words of the table in the documentation.
func (s Support) String() string {
	return [...]string{"supported", "ignored with a warning", "refused"}[s]
}

// Level says where in a configuration an extra_config stands.
type Level uint8

// The levels.
const (
	AtService Level = 1 << iota
	AtEndpoint
	AtBackend
	AtAgent

	AnyLevel = AtService | AtEndpoint | AtBackend | AtAgent
)

// String joins the names of the levels.
func (l Level) String() string {
	var names []string
	for i, name := range []string{"service", "endpoint", "backend", "async agent"} {
		if l&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}
