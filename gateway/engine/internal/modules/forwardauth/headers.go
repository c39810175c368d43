package forwardauth

import (
	"crypto/sha256"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Only the authorizer knows which of its headers hold credentials. So each counts as one, unless
// its name says that it describes the request or the user.
var describing = regexp.MustCompile(`(?i)^(accept.*|content-type|origin|referer|user-agent|x-real-ip|x-forwarded-(for|proto|host|port|method|uri))$|` +
	`(^|-)(user|username|name|email|subject|roles?|groups?|scopes?|plan|tier|tenant|org|request|correlation)(-id)?$`)

func hasName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(have string) bool { return strings.EqualFold(have, name) })
}

// carriers returns the input_headers that can hold a client's credential, the most likely first.
func (s shape) carriers() []string {
	var likely, other []string
	for _, header := range s.Input {
		switch {
		case describing.MatchString(header):
		case redact.SecretHeader(strings.ToLower(header)):
			likely = append(likely, header)
		default:
			other = append(other, header)
		}
	}
	return append(likely, other...)
}

// authenticated reports the caller. That is the subject whom the authorizer names, whichever
// header a limit counts by. Without one, the first credential in the question has to do.
func (g *guard) authenticated(c *gin.Context, asked http.Header, subject string, who caller) {
	var values []string
	for _, header := range g.carriers {
		if value := asked.Get(header); value != "" {
			values = append(values, value)
		}
	}
	if values == nil {
		all := ""
		for _, header := range g.Input {
			all += asked.Get(header)
		}
		values = []string{all}
	}
	if subject == "" {
		sum := sha256.Sum256([]byte(values[0]))
		subject, values = string(sum[:]), values[:1]
	}
	for _, value := range values {
		request.Authenticated(c, request.Credential{ID: subject, Header: value}, who)
	}
}

func hide(env *module.Env, o *telemetry.ScopeOptions) {
	for _, block := range env.Everywhere(name) {
		var s shape
		_ = module.Decode(block, &s) // protect reports the error
		o.SecretHeaders = append(o.SecretHeaders, "Authorization", "Cookie", "Set-Cookie")
		for _, header := range slices.Concat(s.Input, s.Propagate) {
			if !describing.MatchString(header) && !strings.EqualFold(header, s.Consumer) {
				o.SecretHeaders = append(o.SecretHeaders, header)
			}
		}
	}
}

// unverified returns the headers that the authorizer gets, and may ignore.
func unverified(e *config.EndpointConfig) []string {
	s, _ := read(e)
	return slices.DeleteFunc(s.Input, func(in string) bool { return hasName(s.Propagate, in) })
}

func doubt(env *module.Env, e *config.EndpointConfig, header string) krakendfile.Known {
	for n := range env.Table.Blocks(e.ExtraConfig, module.AtEndpoint) {
		if n.Auth != nil && n.Name != name && (header == "" || hasName(n.Auth.Personal(env, e), header)) {
			return "" // that one names the caller
		}
	}
	switch s, _ := read(e); {
	case e.ExtraConfig[name] == nil, hasName(s.Propagate, header):
	case header != "" && !hasName(s.carriers(), header):
		return "auth/forward does not verify this header; list it in propagate_headers, or set consumer_header and the strategy consumer"
	case s.Consumer == "":
		return "auth/forward does not name the caller, so each changed cookie or token is a new one; set its consumer_header"
	}
	return ""
}
