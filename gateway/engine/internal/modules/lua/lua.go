// Package lua is the module of the three modifier/lua blocks, which run scripts on requests and
// responses. Package script confines them.
package lua

import (
	"cmp"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/gin-gonic/gin"
	lua "github.com/krakend/krakend-lua/v2"
	luaproxy "github.com/krakend/krakend-lua/v2/proxy"
	luarouter "github.com/krakend/krakend-lua/v2/router"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"
	luaparse "github.com/yuin/gopher-lua/parse"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/node"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/script"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "modifier/lua-endpoint", Library: luarouter.Namespace, Levels: module.AtService | module.AtEndpoint, Shape: shape{}, Exact: true,
		Note:    "syntax errors, missing sources and wrong checksums are refused; KrakenD starts anyway",
		Preview: module.Contained, Traits: scriptTraits | module.EditsRequests, Files: []string{"sources"},
	}, {
		Name: "modifier/lua-proxy", Library: luaproxy.ProxyNamespace, Levels: module.AtEndpoint, Shape: shape{}, Exact: true,
		Note:    "checked like `modifier/lua-endpoint`",
		Preview: module.Contained, Traits: scriptTraits | module.CopiesResponse, Files: []string{"sources"}, StreamObstacle: postScript,
	}, {
		Name: "modifier/lua-backend", Library: luaproxy.BackendNamespace, Levels: module.AtBackend, Shape: shape{}, Exact: true,
		Note:    "checked like `modifier/lua-endpoint`",
		Preview: module.Contained, Traits: scriptTraits | module.CopiesResponse, Files: []string{"sources"}, StreamObstacle: postScript,
	}},
	Steps: []module.Step{
		{Phase: module.ScriptService, Router: luaService},
		{Phase: module.Script, Handler: luaHandler},
		{Phase: module.ScriptProxy, Proxy: forProxy},
		{Phase: module.ScriptBackend, Backend: forBackend},
	},
	Reason: reasonOf,
}

// luaConfig returns the script of the block called name, and records its faults. It
// returns nil if there is none to run. The library's own parser would open
// the sources by name, skip a script that it cannot load, and miss syntax errors.
func luaConfig(env *module.Env, owner any, name string) *lua.Config {
	settings, path, _ := env.Block(owner, name)
	block, ok := settings.(map[string]any)
	if !ok {
		return nil
	}
	faults := env.Faults()
	conf := &lua.Config{SkipNext: block["skip_next"] == true, AllowOpenLibs: block["allow_open_libs"] == true}
	conf.PreCode, _ = block["pre"].(string)
	conf.PostCode, _ = block["post"].(string)
	luaParses(env, path+"/pre", "pre", conf.PreCode)
	luaParses(env, path+"/post", "post", conf.PostCode)
	files, ok := env.Node()
	if !mayNameSources(env, path, block) || !ok {
		return nil
	}
	names, texts := readSources(env, files, path, block)
	conf.Sources, conf.SourceLoader = names, texts
	if block["live"] == true {
		conf.SourceLoader = liveSources{files}
	} else if err := texts.verify(block); err != nil {
		env.Fault(path, "the scripts cannot be loaded: %v", err)
	}
	if env.Faults() > faults {
		return nil
	}
	return conf
}

// readSources reads the sources of a block, and records their faults.
func readSources(env *module.Env, files *node.Access, path string, block map[string]any) (names []string, texts fixedSources) {
	texts = fixedSources{}
	faults := env.Faults()
	var all []string
	sources, _ := block["sources"].([]any)
	for i, source := range sources {
		name, ok := source.(string)
		if !ok {
			continue
		}
		at := fmt.Sprintf("%s/sources/%d", path, i)
		text, err := files.ReadFile(name)
		if err != nil {
			env.Fault(at, "a source cannot be read: %v", err)
		}
		texts[name] = string(text)
		names, all = append(names, name), append(all, texts[name])
		luaParses(env, at, name, texts[name])
	}
	if env.Faults() == faults { // the module runs them as one script
		if _, err := luaparse.Parse(strings.NewReader(strings.Join(all, "\n")), "sources"); err != nil {
			env.Fault(path+"/sources", "the sources are joined into one script, which does not parse; check whether one of them ends with a return: %v", err)
		}
	}
	return names, texts
}

