package script

import (
	"encoding/json"
	"unsafe"

	krakendlua "github.com/krakend/krakend-lua/v2"
	lua "github.com/yuin/gopher-lua"

	"github.com/binnacle-project/binnacle/internal/schema/exactjson"
)

// longNumbers lets a script copy a number that Lua's float64 rounds. It has the digits of each such
// number that the script has read with get, and set stores them again.
//
// Two ids can round to the same float64, so a number is known by its address and not by its value.
// Lua keeps that address when it copies a value, and the result of a calculation has another one.
type longNumbers map[unsafe.Pointer]json.Number

// addressOf returns the data word of an interface value. TestScriptsCopyLongNumbers in package
// engine guards the assumption.
func addressOf(v lua.LValue) unsafe.Pointer {
	return (*[2]unsafe.Pointer)(unsafe.Pointer(&v))[1]
}

// watch wraps get and set of the module's tables and lists.
func (known longNumbers) watch(state *lua.LState) {
	for _, class := range []string{"luaTable", "luaList"} {
		if methods := methodsOf(state, class); methods != nil {
			after(methods, "get", known.afterGet)
			after(methods, "set", known.afterSet)
		}
	}
}

// after makes a function of lib call then before it returns. Its arguments and results are on the stack.
func after(lib *lua.LTable, name string, then func(*lua.LState)) {
	f, ok := lib.RawGetString(name).(*lua.LFunction)
	if !ok {
		return
	}
	original := f.GFunction
	f.GFunction = func(state *lua.LState) int {
		results := original(state)
		then(state)
		return results
	}
}

func (known longNumbers) afterGet(state *lua.LState) {
	item, _ := itemOf(state)
	n, isNumber := item.(json.Number)
	if !isNumber {
		return
	}
	if rounded, exact := exactjson.Float(n); !exact && rounded != 0 { // all zeros share one address
		var result lua.LValue = lua.LNumber(rounded)
		known[addressOf(result)] = n
		state.Replace(-1, result)
	}
}

func (known longNumbers) afterSet(state *lua.LState) {
	if len(known) == 0 {
		return
	}
	if item, replace := itemOf(state); item != nil {
		replace(known.restore(item, state.Get(3)))
	}
}

// itemOf returns the item that the arguments of get or set name, or nil, and a function that replaces it.
func itemOf(state *lua.LState) (item any, replace func(any)) {
	switch owner := state.CheckUserData(1).Value.(type) {
	case *krakendlua.Table:
		key := state.ToString(2)
		return owner.Data[key], func(v any) { owner.Data[key] = v }
	case *krakendlua.List:
		if i := state.ToInt(2); i >= 0 && i < len(owner.Data) {
			return owner.Data[i], func(v any) { owner.Data[i] = v }
		}
	}
	return nil, nil
}

// restore returns stored, which the module has made from value, with the digits of its long numbers.
func (known longNumbers) restore(stored any, value lua.LValue) any {
	if n, ok := known[addressOf(value)]; ok {
		return n
	}
	table, ok := value.(*lua.LTable)
	if !ok {
		return stored
	}
	switch s := stored.(type) {
	case map[string]any:
		table.ForEach(func(key, inner lua.LValue) {
			if item, ok := s[key.String()]; ok {
				s[key.String()] = known.restore(item, inner)
			}
		})
	case []any:
		if isSequence := table.Len() == len(s); isSequence {
			for i := range s {
				s[i] = known.restore(s[i], table.RawGetInt(i+1))
			}
		}
	}
	return stored
}
