// Package botdetector is the module of security/bot-detector, which refuses clients by their User-
// Agent, for the service or one endpoint.
package botdetector

import (
	"errors"
	"net/http"

	"github.com/gin-gonic/gin"
	botdetector "github.com/krakend/krakend-botdetector/v2"
	botdetectorconfig "github.com/krakend/krakend-botdetector/v2/krakend"
	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "security/bot-detector", Library: botdetectorconfig.Namespace, Levels: module.AtService | module.AtEndpoint, Shape: botdetector.Config{},
		Note:    "refused requests are counted (403) and not logged one by one",
		Preview: module.Contained, Traits: module.Fast,
	}},
	Steps: []module.Step{
		{Phase: module.ScreenService, Router: forService},
		{Phase: module.Screen, Filter: forEndpoint},
	},
}

var errBot = errors.New("security/bot-detector rejects the user agent")

// maxCachedUserAgent bounds the keys of the bot detector's cache, in bytes.
const maxCachedUserAgent = 512

// detector returns a handler that answers bots with 403, or nil if e has no
// detector. The module's own handlers skip an invalid detector, and
// log each bot.
func detector(env *module.Env, owner any, e config.ExtraConfig) gin.HandlerFunc {
	conf, err := botdetectorconfig.ParseConfig(e)
	if err == botdetectorconfig.ErrNoConfig { //nolint:errorlint // compared as the module does
		return nil
	}
	_, path, _ := env.Block(owner, botdetectorconfig.Namespace)
	if err != nil {
		env.Fault(path, "the bot detector cannot be built: %v", err)
		return nil
	}
	isBot, err := botdetector.New(conf)
	if err != nil {
		env.Fault(path, "the bot detector cannot be built: %v", err)
		return nil
	}
	uncached, _ := botdetector.NewDetector(conf) // New has accepted conf
	return func(c *gin.Context) {
		detect := isBot
		if len(c.Request.UserAgent()) > maxCachedUserAgent {
			detect = uncached.IsBot
		}
		if detect(c.Request) {
			request.Fail(c, reason.Denied, errBot)
			c.AbortWithStatus(http.StatusForbidden)
		}
	}
}

func forService(env *module.Env, r *gin.Engine) {
	if h := detector(env, nil, env.Config.ExtraConfig); h != nil {
		r.Use(h)
	}
}

func forEndpoint(env *module.Env, e *config.EndpointConfig) gin.HandlerFunc {
	return detector(env, e, e.ExtraConfig)
}