func mayNameSources(env *module.Env, path string, block map[string]any) bool {
	ok := true
	sources, _ := block["sources"].([]any)
	for i, source := range sources {
		file, _ := source.(string)
		ok = env.MayName(fmt.Sprintf("%s/sources/%d", path, i), file) && ok
	}
	return ok
}

// fixedSources has the texts that were read during the build, by name.
type fixedSources map[string]string

// Get implements lua.SourceLoader.
func (s fixedSources) Get(name string) (string, bool) {
	text, ok := s[name]
	return text, ok
}

// verify compares the texts with the checksums of their block.
func (s fixedSources) verify(block map[string]any) error {
	sums, _ := block["md5"].(map[string]any)
	for name, want := range sums {
		if got := fmt.Sprintf("%x", md5.Sum([]byte(s[name]))); got != want {
			return lua.ErrWrongChecksum{Source: name, Actual: got, Expected: fmt.Sprint(want)}
		}
	}
	return nil
}

// liveSources reads a source for each request.
type liveSources struct{ files *node.Access }

// Get implements lua.SourceLoader.
func (s liveSources) Get(name string) (string, bool) {
	text, err := s.files.ReadFile(name)
	return string(text), err == nil
}

func luaParses(env *module.Env, path, name, src string) {
	_, onNode := env.Node()
	chunk, err := luaparse.Parse(strings.NewReader(src), name)
	if err != nil {
		env.Fault(path, "the script does not parse: %s", strings.Join(strings.Fields(err.Error()), " "))
	} else if names := script.Reaches(chunk); len(names) > 0 && !onNode {
		env.Warn(path, "the script accesses files or processes, so each node needs \"lua_libs\": true in its allow block: found %s", strings.Join(names, ", "))
	} else if len(names) > 0 && !env.Scripts.Libs {
		env.Fault(path, "the script accesses files or processes with %s; to permit that, set \"lua_libs\": true in this node's allow block", krakendfile.Known(strings.Join(names, ", ")))
	}
}

// luaService adds the service's script before all endpoints. As in KrakenD, it cannot
// choose the status of its errors.
func luaService(env *module.Env, r *gin.Engine) {
	conf := luaConfig(env, nil, luarouter.Namespace)
	if conf == nil {
		return
	}
	run, log := amongHandlers(env, nil, conf, env.Config.Timeout), env.Lura
	r.Use(func(c *gin.Context) {
		if err := run(c); err != nil {
			log.Error("[SERVICE: Gin][Lua]", err.Error())
			scriptFailed(c, err)
			_ = c.AbortWithError(http.StatusInternalServerError, err) // it returns err
		}
	})
}

// luaHandler wraps handle in the script of an endpoint.
func luaHandler(env *module.Env, e *config.EndpointConfig, handle gin.HandlerFunc) gin.HandlerFunc {
	conf := luaConfig(env, e, luarouter.Namespace)
	if conf == nil {
		return handle
	}
	run, log := amongHandlers(env, e, conf, e.Timeout), env.Lura
	return func(c *gin.Context) {
		err := run(c)
		if err == nil {
			handle(c)
			return
		}
		status := http.StatusInternalServerError
		if custom, ok := errors.AsType[lua.ErrInternalHTTPWithContentType](err); ok {
			status = custom.StatusCode()
			c.Writer.Header().Add("Content-Type", custom.Encoding())
		} else if custom, ok := errors.AsType[lua.ErrInternalHTTP](err); ok {
			status = custom.StatusCode()
		} else {
			log.Error("[ENDPOINT: "+e.Endpoint+"][Lua]", err.Error())
		}
		scriptFailed(c, err)
		_ = c.AbortWithError(status, err) // it returns err
	}
}

// amongHandlers returns a function that runs the script of e, or that of the service if e is nil.
func amongHandlers(env *module.Env, e *config.EndpointConfig, conf *lua.Config, timeout time.Duration) func(*gin.Context) error {
	limits, mask := script.Limits(env.Scripts), errorMask(env, conf, nil)
	return newPathJudge(env, e, env.Path(e), conf).handler(func(c *gin.Context) error {
		return mask(limits.Run(c, conf, timeout))
	})
}

