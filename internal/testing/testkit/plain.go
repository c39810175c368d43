package testkit

import (
	"reflect"
	"slices"
	"testing"
	"time"
)

// PlainData fails the test if a value of the type T can reach a function, a channel, an interface or a lock. It does
// not look into the fields that are excepted, such as "silences.matcher.names".
func PlainData[T any](t testing.TB, excepted ...string) {
	t.Helper()
	seen := map[reflect.Type]bool{reflect.TypeFor[time.Time](): true}
	var visit func(of reflect.Type, path string)
	visit = func(of reflect.Type, path string) {
		isLive := slices.Contains([]reflect.Kind{reflect.Func, reflect.Chan, reflect.Interface}, of.Kind())
		if isLive || of.PkgPath() == "sync" || of.PkgPath() == "sync/atomic" {
			t.Errorf("%s is a %v; want plain data", path, of)
			return
		}
		if seen[of] {
			return
		}
		seen[of] = true
		switch of.Kind() {
		case reflect.Struct:
			for field := range of.Fields() {
				if !slices.Contains(excepted, of.String()+"."+field.Name) {
					visit(field.Type, path+"."+field.Name)
				}
			}
		case reflect.Map:
			visit(of.Key(), path)
			visit(of.Elem(), path)
		case reflect.Pointer, reflect.Slice, reflect.Array:
			visit(of.Elem(), path)
		}
	}
	visit(reflect.TypeFor[T](), reflect.TypeFor[T]().String())
}
