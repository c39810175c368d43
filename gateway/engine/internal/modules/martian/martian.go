// Package martian is the module of modifier/martian, which changes the calls to a backend and their
// responses. Package modifier has the modifiers.
package martian

import (
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/transport/http/client"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/modifier"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "modifier/martian", Library: "github.com/devopsfaith/krakend-martian", Levels: module.AtBackend,
		Note:    "an invalid block is refused; KrakenD skips it. Verifiers are refused, because they have no effect. Replacing a response body also corrects `Content-Length`. `static.Modifier` responds with 404 for a folder, and in a revision for a file outside `allow.files`",
		Preview: module.Contained, Traits: module.AddsHeaders | module.SignsCalls | module.Opaque | module.Rewrites,
	}},
	Steps: []module.Step{{Phase: module.Modify, Send: modified}},
}

// modified puts the backend's modifiers around next. KrakenD skips those
// that it cannot read; here that is a fault.
func modified(env *module.Env, remote *config.Backend, next client.HTTPRequestExecutor) client.HTTPRequestExecutor {
	block, path, _ := env.Block(remote, "modifier/martian")
	if m, ok := block.(map[string]any); block == nil || ok && len(m) == 0 { // templates leave empty blocks
		return next
	}
	m, faults := modifier.Parse(block)
	for _, f := range faults {
		env.Fault(path+f.Path, "invalid modifier: %v", f.Err)
	}
	if len(faults) > 0 {
		return next
	}
	modifier.Files(block, func(at, file string) { env.MayName(path+at, file) })
	files, _ := env.Node()
	m.Restrict(files)
	return m.Executor(next)
}
