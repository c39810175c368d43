// Package script holds the Lua scripts of configurations to the request that
// they run for: they end with it, and reach no further than they may. The
// scripts themselves are run by krakend-lua, which knows neither. It belongs to
// package engine, which puts it around the modules' parts.
package script

import (
	"context"
	"io"
	"reflect"
	"sync"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/krakend/binder"
	luaproxy "github.com/krakend/krakend-lua/v2/proxy"
	luagin "github.com/krakend/krakend-lua/v2/router/gin"
	"github.com/luraproject/lura/v2/proxy"
	lua "github.com/yuin/gopher-lua"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/preview"
)

// Limits are those of the scripts of one configuration.
type Limits struct {
	// Libs lets scripts reach files, processes and the environment of the
	// gateway, and load other Lua files.
	Libs bool
	// Output takes the lines of print; nil is standard output.
	Output io.Writer
	// Responses bounds the responses to the scripts' own calls; nil is no bound.
	Responses *budget.Rule
	// Preview confines scripts even with Libs. A request whose script needs them is not previewed.
	Preview bool
}

// scope is the context of the scripts of one request.
type scope struct {
	context.Context
	done    <-chan struct{}
	limits  Limits
	account *budget.Account
	bodyErr error // why a body could not be read
}

func newScope(ctx context.Context, l Limits) *scope {
	return &scope{Context: ctx, done: ctx.Done(), limits: l}
}

// Done spares each instruction of a script the way through all contexts.
func (s *scope) Done() <-chan struct{} { return s.done }

// AfterFunc spares package context a goroutine for each coroutine.
func (s *scope) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(s.Context, f) }

// running has the scopes of proxies' scripts by *proxy.Request, from the call
// to the first instruction.
var running sync.Map

// Proxy holds p, which luaproxy made, to the limits and to its context.
func (l Limits) Proxy(p proxy.Proxy) proxy.Proxy {
	setUp()
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		s := newScope(ctx, l)
		s.account = budget.From(ctx)
		running.Store(r, s)
		defer running.Delete(r)
		resp, err := p(ctx, r)
		if s.bodyErr != nil { // Lua has turned it into text
			return nil, s.bodyErr
		}
		return resp, err
	}
}

// enter starts the time limit of a script that luagin runs among the handlers of c.
// The caller must call end.
func (l Limits) enter(c *gin.Context, timeout time.Duration) (end func()) {
	setUp()
	ctx, cancel := context.WithTimeout(c.Request.Context(), timeout)
	s := newScope(ctx, l)
	if w, ok := c.Writer.(interface{ Account() *budget.Account }); ok {
		s.account = w.Account()
	}
	c.Request = c.Request.WithContext(s)
	return cancel
}

// setUp has both modules tell of each Lua state that they make.
var setUp = sync.OnceFunc(func() {
	luaproxy.RegisterDecorator(watch)
	luagin.RegisterDecorator(watch)
})

// stateField is where a binder keeps its Lua state, which it does not give out.
var stateField = func() []int {
	f, ok := reflect.TypeFor[binder.Binder]().FieldByName("state")
	if !ok || f.Type != reflect.TypeFor[*lua.LState]() {
		panic("BUG: krakend/binder keeps its Lua state elsewhere")
	}
	return f.Index
}()

// watch gives the state of b a context that finds out at the first instruction
// whose it is. Until then the request is not known to the state.
func watch(b *binder.Binder) {
	state := (*lua.LState)(reflect.ValueOf(b).Elem().FieldByIndex(stateField).UnsafePointer())
	u := &unbound{Context: context.Background(), state: state}
	state.SetContext(u)
	numbers := longNumbers{}
	afterLoad(b, state, func(state *lua.LState) int {
		checkBodies(state, u)
		numbers.watch(state)
		return 0
	})
}

type unbound struct {
	context.Context
	state *lua.LState
	scope *scope // from the first instruction on
}

// Done binds the state to its request. The Lua machine calls it before each
// instruction, until it has another context.
func (u *unbound) Done() <-chan struct{} {
	u.state.SetContext(context.Background()) // for the call in requestOf
	s := scopeOf(requestOf(u.state))
	u.scope = s
	u.state.SetContext(s)
	boundText(u.state, s.done)
	if s.limits.Output != nil {
		printTo(u.state, s.limits.Output)
	}
	if !s.limits.Libs {
		confine(u.state, func() {})
	} else if s.limits.Preview {
		confine(u.state, func() { preview.Skip(s, "a script accesses files or processes") })
	}
	return s.done
}

// requestOf returns what the modules' own load functions give to scripts.
func requestOf(state *lua.LState) any {
	for _, name := range []string{"request", "ctx"} {
		if t, ok := state.GetGlobal(name).(*lua.LTable); ok {
			state.Push(t.RawGetString("load"))
			state.Call(0, 1)
			v := state.Get(-1)
			state.Pop(1)
			if d, ok := v.(*lua.LUserData); ok {
				return d.Value
			}
		}
	}
	return nil
}

func scopeOf(request any) *scope {
	switch r := request.(type) {
	case *luaproxy.ProxyRequest:
		if s, ok := running.LoadAndDelete(r.Request); ok {
			return s.(*scope)
		}
	case *luagin.GinContext:
		if s, ok := r.Request.Context().(*scope); ok {
			return s
		}
	}
	panic("BUG: a script runs outside of a request")
}
