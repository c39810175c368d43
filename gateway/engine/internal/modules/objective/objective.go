// Package objective is the module of @objective, which says how well the service or an endpoint
// should serve. Package telemetry judges and counts the requests, and the manager keeps the budgets.
package objective

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

const (
	name          = "@objective"
	defaultWindow = 30 * 24 * time.Hour
	// maxEndpoints bounds the endpoints with an objective of their own, which every report lists.
	maxEndpoints = 200
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: name, Levels: module.AtService | module.AtEndpoint, Preview: module.Reporting, Traits: module.Fast, Check: check,
		Note: "Sets an [objective](objectives.md): a `target` percentage of requests to serve within a `latency`, over a `window`. false leaves an endpoint out of the service's objective.",
	}},
	Setup: setup,
	Steps: []module.Step{{Phase: module.Count, Filter: enter}},
}

// read returns the objective of a block, if it is an object without faults. faults are by key.
func read(block any) (o usage.Objective, faults map[string]krakendfile.Known, ok bool) {
	object, ok := block.(map[string]any)
	if !ok {
		return o, nil, false
	}
	o.Window, faults = defaultWindow, map[string]krakendfile.Known{}
	if module.Decode(object["target"], &o.Target) != nil || o.Target < usage.MinTarget || o.Target >= 100 {
		faults["target"] = "want a target in percent, as a number from 50 to below 100, such as 99.9"
	}
	for key, value := range object {
		text, _ := value.(string)
		switch d, isDuration := timerange.Duration(text); {
		case key == "target", krakendfile.IsComment(key):
		case key != "latency" && key != "window":
			faults[key] = "want target, latency or window"
		case module.IsReference(text): // The node checks its value.
		case key == "latency":
			o.Latency = d
			if !isDuration || d == 0 {
				faults[key] = `want a duration above zero, such as "800ms"`
			}
		default:
			o.Window = d
			if !isDuration || d < usage.MinWindow || d > usage.MaxWindow || d%time.Hour != 0 {
				faults[key] = `want whole hours or days from "1h" to "90d", such as "30d"`
			}
		}
	}
	return o, faults, len(faults) == 0
}

func check(s *module.Survey, path string, l module.Level, block any) {
	if l == module.AtBackend { // the survey says where it belongs
		return
	}
	switch _, faults, ok := read(block); {
	case l&module.AtAgent != 0:
		s.Advise(path, "@objective has no effect here, because an async agent serves no requests")
	case len(faults) > 0:
		for _, key := range slices.Sorted(maps.Keys(faults)) {
			s.Refuse(path+"/"+krakendfile.EscapePointer(key), "%s", faults[key])
		}
	case !ok && block != nil && block != false:
		s.Advise(path, `this sets no objective; want an object such as {"target": 99.9, "latency": "800ms", "window": "30d"}`)
	}
}

// setup also runs for a file without objectives, which ends those of the file before.
func setup(env *module.Env) {
	if env.Scope != nil {
		env.OnServe(env.Scope.DeclareObjectives)
	}
}

// build is what the endpoints of a configuration share.
type build struct {
	service   telemetry.Objectives
	endpoints int
}

func newBuild(env *module.Env) *build {
	if o, _, ok := read(env.Config.ExtraConfig[name]); ok && env.Scope != nil {
		return &build{service: env.Scope.NewObjective("", "", o)}
	}
	return &build{}
}

// enter returns a handler that counts a request to the objectives of its endpoint, if there are any.
func enter(env *module.Env, e *config.EndpointConfig) gin.HandlerFunc {
	b := module.Once(env, newBuild)
	all := b.service
	block, path, _ := env.Block(e, name)
	if o, _, ok := read(block); ok {
		if b.endpoints++; b.endpoints == maxEndpoints+1 {
			env.Tightened(func() {
				env.Fault(path, "more than %d endpoints have an objective; give the service one for the others", maxEndpoints)
			})
		} else if b.endpoints <= maxEndpoints && env.Scope != nil {
			all = slices.Concat(all, env.Scope.NewObjective(strings.ToUpper(e.Method), routing.Template(e.Endpoint), o))
		}
	}
	if len(all) == 0 || block == false {
		return nil
	}
	return func(c *gin.Context) { all.Enter(c.Writer) }
}
