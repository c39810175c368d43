// Package consumer is the module of @consumer, which says how the verified caller of a request is
// named. Authenticators report to its Namer, and the name stands in request.Transfer.
package consumer

import (
	"maps"
	"net/http"
	"net/netip"
	"slices"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"golang.org/x/net/http/httpguts"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/routerblock"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

const name = "@consumer"

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: name, Levels: module.AtService, Preview: module.Contained, Check: check, Secrets: []string{"pseudonym_key"},
		Note: "Names the [consumer](consumers.md) of a request by a `claim` or a `header`. `pseudonym_key` replaces names by pseudonyms, and false names nobody.",
	}},
	Steps: []module.Step{{Phase: module.Identify, Router: byHeader}},
}

// minKey is the length of the shortest pseudonym_key. Whoever knows one name and its pseudonym
// could guess a shorter one.
const minKey = 16

type settings struct {
	off                bool
	claim, header, key string
}

// read returns the settings of the service. A block with a fault names nobody, because its author
// may have asked for pseudonyms.
func read(service config.ExtraConfig, fault func(key string, want krakendfile.Known)) (s settings) {
	block := service[name]
	object, isObject := block.(map[string]any)
	if s.off = !isObject && block != nil && block != true; s.off {
		return s
	}
	refuse := func(key string, want krakendfile.Known) {
		s.off = true
		fault(key, want)
	}
	fields := map[string]*string{"claim": &s.claim, "header": &s.header, "pseudonym_key": &s.key}
	for _, key := range slices.Sorted(maps.Keys(object)) {
		switch text, _ := object[key].(string); {
		case krakendfile.IsComment(key):
		case fields[key] == nil:
			refuse(key, "want claim, header or pseudonym_key")
		case text == "":
			refuse(key, "want a string that is not empty")
		default:
			*fields[key] = text
		}
	}
	if s.key != "" && len(s.key) < minKey && !module.IsReference(s.key) {
		refuse("pseudonym_key", "want a secret of at least 16 characters, such as the output of openssl rand -hex 16")
	}
	switch {
	case s.header == "":
	case s.claim != "":
		refuse("header", "set either claim or header")
	case !httpguts.ValidHeaderFieldName(s.header) && !module.IsReference(s.header):
		refuse("header", "want the name of a header")
	case len(routerblock.Of(service).TrustedProxies) == 0:
		refuse("header", "any client could send this header; list the proxies that set it in trusted_proxies of the router block")
	}
	return s
}

func check(s *module.Survey, path string, l module.Level, block any) {
	if l != module.AtService { // the survey says where it belongs
		return
	}
	switch block.(type) {
	case nil, bool, map[string]any:
	default: // it may be meant as a comment
		s.Warn(path, "no consumers are named, because @consumer is neither true, false nor an object with claim, header or pseudonym_key")
	}
	read(s.Config.ExtraConfig, func(key string, want krakendfile.Known) {
		s.Refuse(path+"/"+krakendfile.EscapePointer(key), "%s", want)
	})
}

// byHeader takes the consumer from a header of a trusted proxy.
func byHeader(env *module.Env, r *gin.Engine) {
	if n := namerOf(env); n.off || n.header == "" {
		return
	}
	n := Of(env)
	header := http.CanonicalHeaderKey(n.header)
	proxies := routerblock.Config{TrustedProxies: routerblock.Of(env.Config.ExtraConfig).TrustedProxies}.Proxies()
	r.Use(func(c *gin.Context) {
		values := c.Request.Header[header]
		if len(values) == 0 {
			return
		}
		if peer, err := netip.ParseAddrPort(c.Request.RemoteAddr); err == nil && proxies.Trusts(peer.Addr()) {
			request.Of(c).Identify(n.Name(values[len(values)-1])) // a proxy adds its line after the client's
		}
	})
}
