package engine

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"
)

// keep returns the state of one block: that of the running generation if it has the same
// block, or else a new one from open. The state is closed with the last generation that has
// it; open may return a nil close.
//
// identity says which block it is, beginning with its place, and has every setting that
// would make the state wrong if it changed. It must be encodable as JSON. Blocks of one
// configuration never share state: those with equal identities are told apart by their order.
//
// The state may be serving requests, and the build may still fail. So the caller must not
// change it, except in generation.onServe, and open must not retain the builder or its context.
func keep[T any](b *builder, open func() (state T, close func()), identity ...any) T {
	key := reflect.TypeFor[T]().String() + sharedKey(identity...)
	b.identities[key]++
	return share(b, open, key, b.identities[key])
}

// share is like keep, but all callers with the same type and identity get the same state.
func share[T any](b *builder, open func() (state T, close func()), identity ...any) T {
	state, release := acquireState(b.states(), open, identity...)
	b.gen.onRelease(release)
	return state
}

// states returns where state is kept. A check keeps none.
func (o buildOptions) states() *shared[any] {
	if o.shared == nil {
		return new(shared[any])
	}
	return &o.shared.states
}

// acquireState is share for a caller that releases the state itself.
func acquireState[T any](states *shared[any], open func() (T, func()), identity ...any) (T, func()) {
	state, release := states.acquire(reflect.TypeFor[T]().String()+sharedKey(identity...), func() (any, func()) { return open() })
	return state.(T), release
}

// endpointPlace names an endpoint wherever it stands in the file.
func endpointPlace(e *config.EndpointConfig) string {
	return strings.ToUpper(e.Method) + " " + e.Endpoint
}

// backendPlace names a backend wherever it stands in the file. The hosts count only if they
// are needed to tell it from another backend of its endpoint, so that a backend can be scaled.
func (b *builder) backendPlace(remote *config.Backend) string {
	call := func(r *config.Backend) string { return strings.ToUpper(r.Method) + " " + r.URLPattern }
	place := strings.ToUpper(remote.ParentEndpointMethod) + " " + remote.ParentEndpoint + " " + call(remote)
	e := b.endpointOf[remote] // nil in an async agent
	if e == nil || slices.ContainsFunc(e.Backend, func(other *config.Backend) bool { return other != remote && call(other) == call(remote) }) {
		place += fmt.Sprint(" ", slices.Sorted(slices.Values(remote.Host)))
	}
	return place
}

// requestSettings returns the settings that decide what a backend is asked, and by whom.
// What was learned from its responses holds only while they stay the same.
func (b *builder) requestSettings(remote *config.Backend) []any {
	blocks := func(extra config.ExtraConfig) config.ExtraConfig {
		extra = maps.Clone(extra)
		maps.DeleteFunc(extra, func(key string, _ any) bool {
			n := byName[key]
			return n == nil || !slices.ContainsFunc([]string{"auth/", "backend/", "modifier/"}, func(family string) bool { return strings.HasPrefix(n.name, family) })
		})
		if len(extra) == 0 {
			return nil
		}
		return extra
	}
	settings := []any{
		slices.Sorted(slices.Values(remote.Host)), remote.SD, remote.SDScheme, remote.HeadersToPass, blocks(remote.ExtraConfig), b.cfg.ClientTLS,
	}
	if e := b.endpointOf[remote]; e != nil {
		settings = append(settings, e.HeadersToPass, blocks(e.ExtraConfig))
	}
	return settings
}
