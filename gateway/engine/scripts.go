package engine

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/gin-gonic/gin"
	lua "github.com/krakend/krakend-lua/v2"
	luaproxy "github.com/krakend/krakend-lua/v2/proxy"
	luagin "github.com/krakend/krakend-lua/v2/router/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"
	luragin "github.com/luraproject/lura/v2/router/gin"
	luaparse "github.com/yuin/gopher-lua/parse"

	"github.com/binnacle-project/binnacle/gateway/engine/script"
)

// luaOK reports whether the block at name can be built, and records its faults. The
// module itself skips a script that it cannot load, and finds syntax errors only on the
// first request. Files are the node's, so a check does not open them and builds
// nothing.
func (b *builder) luaOK(at, name string, e config.ExtraConfig) bool {
	n := byName[name]
	block, ok := e[n.key()].(map[string]any)
	if !ok {
		return false
	}
	path := b.blockPath(at, n)
	faults := len(b.faults)
	for _, key := range []string{"pre", "post"} {
		src, _ := block[key].(string)
		b.luaParses(path+"/"+key, key, src)
	}
	if !b.mayNameSources(path, block) || b.dry && !b.here {
		return false
	}
	conf, err := lua.Parse(b.lura, e, n.key())
	if err != nil {
		b.fault(path, "the scripts cannot be loaded: %v", err)
		return false
	}
	b.luraErrors(path) // sources that could not be read
	var all []string
	for i, source := range conf.Sources {
		at := fmt.Sprintf("%s/sources/%d", path, i)
		src, ok := conf.Get(source)
		if live, _ := block["live"].(bool); live && !ok {
			b.fault(at, "a source cannot be read: %s", source)
		}
		b.luaParses(at, source, src)
		all = append(all, src)
	}
	if len(b.faults) == faults { // the module runs them as one script
		if _, err := luaparse.Parse(strings.NewReader(strings.Join(all, "\n")), "sources"); err != nil {
			b.fault(path+"/sources", "the sources run as one script, and do not parse together; does one end with a return? %v", err)
		}
	}
	return len(b.faults) == faults && !b.dry // a check runs no script
}

func (b *builder) mayNameSources(path string, block map[string]any) bool {
	ok := true
	sources, _ := block["sources"].([]any)
	for i, source := range sources {
		file, _ := source.(string)
		ok = b.mayName(fmt.Sprintf("%s/sources/%d", path, i), file) && ok
	}
	return ok
}

var errSourceNotAllowed = errors.New("a Lua source is missing, or leads out of allow.files")

// liveSourcesCheck returns a function to call before each run of a block's script. With
// live, the module reads the sources by name for each request, and a link may have
// changed since the build.
func (b *builder) liveSourcesCheck(name string, e config.ExtraConfig) func() error {
	block, _ := e[byName[name].key()].(map[string]any)
	var sources []any
	if live, _ := block["live"].(bool); live {
		sources, _ = block["sources"].([]any)
	}
	files := b.leave.access()
	return func() error {
		for _, source := range sources {
			if file, _ := source.(string); files.Check(file) != nil {
				return errSourceNotAllowed
			}
		}
		return nil
	}
}

// confinedHandler applies the limits of scripts to handle, which runs the script in e.
func (b *builder) confinedHandler(e config.ExtraConfig, timeout time.Duration, handle gin.HandlerFunc) gin.HandlerFunc {
	limits, check := b.scripts(), b.liveSourcesCheck("modifier/lua-endpoint", e)
	return func(c *gin.Context) {
		if err := check(); err != nil {
			_ = c.AbortWithError(http.StatusInternalServerError, err) // it returns what it was given
			return
		}
		defer limits.Enter(c, timeout)()
		handle(c)
	}
}

// confinedProxy applies the limits of scripts to p, which runs the block called name.
func (b *builder) confinedProxy(name string, e config.ExtraConfig, p proxy.Proxy) proxy.Proxy {
	limited, check := b.scripts().Proxy(p), b.liveSourcesCheck(name, e)
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		if err := check(); err != nil {
			return nil, err
		}
		return limited(ctx, r)
	}
}

func (b *builder) luaParses(path, name, src string) {
	chunk, err := luaparse.Parse(strings.NewReader(src), name)
	if err != nil {
		b.fault(path, "the script does not parse: %s", strings.Join(strings.Fields(err.Error()), " "))
	} else if names := script.Reaches(chunk); len(names) > 0 && b.dry && !b.here {
		b.file.Warn(path, "the script reaches files and processes: nodes take it only with \"lua_libs\": true in their own allow block: found %s", strings.Join(names, ", "))
	} else if len(names) > 0 && !b.scripts().Libs {
		b.fault(path, "the script uses %s, which reach files and processes: on this node that takes \"lua_libs\": true in its own allow block", strings.Join(names, ", "))
	}
}

// luaService adds the service's script before all endpoints.
func (b *builder) luaService(r *gin.Engine) {
	if !b.luaOK("", "modifier/lua-endpoint", b.cfg.ExtraConfig) {
		return
	}
	r.Use(b.confinedHandler(b.cfg.ExtraConfig, b.cfg.Timeout, (*gin.Context).Next))
	luagin.Register(b.lura, b.cfg.ExtraConfig, r)
	r.Use(script.Leave)
}

// luaHandler wraps next in the scripts of endpoints.
func (b *builder) luaHandler(at string, next luragin.HandlerFactory) luragin.HandlerFactory {
	scripted := luagin.HandlerFactory(b.lura, func(e *config.EndpointConfig, p proxy.Proxy) gin.HandlerFunc {
		handle := next(e, p)
		return func(c *gin.Context) {
			script.Leave(c)
			handle(c)
		}
	})
	return func(e *config.EndpointConfig, p proxy.Proxy) gin.HandlerFunc {
		if !b.luaOK(at, "modifier/lua-endpoint", e.ExtraConfig) {
			return next(e, p)
		}
		return b.confinedHandler(e.ExtraConfig, e.Timeout, scripted(e, p))
	}
}

// luaEndpointProxy wraps next in the scripts of endpoints' proxies.
func (b *builder) luaEndpointProxy(next proxy.Factory) proxy.Factory {
	scripted := luaproxy.ProxyFactory(b.lura, next)
	return proxy.FactoryFunc(func(e *config.EndpointConfig) (proxy.Proxy, error) {
		if !b.luaOK(b.endpointPaths[e], "modifier/lua-proxy", e.ExtraConfig) {
			return next.New(e)
		}
		p, err := scripted.New(e)
		if err != nil {
			return nil, err
		}
		return b.confinedProxy("modifier/lua-proxy", e.ExtraConfig, p), nil
	})
}

// luaBackend wraps next in the scripts of backends.
func (b *builder) luaBackend(next proxy.BackendFactory) proxy.BackendFactory {
	scripted := luaproxy.BackendFactory(b.lura, next)
	return func(remote *config.Backend) proxy.Proxy {
		if !b.luaOK(b.backendPaths[remote], "modifier/lua-backend", remote.ExtraConfig) {
			return next(remote)
		}
		return b.confinedProxy("modifier/lua-backend", remote.ExtraConfig, scripted(remote))
	}
}
