package mistakes

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// This file finds the backends that get another call than their author means.

// knownMethods are those of the HTTP Method Registry, and those of caches.
var knownMethods = strings.Fields(`ACL BASELINE-CONTROL BAN BIND CHECKIN CHECKOUT CONNECT COPY DELETE GET HEAD LABEL LINK LOCK MERGE MKACTIVITY
	MKCALENDAR MKCOL MKREDIRECTREF MKWORKSPACE MOVE OPTIONS ORDERPATCH PATCH POST PROPFIND PROPPATCH PURGE PUT QUERY REBIND REPORT SEARCH TRACE
	UNBIND UNCHECKOUT UNLINK UNLOCK UPDATE UPDATEREDIRECTREF VERSION-CONTROL`)

// shapingKeys decide where a call goes, or the form of its response.
var shapingKeys = []string{"url_pattern", "host", "method", "encoding", "is_collection", "target", "group", "mapping"}

func (f *finder) calls(e *effective.Endpoint) {
	earlier := f.earlier[e.Identity]
	for i, c := range e.Calls {
		if !speaksHTTP(c) || hasScript(e.Settings, c.Settings) || e.IsCatchAll() {
			continue
		}
		isOwn := c.Keys["method"] != nil && !effective.HasReference(c.Keys["method"])
		if isOwn && !slices.Contains(knownMethods, strings.ToUpper(c.Config.Method)) {
			f.say(Broken, e, c.Pointer+"/method", "a backend has a method that HTTP does not know, so its calls are refused")
		}
		if earlier == nil || len(earlier.Calls) != len(e.Calls) {
			continue
		}
		was := earlier.Calls[i]
		hasMoved := slices.ContainsFunc(e.Calls, func(other *effective.Call) bool { return other != c && reflect.DeepEqual(other.Keys, was.Keys) })
		if !hasMoved {
			f.lostKeys(e, c, earlier, was)
		}
	}
}

// lostKeys finds the keys of a backend whose values now stand where nothing reads them, by a slip in a name or a brace.
func (f *finder) lostKeys(e *effective.Endpoint, c *effective.Call, earlier *effective.Endpoint, was *effective.Call) {
	for _, key := range shapingKeys {
		value := was.Keys[key]
		if krakendfile.MeansOff(value) || !krakendfile.MeansOff(c.Keys[key]) || keepsEffect(key, was, c) {
			continue
		}
		switch {
		case f.hasStray(value, c.Settings, was.Settings, reflect.TypeFor[config.Backend]()):
			f.say(Broken, e, c.Pointer, "%s of a backend is misspelt, so it no longer has any effect", key)
		case f.hasStray(value, e.Settings, earlier.Settings, reflect.TypeFor[config.EndpointConfig]()):
			f.say(Broken, e, c.Pointer, "%s has moved from a backend to its endpoint, where it has no effect", key)
		case key == "url_pattern":
			f.say(Broken, e, c.Pointer, `a backend has lost its url_pattern, so each call goes to /; write "/" if that is meant`)
		}
	}
}

// keepsEffect reports whether a key only spelled out its default.
func keepsEffect(key string, was, is *effective.Call) bool {
	switch key {
	case "url_pattern":
		return was.Config.URLPattern == is.Config.URLPattern
	case "host":
		return slices.Equal(was.Config.Host, is.Config.Host)
	case "method":
		return strings.EqualFold(was.Config.Method, is.Config.Method)
	case "encoding":
		return was.Encoding() == is.Encoding()
	}
	return false
}

// hasStray reports whether an owner has a value under a new key that Lura's shape lacks.
func (f *finder) hasStray(value any, is, was effective.Settings, shape reflect.Type) bool {
	fields := krakendfile.Fields(shape, true)
	return slices.ContainsFunc(slices.Collect(maps.Keys(is.Keys)), func(key string) bool {
		isRead := slices.ContainsFunc(fields, func(field krakendfile.Field) bool { return field.Key == key })
		return !isRead && !f.File.IsComment(key) && was.Keys[key] == nil && reflect.DeepEqual(is.Keys[key], value)
	})
}
