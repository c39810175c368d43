package script

import (
	"slices"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"
)

// harmless are all functions that a confined script can call. What a newer
// library brings is looked at before it is added here.
const harmless = `
_printregs assert collectgarbage error getfenv getmetatable ipairs load loadstring newproxy next pairs pcall print rawequal rawget rawset
select setfenv setmetatable tonumber tostring type unpack xpcall
channel.make channel.select coroutine.create coroutine.resume coroutine.running coroutine.status coroutine.wrap coroutine.yield
math.abs math.acos math.asin math.atan math.atan2 math.ceil math.cos math.cosh math.deg math.exp math.floor math.fmod math.frexp math.ldexp math.log
math.log10 math.max math.min math.mod math.modf math.pow math.rad math.random math.randomseed math.sin math.sinh math.sqrt math.tan math.tanh
os.clock os.date os.difftime os.setlocale os.time
string.byte string.char string.dump string.find string.format string.gfind string.gmatch string.gsub string.len string.lower string.match string.rep
string.reverse string.sub string.upper
table.concat table.getn table.insert table.maxn table.remove table.sort`

func TestConfine(t *testing.T) {
	state := lua.NewState()
	defer state.Close()
	confine(state, func() {})
	want := strings.Fields(harmless)
	var found []string
	works := func(f *lua.LFunction) bool {
		err := state.CallByParam(lua.P{Fn: f, Protect: true})
		return err == nil || !strings.Contains(err.Error(), "is not available")
	}
	seen := map[*lua.LTable]bool{}
	var walk func(at string, v lua.LValue)
	walk = func(at string, v lua.LValue) {
		switch v := v.(type) {
		case *lua.LFunction:
			if slices.Contains(want, at) || works(v) {
				found = append(found, at)
			}
		case *lua.LTable:
			if seen[v] {
				return
			}
			seen[v] = true
			v.ForEach(func(k, v lua.LValue) { walk(strings.TrimPrefix(at+"."+k.String(), "."), v) })
		case *lua.LUserData:
			t.Errorf("a script finds the object %s", at)
		}
	}
	walk("", state.G.Global)
	for _, name := range found {
		if !slices.Contains(want, name) {
			t.Errorf("a confined script finds %s", name)
		}
	}
	for _, name := range want {
		if !slices.Contains(found, name) {
			t.Errorf("a confined script misses %s", name)
		}
	}
}
