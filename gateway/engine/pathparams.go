package engine

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	luragin "github.com/luraproject/lura/v2/router/gin"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
	"github.com/binnacle-project/binnacle/internal/paths/urlpattern"
)

// checkParams refuses path parameters that are still encoded once decoded:
// they would mean another path to the backend.
//
// Source: luraproject lura, router/gin/engine.go, paramChecker.
func checkParams(c *gin.Context) {
	for _, p := range c.Params {
		if strings.HasPrefix(p.Value, "/") { // takeRest checks what a wildcard matched
			continue
		}
		s, err := url.PathUnescape(p.Value)
		if err == nil && s == p.Value && !urlpattern.LeavesPlace(s) {
			continue
		}
		if err == nil {
			err = fmt.Errorf("encoded url params")
		}
		request.Fail(c, reason.BadRequest, fmt.Errorf("the path parameter %s is encoded twice, is . or .., or contains ? or #", p.Key))
		c.Status(http.StatusBadRequest)
		luragin.ErrorResponseWriter(c, fmt.Errorf("error: %w", err))
		c.Abort()
		return
	}
}

// refusingDots stands in for checkParams where that is turned off, if a check of e reads the path.
// The router serves /admin/../users by /admin/{id}/users, and the check would judge /users.
func (b *builder) refusingDots(_ *module.Env, e *config.EndpointConfig) gin.HandlerFunc {
	if !b.router.DisablePathDecoding || !b.Applies(e, module.ReadsPath) {
		return nil
	}
	return func(c *gin.Context) {
		if slices.ContainsFunc(c.Params, func(p gin.Param) bool { return p.Value == "." || spelling.Climbs(p.Value) }) {
			request.Fail(c, reason.BadRequest, errors.New("a path parameter is a dot segment"))
			c.AbortWithStatus(http.StatusBadRequest)
		}
	}
}

// notingEmptyParams records the parameters that the client has left empty, as in /users//orders.
// Unlike those that a script has emptied, they fail their calls.
func notingEmptyParams(env *module.Env, r *gin.Engine) {
	scripted := func(e *config.EndpointConfig) bool { return env.Applies(e, module.RunsScripts) }
	if !slices.ContainsFunc(env.Config.Endpoints, scripted) {
		return
	}
	r.Use(func(c *gin.Context) {
		for _, p := range c.Params {
			if p.Value == "" && p.Key != "" {
				t := request.Of(c)
				t.ParamTypes = t.ParamTypes.With(strings.ToUpper(p.Key[:1])+p.Key[1:], "", "") // as Lura spells it
			}
		}
	})
}