// scriptFailed records the error of a script among the handlers.
func scriptFailed(c *gin.Context, err error) {
	t := request.Of(c)
	t.Failure = cmp.Or(t.UploadFailure(), &failure.Failure{Reason: cmp.Or(reasonOf(err), reason.ScriptError), Err: err})
}

const scriptTraits = module.RunsScripts | module.AddsHeaders | module.ReadsQuery | module.ReadsPath | module.CopiesRequest

func postScript(block any) string {
	if m, _ := block.(map[string]any); !krakendfile.MeansOff(m["post"]) {
		return "a post script"
	}
	return ""
}

type shape struct {
	Sources       []string          `json:"sources"`
	Pre           string            `json:"pre"`
	Post          string            `json:"post"`
	SkipNext      bool              `json:"skip_next"`
	AllowOpenLibs bool              `json:"allow_open_libs"`
	Live          bool              `json:"live"`
	MD5           map[string]string `json:"md5"`
}

// forProxy runs the script of an endpoint's proxy, whose path() is the normal reading of the request's path.
func forProxy(env *module.Env, e *config.EndpointConfig, next proxy.Proxy) proxy.Proxy {
	conf := luaConfig(env, e, luaproxy.ProxyNamespace)
	if conf == nil {
		return next
	}
	judge := newPathJudge(env, e, env.Path(e), conf)
	pre, run := around(env, nil, onlyPre(*conf), nil), around(env, nil, *conf, judge.restoringPath(next))
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		shown := spelling.Normal(r.Path, judge.known)
		if shown == r.Path {
			return run(ctx, r)
		}
		if err := judge.judgeInProxy(ctx, r, shown, pre); err != nil {
			return nil, err
		}
		ctx = context.WithValue(ctx, writtenPathKey{}, r.Path)
		r.Path = shown
		return run(ctx, r)
	}
}

// forBackend runs the script of a backend, whose path() is that of the call.
func forBackend(env *module.Env, remote *config.Backend, next proxy.Proxy) proxy.Proxy {
	conf := luaConfig(env, remote, luaproxy.BackendNamespace)
	if conf == nil {
		return next
	}
	judge := newPathJudge(env, env.EndpointOf(remote), env.Path(remote), conf)
	judge.adviseOnSpelling(env, remote, conf)
	pre, run := around(env, remote, onlyPre(*conf), nil), around(env, remote, *conf, next)
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		if err := judge.judgeInProxy(ctx, r, r.Path, pre); err != nil {
			return nil, err
		}
		return run(ctx, r)
	}
}

// onlyPre returns a script that ends after the pre code of conf.
func onlyPre(conf lua.Config) lua.Config {
	conf.SkipNext, conf.PostCode = true, ""
	return conf
}

// around runs a script around next, and masks the script's own errors. remote may be nil.
func around(env *module.Env, remote *config.Backend, conf lua.Config, next proxy.Proxy) proxy.Proxy {
	run, mask := script.Limits(env.Scripts).Proxy(luaproxy.New(conf, next)), errorMask(env, &conf, remote)
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		resp, err := run(ctx, r)
		if reasonOf(err) != "" {
			err = mask(err)
		}
		return resp, err
	}
}

// errorMask returns what masks the errors of a script. A custom_error loses only the credentials of
// the script's backend, if remote is not nil, and those of the script's own calls.
func errorMask(env *module.Env, conf *lua.Config, remote *config.Backend) func(error) error {
	var settings []any
	if remote != nil {
		settings = env.CallSources(remote, module.RunsScripts)
	}
	if makesCalls := strings.Contains(preCode(conf)+conf.PostCode, "http_response"); makesCalls {
		settings = append(settings, conf.PreCode, conf.PostCode)
	}
	mask, carried := env.Mask, env.Mask.Credentials(settings)
	return func(err error) error { return failure.Mask(mask, failure.MaskBody(carried, err)) }
}

func reasonOf(err error) reason.Reason {
	switch e := failure.Unmasked(err).(type) { //nolint:errorlint // Lura does not unwrap them either
	case lua.ErrInternal, lua.ErrUnknownSource:
		return reason.ScriptError
	case lua.ErrInternalHTTP:
		return request.ScriptReason(e.StatusCode())
	case lua.ErrInternalHTTPWithContentType:
		return request.ScriptReason(e.StatusCode())
	}
	return ""
}
