// Package httpsecurity is the module of security/http, which checks the host of a request and adds
// security headers to its response.
package httpsecurity

import (
	"errors"
	"fmt"
	"strings"

	"github.com/gin-gonic/gin"
	httpsecure "github.com/krakend/krakend-httpsecure/v2"
	httpsecuregin "github.com/krakend/krakend-httpsecure/v2/gin"
	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "security/http", Library: httpsecure.Namespace, Levels: module.AtService | module.AtEndpoint, TightenedAt: module.AtEndpoint, Shape: shape{}, Exact: true,
		Unread:  []module.Unread{module.Ignore("KrakenD sends no such header either", "hpkp_public_key")},
		Note:    "a request must pass the service's block and then the endpoint's, whose headers take precedence",
		Preview: module.Contained, Traits: module.Fast | module.Restricts,
		Check: pitfalls,
	}},
	Steps: []module.Step{
		{Phase: module.SecureService, Router: forService},
		{Phase: module.Secure, Filter: forEndpoint},
	},
}

var errHostNotAllowed = errors.New("the host is not in allowed_hosts of security/http")

// secure returns a handler with the header and host checks of security/http, or nil if extra
// has no such block.
func secure(env *module.Env, owner any, extra config.ExtraConfig) (h gin.HandlerFunc) {
	const n = "security/http"
	if httpsecure.ConfigGetter(extra) == nil { // its shape is checked
		return nil
	}
	_, path, _ := env.Block(owner, n)
	env.Try(path, n, func() {
		check := httpsecuregin.NewSecureMw(extra)
		h = func(c *gin.Context) {
			check(c)
			if c.IsAborted() { // the only other cause is a redirect, which is no failure
				request.Fail(c, reason.Denied, errHostNotAllowed)
			}
		}
	})
	return h
}

type shape struct {
	AllowedHosts         []string          `json:"allowed_hosts"`
	AllowedHostsAreRegex bool              `json:"allowed_hosts_are_regex"`
	HostProxyHeaders     []string          `json:"host_proxy_headers"`
	STSSeconds           int64             `json:"sts_seconds"`
	STSIncludeSubdomains bool              `json:"sts_include_subdomains"`
	ForceSTSHeader       bool              `json:"force_sts_header"`
	FrameOptions         string            `json:"custom_frame_options_value"`
	FrameDeny            bool              `json:"frame_deny"`
	CSP                  string            `json:"content_security_policy"`
	ReferrerPolicy       string            `json:"referrer_policy"`
	ContentTypeNosniff   bool              `json:"content_type_nosniff"`
	BrowserXSSFilter     bool              `json:"browser_xss_filter"`
	IsDevelopment        bool              `json:"is_development"`
	SSLRedirect          bool              `json:"ssl_redirect"`
	SSLHost              string            `json:"ssl_host"`
	SSLProxyHeaders      map[string]string `json:"ssl_proxy_headers"`
}

func pitfalls(s *module.Survey, path string, _ module.Level, block any) {
	var c shape
	if module.Decode(block, &c) != nil {
		return
	}
	for i, host := range c.AllowedHosts {
		if strings.Contains(host, "://") {
			s.Warn(fmt.Sprintf("%s/allowed_hosts/%d", path, i), "no request matches this, because a Host header has no scheme; write only the name, and the port if clients send one")
		}
	}
}

func forService(env *module.Env, r *gin.Engine) {
	if h := secure(env, nil, env.Config.ExtraConfig); h != nil {
		r.Use(h)
	}
}

func forEndpoint(env *module.Env, e *config.EndpointConfig) (h gin.HandlerFunc) {
	env.Tightened(func() { h = secure(env, e, e.ExtraConfig) })
	return h
}
