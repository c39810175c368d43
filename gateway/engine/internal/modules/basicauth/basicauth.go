// Package basicauth is the module of auth/basic, which asks the clients of an endpoint for a user
// name and a password (RFC 7617). It stores only bcrypt hashes, and bounds the time spent on them.
package basicauth

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/consumer"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

const name = "auth/basic"

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: name, Levels: module.AtService | module.AtEndpoint, Enterprise: true, Shape: shape{},
		Note:    "as in KrakenD Enterprise, with bcrypt. An endpoint's empty block inherits the service's, and any other replaces it",
		Preview: module.Contained, Traits: module.Fast, Secrets: []string{"users"}, Files: []string{"htpasswd_path"},
		Auth: &module.Auth{
			Credential: "password", Reasons: []reason.Reason{reason.CredentialsMissing, reason.CredentialsInvalid},
			Personal: personal, Holders: holders, Hide: hide,
		},
		Help: map[string]string{
			"htpasswd_path": "The path of a file on each node, as htpasswd -B writes it. It is read whenever the configuration is applied.",
			"users":         "The bcrypt hash of each user's password. These replace the users of the file with the same names.",
		},
	}},
	Setup: func(env *module.Env) { module.Once(env, readRealms) },
	Steps: []module.Step{{Phase: module.Authenticate, Handler: requirePassword}},
}

type shape struct {
	Path  string            `json:"htpasswd_path"`
	Users map[string]string `json:"users"`
}

// realms holds the users of each distinct block, by its module.Identity.
type realms map[string]*realm

// readRealms reads all blocks. It writes out what each endpoint inherits, so that the engine
// can tell endpoints with different users apart.
func readRealms(env *module.Env) realms {
	all := realms{}
	read := func(c shape, path string) map[string]any {
		block := map[string]any{"htpasswd_path": c.Path, "users": c.Users}
		if id := module.Identity(block); all[id] == nil {
			all[id] = newRealm(env, readUsers(env, path, c))
		}
		return block
	}
	var service shape
	servicePath, hasService := env.Read(nil, name, &service)
	inherited, used := read(service, servicePath), false
	for _, e := range env.Config.Endpoints {
		block, path, ok := env.Block(e, name)
		if !ok {
			continue
		}
		var own shape
		resolved := inherited
		used = true
		if module.Decode(block, &own) == nil && !isEmpty(block) {
			resolved = read(own, path)
		} else {
			own = service
		}
		if own.Path == "" && own.Users == nil {
			env.Fault(path, "the endpoint has no users; set htpasswd_path or users here, or leave this block empty and set them in that of the service")
		}
		e.ExtraConfig[name] = resolved
	}
	if hasService && !used {
		env.Warn(servicePath, "this block protects nothing by itself; add an empty auth/basic block to each endpoint that needs a password")
	}
	return all
}

// isEmpty reports whether a block has only comments. One with a mistyped key inherits nothing.
func isEmpty(block any) bool {
	object, _ := block.(map[string]any)
	return !slices.ContainsFunc(slices.Collect(maps.Keys(object)), func(key string) bool { return !krakendfile.IsComment(key) })
}

func personal(_ *module.Env, e *config.EndpointConfig) []string {
	if e.ExtraConfig[name] == nil {
		return nil
	}
	return []string{"Authorization"}
}

func hide(env *module.Env, o *telemetry.ScopeOptions) {
	if len(env.Everywhere(name)) > 0 {
		o.SecretHeaders = append(o.SecretHeaders, "Authorization")
	}
}

func holders(env *module.Env) func() []module.Holder {
	var all []module.Holder
	for _, r := range module.Once(env, readRealms) {
		for who, a := range r.accounts {
			all = append(all, module.Holder{Name: who, ID: a.id})
		}
	}
	return func() []module.Holder { return all }
}

// user is the name by which a request has passed.
type user string

var (
	errMissing = errors.New("the request has no user name and password")
	errInvalid = errors.New("the user is unknown, or the password is wrong")
	errBusy    = errors.New("too many passwords are waiting to be checked")
)

func requirePassword(env *module.Env, e *config.EndpointConfig, next gin.HandlerFunc) gin.HandlerFunc {
	block, _, ok := env.Block(e, name)
	if !ok {
		return next
	}
	r, namer := module.Once(env, readRealms)[module.Identity(block)], consumer.Of(env)
	return func(c *gin.Context) {
		who, password, ok := basicAuth(c.Request)
		if !ok {
			challenge(c, reason.CredentialsMissing, errMissing)
			return
		}
		switch valid, err := r.check(c, who, password, e.Timeout); {
		case valid:
			request.Of(c).Identify(namer.Name(who))
			request.Authenticated(c, request.Credential{ID: r.accounts[who].id, Header: c.GetHeader("Authorization")}, user(who))
			next(c)
		case err == nil:
			challenge(c, reason.CredentialsInvalid, errInvalid)
		default:
			request.Fail(c, reason.Overloaded, errBusy)
			if errors.Is(err, context.Canceled) {
				request.Fail(c, reason.ClientGaveUp, err)
			}
			c.Header("Retry-After", "1")
			c.AbortWithStatus(http.StatusServiceUnavailable)
		}
	}
}

// basicAuth also takes several spaces after the scheme, as RFC 9110 does.
func basicAuth(r *http.Request) (who, password string, ok bool) {
	if value := r.Header.Get("Authorization"); strings.Contains(value, "  ") {
		r = &http.Request{Header: http.Header{"Authorization": {strings.Join(strings.Fields(value), " ")}}}
	}
	return r.BasicAuth()
}

func challenge(c *gin.Context, why reason.Reason, err error) {
	request.Fail(c, why, err)
	c.Header("WWW-Authenticate", `Basic realm="Restricted", charset="UTF-8"`)
	c.AbortWithStatus(http.StatusUnauthorized)
}
