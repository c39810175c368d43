package script

import (
	"fmt"
	"io"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// printTo makes print write each line to w in one call.
func printTo(state *lua.LState, w io.Writer) {
	if state.GetGlobal("print") == lua.LNil {
		return
	}
	state.SetGlobal("print", state.NewFunction(func(state *lua.LState) int {
		values := make([]string, state.GetTop())
		for i := range values {
			values[i] = state.ToStringMeta(state.Get(i + 1)).String()
		}
		fmt.Fprintln(w, strings.Join(values, "\t"))
		return 0
	}))
}
