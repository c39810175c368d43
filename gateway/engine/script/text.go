package script

import (
	"errors"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

const (
	// maxText is the longest text that string.rep makes, in bytes.
	maxText = 256 << 20
	// cheap is how many steps a search may take without a look at the clock.
	cheap = 1 << 20
	// maxHeld is how many characters a search may hold on the stack, a few
	// hundred bytes for each. The process ends when its stack has a gigabyte.
	maxHeld = 1 << 20
)

var (
	errTooLong = errors.New("the string is too long to match against this Lua pattern; shorten the string or simplify the pattern")
	errOver    = errors.New("the request ended during a pattern search")
)

// boundText holds the functions of the string library to the time of the
// request: the Lua machine looks at it between instructions only, and a search
// can take years.
func boundText(state *lua.LState, done <-chan struct{}) {
	lib, ok := state.G.Global.RawGetString(lua.StringLibName).(*lua.LTable)
	if !ok {
		return
	}
	for _, name := range []string{"find", "match", "gmatch", "gfind", "gsub"} {
		before(lib, name, func(state *lua.LState) error {
			text, ok1 := state.Get(1).(lua.LString)
			pattern, ok2 := state.Get(2).(lua.LString)
			if !ok1 || !ok2 || isCheap(len(text), string(pattern)) || name == "find" && lua.LVAsBool(state.Get(4)) {
				return nil
			}
			limit := 1
			if name[0] == 'g' {
				limit = -1
			}
			if n, ok := state.Get(4).(lua.LNumber); ok && name == "gsub" {
				limit = int(n)
			}
			return rehearse(string(text), string(pattern), limit, done)
		})
	}
	before(lib, "rep", func(state *lua.LState) error {
		text, ok1 := state.Get(1).(lua.LString)
		n, ok2 := state.Get(2).(lua.LNumber)
		if ok1 && ok2 && float64(len(text))*float64(n) > maxText {
			return errors.New("string.rep: the text would be longer than 256 MiB")
		}
		return nil
	})
}

// before has check run before a function of lib, which is the same otherwise.
func before(lib *lua.LTable, name string, check func(*lua.LState) error) {
	f, ok := lib.RawGetString(name).(*lua.LFunction)
	if !ok {
		return
	}
	checked := *f
	checked.GFunction = func(state *lua.LState) int {
		if err := check(state); err != nil {
			state.RaiseError("%s", err.Error())
		}
		return f.GFunction(state)
	}
	lib.RawSetString(name, &checked)
}

// isCheap reports whether a search cannot take long: at worst, each place in the
// text is tried with each length of each repetition.
func isCheap(length int, pattern string) bool {
	steps := float64(length + 1)
	for _, c := range []byte(pattern) {
		switch c {
		case '*', '+', '-', '?':
			steps *= float64(length + 1)
		}
		if steps > cheap {
			return false
		}
	}
	return steps*float64(len(pattern)) <= cheap
}

// rehearse does the search that the library is about to do, and ends it when
// done is closed. It says nothing about patterns that are none.
func rehearse(text, pattern string, limit int, done <-chan struct{}) (err error) {
	defer func() {
		switch r := recover(); r {
		case nil, errMalformed:
		case errOver, errTooLong:
			err = r.(error)
		default:
			panic(r)
		}
	}()
	anchored := strings.HasPrefix(pattern, "^")
	s := search{text: text, pattern: strings.TrimPrefix(pattern, "^"), done: done}
	found := 0
	for at := 0; at <= len(text); {
		s.level = 0
		end := s.match(at, 0)
		at++
		if end >= 0 {
			at = max(at, end)
			found++
		}
		if found == limit || anchored {
			break
		}
	}
	return nil
}
