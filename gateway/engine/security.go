package engine

import (
	"errors"
	"net/http"

	"github.com/gin-gonic/gin"
	botdetector "github.com/krakend/krakend-botdetector/v2"
	botdetectorconfig "github.com/krakend/krakend-botdetector/v2/krakend"
	krakendcors "github.com/krakend/krakend-cors/v2"
	cors "github.com/krakend/krakend-cors/v2/mux"
	httpsecure "github.com/krakend/krakend-httpsecure/v2"
	httpsecuregin "github.com/krakend/krakend-httpsecure/v2/gin"
	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/internal/reason"
)

var (
	errHostNotAllowed = errors.New("the host is not in allowed_hosts of security/http")
	errBot            = errors.New("security/bot-detector rejects the user agent")
)

// crossOrigin returns the CORS handler of the service; nil when it has none.
// It stands before the router, so that preflights for any path are answered.
func (b *builder) crossOrigin() (wrap func(http.Handler) http.Handler) {
	const n = "security/cors"
	block, ok := b.cfg.ExtraConfig[krakendcors.Namespace].(map[string]any)
	if !ok {
		return nil
	}
	// The debug log of the module is a goroutine that never ends.
	quiet := map[string]any{}
	for k, v := range block {
		if k != "debug" {
			quiet[k] = v
		}
	}
	b.register(b.blockPath("", byName[n]), n, func() {
		wrap = cors.New(config.ExtraConfig{krakendcors.Namespace: quiet}).Handler
	})
	return wrap
}

// secure adds the header and host checks of security/http.
func (b *builder) secure(r *gin.Engine) {
	const n = "security/http"
	if b.cfg.ExtraConfig[httpsecure.Namespace] == nil {
		return
	}
	path := b.blockPath("", byName[n])
	b.register(path, n, func() {
		if httpsecure.ConfigGetter(b.cfg.ExtraConfig) == nil {
			b.fault(path, "the security settings are invalid: %v", httpsecuregin.ErrNoConfig)
		}
		check := httpsecuregin.NewSecureMw(b.cfg.ExtraConfig)
		r.Use(func(c *gin.Context) {
			if check(c); c.IsAborted() { // the only other cause is a redirect, which is no failure
				fail(c, reason.Denied, errHostNotAllowed)
			}
		})
	})
}

// maxCachedUserAgent bounds the keys of the bot detector's cache, in bytes.
const maxCachedUserAgent = 512

// botDetector returns a handler that answers bots with 403, or nil if e has no
// detector. The module's own handlers skip an invalid detector, and
// log each bot.
func (b *builder) botDetector(at string, e config.ExtraConfig) gin.HandlerFunc {
	conf, err := botdetectorconfig.ParseConfig(e)
	if err == botdetectorconfig.ErrNoConfig { //nolint:errorlint // compared as the module does
		return nil
	}
	path := b.blockPath(at, byName["security/bot-detector"])
	if err != nil {
		b.fault(path, "the bot detector cannot be built: %v", err)
		return nil
	}
	isBot, err := botdetector.New(conf)
	if err != nil {
		b.fault(path, "the bot detector cannot be built: %v", err)
		return nil
	}
	uncached, _ := botdetector.NewDetector(conf) // New has accepted conf
	return func(c *gin.Context) {
		detect := isBot
		if len(c.Request.UserAgent()) > maxCachedUserAgent {
			detect = uncached.IsBot
		}
		if detect(c.Request) {
			fail(c, reason.Denied, errBot)
			c.AbortWithStatus(http.StatusForbidden)
		}
	}
}
