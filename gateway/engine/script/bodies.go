package script

import (
	"bytes"
	"io"

	"github.com/krakend/binder"
	krakendlua "github.com/krakend/krakend-lua/v2"
	luaproxy "github.com/krakend/krakend-lua/v2/proxy"
	luagin "github.com/krakend/krakend-lua/v2/router/gin"
	lua "github.com/yuin/gopher-lua"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
)

// checkBodies makes body() fail if a body is truncated or too large. The module ignores
// read errors, and would give the script a part as the whole.
func checkBodies(state *lua.LState, u *unbound) {
	for _, class := range []string{"request", "response", "ctx", "http_response"} {
		if methods := methodsOf(state, class); methods != nil {
			before(methods, "body", func(state *lua.LState) error { return u.scope.checkBody(state) })
		}
	}
}

// methodsOf returns the methods of a class of the module, or nil if the class is not defined.
func methodsOf(state *lua.LState, class string) (methods *lua.LTable) {
	if meta, ok := state.GetTypeMetatable(class).(*lua.LTable); ok {
		methods, _ = meta.RawGetString("__index").(*lua.LTable)
	}
	return methods
}

// afterLoad calls f whenever b has defined its classes, which it does anew for the
// sources, pre and post. The binder has no hook for that, so f watches the definition
// of one more class.
func afterLoad(b *binder.Binder, state *lua.LState, f lua.LGFunction) {
	const class = "(loaded)"
	watcher := state.CreateTable(0, 1)
	watcher.RawSetString("__newindex", state.NewFunction(f))
	state.SetMetatable(state.NewTypeMetatable(class), watcher)
	last := binder.NewLoader()
	last.Table(class)
	b.Load(last)
}

func (s *scope) checkBody(state *lua.LState) error {
	if owner, ok := state.Get(1).(*lua.LUserData); ok && state.GetTop() != 2 && s.bodyErr == nil { // with 2, it sets the body
		s.bodyErr = s.loadBody(owner.Value)
	}
	return s.bodyErr
}

// loadBody reads the body of owner into memory. The engine bounds all bodies but those
// of the script's own calls.
func (s *scope) loadBody(owner any) error {
	switch o := owner.(type) {
	case *luaproxy.ProxyRequest:
		return load(&o.Body, o.Body)
	case *luagin.GinContext:
		return load(&o.Request.Body, o.Request.Body)
	case *luaproxy.ProxyResponse:
		if o.Response != nil && o.Io != nil {
			data, err := io.ReadAll(o.Io)
			o.Io = bytes.NewReader(data)
			return err
		}
	case *krakendlua.HttpResponse:
		if o.R != nil && o.R.Body != nil && s.limits.Responses != nil {
			return load(&o.R.Body, &budget.Reader{Body: o.R.Body, Rule: s.limits.Responses, Account: s.account})
		}
	}
	return nil
}

// load replaces body by the bytes of from, which reads it.
func load(body *io.ReadCloser, from io.Reader) error {
	if *body == nil {
		return nil
	}
	defer (*body).Close()
	data, err := io.ReadAll(from)
	if err == nil {
		*body = io.NopCloser(bytes.NewReader(data))
	}
	return err
}
