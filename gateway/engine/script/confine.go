package script

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
)

// What a confined script has of the libraries that reach the machine. Of the
// base library it misses loaders: they read files.
var (
	harmlessOS   = []string{"clock", "date", "difftime", "setlocale", "time"}
	loaders      = []string{"dofile", "loadfile", "module", "require"}
	withheldLibs = []string{lua.IoLibName, lua.LoadLibName, lua.DebugLibName}
)

// confine takes from a state, before its first instruction, what reaches files,
// processes and the environment. What is called in its place calls reached and fails.
func confine(state *lua.LState, reached func()) {
	globals := state.G.Global
	for _, name := range loaders {
		globals.RawSetString(name, missing(state, name, reached))
	}
	for _, name := range withheldLibs {
		withhold(state, name, nil, reached)
	}
	withhold(state, lua.OsLibName, harmlessOS, reached)
}

// withhold leaves nothing of a library but the functions to keep.
func withhold(state *lua.LState, name string, keep []string, reached func()) {
	lib, ok := state.G.Global.RawGetString(name).(*lua.LTable)
	if !ok {
		return
	}
	rest := state.NewTable()
	lib.ForEach(func(k, v lua.LValue) {
		f := k.String()
		if slices.Contains(keep, f) {
			rest.RawSet(k, v)
		} else if v.Type() == lua.LTFunction {
			rest.RawSet(k, missing(state, name+"."+f, reached))
		}
	})
	state.G.Global.RawSetString(name, rest)
}

func missing(state *lua.LState, name string, reached func()) *lua.LFunction {
	return state.NewFunction(func(state *lua.LState) int {
		reached()
		state.RaiseError("%s is not available: to let scripts access files and processes, set lua_libs in the node's allow block", name)
		return 0
	})
}
