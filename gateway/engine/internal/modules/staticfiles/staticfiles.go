// Package staticfiles is the module of server/static-filesystem and backend/static-filesystem, which
// serve the files of a folder. net/http handles ranges, conditions and media types.
package staticfiles

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/httpbackend"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

const serverName, backendName = "server/static-filesystem", "backend/static-filesystem"

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: serverName, Levels: module.AtService, Enterprise: true, Shape: serverShape{}, Preview: module.Contained, Traits: module.ServesFiles,
		Note: "[serves a folder](responses.md#static-files). Unlike in KrakenD, hidden files and links that leave the folder get 404",
		Help: map[string]string{
			"path":   "The folder on each node.",
			"prefix": "The beginning of the paths that are served from the folder. They reach no endpoint.",
			"skip":   "The beginnings of the paths that are left to endpoints.",
		},
	}, {
		Name: backendName, Levels: module.AtBackend, Enterprise: true, Shape: shape{}, Preview: module.Contained,
		Traits: module.Fast | module.NoWebSocket | module.ServesFiles, Service: func([]string) string { return "static-filesystem" },
		Note: "like `server/static-filesystem`, and needs no `host`",
		Help: map[string]string{"path": "The folder on each node. url_pattern names a file in it."},
	}},
	Setup:   setUp,
	Prepare: replaceHost,
	Local:   backend,
	Steps:   []module.Step{{Phase: module.ServeFiles, Router: server}},
}

type shape struct {
	Path    string `json:"path"`
	Listing bool   `json:"directory_listing"`
}

type serverShape struct {
	shape
	Prefix string   `json:"prefix"`
	Skip   []string `json:"skip"`
}

func setUp(env *module.Env) {
	for _, e := range env.Config.Endpoints {
		for _, remote := range e.Backend {
			replaceHost(env, remote)
			if routing.Folder(remote) == "" || remote.Encoding != encoding.NOOP {
				continue
			}
			e.HeadersToPass, remote.HeadersToPass = withConditions(e.HeadersToPass), withConditions(remote.HeadersToPass)
			if routing.TakesRest(e) { // browsers must see the redirect of a folder, or its relative links break
				httpbackend.PassRedirects(remote)
			}
		}
	}
}

func replaceHost(_ *module.Env, remote *config.Backend) {
	if remote.ExtraConfig[backendName] != nil {
		remote.Host, remote.SD = []string{"http://static-filesystem.invalid"}, ""
	}
}

func backend(env *module.Env, remote *config.Backend) http.RoundTripper {
	var s shape
	at, ok := env.Read(remote, backendName, &s)
	if !ok {
		return nil
	}
	f := newFolder(env, at, s)
	if e := env.EndpointOf(remote); e != nil {
		f.guard(env, partOf(env, e, remote), e.ExtraConfig)
	}
	return f
}

// takes reports whether a path is that of a file, and not of an endpoint.
func (s serverShape) takes(path string) bool {
	return strings.HasPrefix(path+"/", s.Prefix+"/") && !slices.ContainsFunc(s.Skip, func(skip string) bool { return strings.HasPrefix(path, skip) })
}

func server(env *module.Env, r *gin.Engine) {
	var s serverShape
	at, ok := env.Read(nil, serverName, &s)
	if !ok {
		return
	}
	if !strings.HasPrefix(s.Prefix, "/") && !env.Unresolved(s.Prefix) {
		env.Fault(at+"/prefix", `want the beginning of a path, such as "/assets/"`)
		return
	}
	s.Prefix = strings.TrimSuffix(s.Prefix, "/")
	f := newFolder(env, at, s.shape)
	for _, e := range env.Config.Endpoints {
		if s.takes(e.Endpoint) {
			env.Warn(env.Path(e), "no request reaches this endpoint; add its path to skip of server/static-filesystem")
		}
	}
	f.guard(env, part{base: f.root, reach: byService}, nil)
	files, count := http.StripPrefix(s.Prefix, f), func(http.ResponseWriter) {}
	if env.Scope != nil {
		count = env.Scope.NewRoute(http.MethodGet, s.Prefix+"/*", telemetry.StaticAttributes{}).Enter
	}
	r.Use(func(c *gin.Context) {
		if s.takes(c.Request.URL.Path) && !request.IsProbe(c) {
			count(c.Writer)
			s.serve(c, files)
		}
	})
}

func (s serverShape) serve(c *gin.Context, files http.Handler) {
	c.Status(http.StatusOK) // gin has set 404
	switch r := c.Request; {
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		c.Header("Allow", "GET, HEAD")
		c.Status(http.StatusMethodNotAllowed)
	case r.URL.Path == s.Prefix:
		c.Redirect(http.StatusMovedPermanently, s.Prefix+"/")
	case isHidden(strings.TrimPrefix(r.URL.Path, s.Prefix)) || strings.Contains(r.URL.Path, "//"): // cleaning the path would get around skip
		c.Status(http.StatusNotFound)
	default:
		files.ServeHTTP(c.Writer, r)
	}
	if c.Writer.Status()/100 == 4 {
		request.Fail(c, reason.NoRoute, errors.New("server/static-filesystem has no file for this request"))
	}
	c.Writer.WriteHeaderNow()
	c.Abort()
}
