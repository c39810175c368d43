package engine

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/doors"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
)

// This file refuses the requests that would take a side door. Package doors finds those.

// sideDoors are the doors that the requests of one endpoint must not lead to.
type sideDoors struct {
	routes *spelling.Index[*doors.Door] // nil if there are none
	calls  []guardedCall
	// overridable says that backends get headers or parameters that can replace the method or path.
	overridable bool
}

// guardedCall is a call whose path the client completes, and the calls of other endpoints that it could equal.
type guardedCall struct {
	method string // empty for the catch-all, which passes on that of the client
	prefix string // the path of url_pattern
	others *spelling.Index[*doors.Door]
}

// guardDoors returns a handler that keeps the requests of e from side doors, or nil if it has none.
// It follows takeRest.
func (b *builder) guardDoors(env *module.Env, e *config.EndpointConfig) gin.HandlerFunc {
	side := module.Once(env, func(*module.Env) *doors.Plan { return doors.NewPlan(b.Config.Endpoints, b.file.WrittenHosts()) }).Beside(e)
	if side.Routes == nil && side.Calls == nil {
		return nil
	}
	adviseOnClosures(env, e, side.Closures(e))
	s := &sideDoors{routes: indexOf(side.Routes), overridable: side.Overridable}
	for _, c := range side.Calls {
		call := guardedCall{others: indexOf(c.Others)}
		call.prefix, _ = doors.CallTemplate(c.Own.Backend)
		if !routing.IsCatchAll(e) {
			call.method = c.Own.Method
		}
		s.calls = append(s.calls, call)
	}
	return s.refuse
}

// adviseOnClosures names each call that e refuses to make, and together the routes whose spellings it refuses.
func adviseOnClosures(env *module.Env, e *config.EndpointConfig, closures []doors.Closure) {
	var routes []string
	for _, c := range closures {
		if c.Door.Backend == nil {
			routes = append(routes, doors.Name(c.Door.Endpoint))
		} else {
			env.Advise(env.Path(e), "this endpoint responds with 400 where it would be a side door; to serve such a path, declare it as an endpoint: %s", c)
		}
	}
	for some := range slices.Chunk(routes, maxLostNames) {
		env.Advise(env.Path(e), "this endpoint responds with 400 to other spellings of endpoints with checks, as in another case or with .json: %s", strings.Join(some, ", "))
	}
}

// indexOf returns an index of doors, or nil if there are none.
func indexOf(all []*doors.Door) (index *spelling.Index[*doors.Door]) {
	for _, d := range all {
		index = cmp.Or(index, new(spelling.Index[*doors.Door]))
		index.Add(d.Pattern, d)
	}
	return index
}

func (s *sideDoors) refuse(c *gin.Context) {
	d := s.find(c)
	if d == nil {
		return
	}
	request.Fail(c, reason.BadRequest, fmt.Errorf("a backend could read the request as the endpoint %s, whose checks it has not passed", doors.Name(d.Endpoint)))
	c.String(http.StatusBadRequest, "error: the request could be read as one for another endpoint")
	c.Abort()
}

// find returns the side door that a request leads to, or nil.
func (s *sideDoors) find(c *gin.Context) *doors.Door {
	var methods, paths []string
	if s.overridable {
		methods, paths = spelling.Overrides(c.Request)
	}
	search := func(index *spelling.Index[*doors.Door], method, path string) *doors.Door {
		wanted := func(d *doors.Door) bool {
			return (d.Takes(method) || slices.ContainsFunc(methods, d.Takes)) && d.Fits(c.Request.URL)
		}
		d, _ := index.Find(path, wanted)
		for i := 0; d == nil && i < len(paths); i++ {
			d, _ = index.Find(paths[i], wanted)
		}
		return d
	}
	if s.routes != nil {
		if d := search(s.routes, c.Request.Method, spelling.Path(c.Request.URL)); d != nil {
			return d
		}
	}
	for _, call := range s.calls {
		path := strings.TrimSuffix(call.prefix, "/")
		for _, p := range c.Params {
			if strings.Contains(path, "{") {
				path = strings.ReplaceAll(path, "{"+p.Key+"}", p.Value)
			}
		}
		if d := search(call.others, cmp.Or(call.method, c.Request.Method), path+c.Param(restParam)); d != nil {
			return d
		}
	}
	return nil
}
