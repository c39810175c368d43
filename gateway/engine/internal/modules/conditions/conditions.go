// Package conditions is the module of validation/cel, which refuses requests, tokens and responses
// by expressions. Package condition evaluates them.
package conditions

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/condition"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/callrules"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "validation/cel", Library: "github.com/devopsfaith/krakend-cel", Levels: module.AtEndpoint | module.AtBackend, Shape: []shape{},
		Note:    "an expression is refused if it does not compile, is not boolean, or uses `JWT` without `auth/validator`; KrakenD skips it",
		Preview: module.Contained, Traits: module.Restricts | module.ReadsQuery | module.ReadsPath,
		StreamObstacle: conditionObstacle,
	}},
	Steps: []module.Step{
		{Phase: module.ConditionProxy, Proxy: forEndpoint},
		{Phase: module.ConditionBackend, Backend: forBackend},
	},
}

// compile compiles the conditions of owner, which is e or one of its backends. KrakenD
// skips invalid ones; here that is a fault.
func compile(env *module.Env, e *config.EndpointConfig, owner any, hasToken bool) *condition.Set {
	s := &condition.Set{}
	var list []shape
	path, ok := env.Read(owner, "validation/cel", &list)
	if !ok {
		return s
	}
	for i, c := range list {
		if env.Unresolved(c.Expression) {
			continue
		}
		path := fmt.Sprintf("%s/%d", path, i)
		before := s.Len()
		switch err := s.Add(c.Expression); {
		case c.Expression == "":
			env.Fault(path, "check_expr is missing")
		case err != nil:
			env.Fault(path+"/check_expr", "invalid condition: %v", err)
		case s.Len() == before:
			env.Warn(path+"/check_expr", "the condition has no effect: it does not refer to the request, the response or the token")
		default:
			advise(env, e, path+"/check_expr", c.Expression)
		}
	}
	if s.AsksToken() && !hasToken { // it would never be evaluated
		env.Fault(path, "a condition refers to JWT, which is only available on endpoints with auth/validator")
	}
	return s
}

const (
	responseField = `resp_data(\.\w+|\[[^\]]+\])+`
	comparison    = `\s*([=!]=|[<>]=?|in\s*\[)\s*`
)

// comparesNumber matches the comparison of a response's field with a number, on either side.
var comparesNumber = regexp.MustCompile(responseField + comparison + `-?\d|\b\d+` + comparison + responseField + `\s*($|[&|)?])`)

func advise(env *module.Env, e *config.EndpointConfig, path, expression string) {
	if comparesNumber.MatchString(expression) {
		env.Advise(path, "the numbers of a JSON response are text in a condition, as in KrakenD, so they equal no number; convert the field, as in int(resp_data.n) or double(resp_data.n)")
	}
	if strings.Contains(expression, "req_path") {
		callrules.AdviseOnReadings(env, e, path, "a condition")
	}
}

func conditionObstacle(block any) string {
	if strings.Contains(module.JSONText(block), "resp_data") {
		return "a condition on resp_data"
	}
	return ""
}

type shape struct {
	Expression string `json:"check_expr"`
}

type byEndpoint map[*config.EndpointConfig]*condition.Set

func newByEndpoint(*module.Env) byEndpoint { return byEndpoint{} }

// Of returns the conditions of an endpoint whose proxy has been built.
func Of(env *module.Env, e *config.EndpointConfig) *condition.Set {
	return module.Once(env, newByEndpoint)[e]
}

func forEndpoint(env *module.Env, e *config.EndpointConfig, next proxy.Proxy) proxy.Proxy {
	s := compile(env, e, e, env.Table.Has(e.ExtraConfig, module.AtEndpoint, module.HasClaims))
	module.Once(env, newByEndpoint)[e] = s
	return s.Proxy(callrules.Kept(env, e), next)
}

func forBackend(env *module.Env, remote *config.Backend, next proxy.Proxy) proxy.Proxy {
	e := env.EndpointOf(remote)
	return compile(env, e, remote, false).Proxy(callrules.Kept(env, e), next)
}
