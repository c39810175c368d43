package try

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// dropped.go finds what went in and did not come out. This file asks of each setting whether it did anything.

// maxNotes bounds the notes of a result.
const maxNotes = 50

type notes []api.TryNote

func (all *notes) add(path, format string, args ...any) {
	if n := (api.TryNote{Text: fmt.Sprintf(format, args...), Place: api.Place{Path: path}}); len(*all) < maxNotes && !slices.Contains(*all, n) {
		*all = append(*all, n)
	}
}

func (x *exchange) notes() (all notes) {
	for _, c := range x.calls {
		if c.remote == nil {
			continue
		}
		x.notesOfRequest(&all, c)
		switch at, status := x.Env.Path(c.remote), c.response.status; {
		case status/100 == 3 && c.response.header["Location"] != nil && status != x.response.status:
			all.add(at, "The client does not get the backend's redirect (%d) or its cookies; that takes no_redirect in backend/http/client, and the output_encoding no-op", status)
		case c.remote.Encoding == encoding.NOOP:
			idleSettings(&all, at, c.remote, "the encoding no-op passes the response on as it is", "target", "allow", "deny", "mapping", "group", flatmapKey)
		case (status == http.StatusOK || status == http.StatusCreated) && c.response.size <= maxBodyBytes:
			notesOfFormatter(&all, at, c)
		}
	}
	if e := x.endpoint; e != nil && len(e.Backend) == 1 && routing.ProxySetting(e.ExtraConfig, flatmapKey) != nil {
		all.add(x.flatmap(e).path, "The flatmap_filter of an endpoint with one backend has no effect; move it to the backend")
	}
	for _, w := range x.File.Warnings {
		if x.concerns(w) {
			all.add(w.Path, "The file has a warning: %s", cmp.Or(w.Detail, w.Message))
		}
	}
	return all
}

// concerns reports whether a warning is about the endpoint, or about a setting of the service that is not valid or has no effect.
func (x *exchange) concerns(w api.Fault) bool {
	if strings.HasPrefix(w.Path, "/endpoints/") {
		return x.endpoint != nil && strings.HasPrefix(w.Path+"/", x.Env.Path(x.endpoint)+"/")
	}
	return slices.Contains(x.File.Mistakes, w) || strings.HasPrefix(w.Path, "/extra_config/auth") && w.Stage != krakendfile.StageAdvice
}

var placeholder = regexp.MustCompile(`\{[\w.-]+\}`)

func (x *exchange) notesOfRequest(all *notes, c *call) {
	e := x.endpoint
	for _, text := range placeholder.FindAllString(fmt.Sprint(c.request.header, c.url.Path, spelling.Query(c.url.RawQuery), string(c.request.body)), maxNames) {
		if !strings.HasPrefix(text, "{resp") && !strings.HasPrefix(text, "{JWT.") && !strings.Contains(routing.Template(e.Endpoint), text) {
			continue
		}
		for _, b := range x.blocks(editsResponses, c.remote) {
			all.add(b.path, "%s was sent as text: only url_pattern fills in placeholders, and %s does not", text, b.Name)
		}
	}
	for _, name := range x.filled() {
		why, unlisted := x.unlisted(c, "input_headers", e.HeadersToPass, c.remote.HeadersToPass, func(list []string) bool { return hasName(list, name) })
		switch {
		case c.request.header.Get(name) != "":
		case unlisted:
			all.add(why.path, "The propagated header %s was not forwarded: add it to input_headers", name)
		default:
			all.add(x.blockCause(func(n *module.Namespace) bool { return n.Auth != nil }, "", e).path,
				"The header %s is empty: the token or the authorizer's answer lacks what propagate_claims or propagate_headers names", name)
		}
	}
}

const flatmapKey = "flatmap_filter"

// idleSettings notes those of the keys that a backend has.
func idleSettings(all *notes, at string, remote *config.Backend, because string, keys ...string) {
	has := map[string]bool{
		"target": remote.Target != "", "allow": len(remote.AllowList) > 0, "deny": len(remote.DenyList) > 0, "mapping": len(remote.Mapping) > 0,
		"group": remote.Group != "", flatmapKey: routing.ProxySetting(remote.ExtraConfig, flatmapKey) != nil,
	}
	for _, key := range keys {
		if has[key] {
			all.add(at+"/"+key, "The setting %s has no effect, because %s", key, because)
		}
	}
}

// notesOfFormatter finds the entries of a backend's filters that match nothing in its response.
func notesOfFormatter(all *notes, at string, c *call) {
	remote, data := c.remote, c.formatted(config.Backend{})
	if data == nil {
		return
	}
	unmatched := func(key string, names ...string) {
		for _, name := range names {
			if fieldAt(data, name) == nil {
				all.add(at+"/"+key, "The entry %s of %s matched no field%s", name, key, hint(data, name))
			}
		}
	}
	if remote.Target != "" {
		unmatched("target", remote.Target)
		if fieldAt(data, remote.Target) == nil {
			return
		}
		if data, _ = (*fieldAt(data, remote.Target)).(map[string]any); data == nil {
			all.add(at+"/target", "The target %s is no object, so nothing is left; keep a list with allow and mapping", remote.Target)
			return
		}
	}
	if operations, _ := routing.ProxySetting(remote.ExtraConfig, flatmapKey).([]any); len(operations) > 0 {
		idleSettings(all, at, remote, "flatmap_filter replaces it", "allow", "deny", "mapping")
		for i := range operations[:min(len(operations), maxNotes)] {
			next := c.formatted(config.Backend{Target: remote.Target, ExtraConfig: config.ExtraConfig{proxy.Namespace: map[string]any{flatmapKey: operations[:i+1]}}})
			if reflect.DeepEqual(data, next) {
				all.add(fmt.Sprintf("%s/extra_config/proxy/%s/%d", at, flatmapKey, i), "Operation %d of flatmap_filter changed nothing; a path begins below target, and has * for the items of a list, as in collection.*.id", i+1)
			}
			data = next
		}
		return
	}
	unmatched("allow", remote.AllowList...)
	if len(remote.AllowList) > 0 {
		idleSettings(all, at, remote, "allow replaces it", "deny")
	} else {
		unmatched("deny", remote.DenyList...)
	}
	data = c.formatted(config.Backend{Target: remote.Target, AllowList: remote.AllowList, DenyList: remote.DenyList})
	for _, name := range slices.Sorted(maps.Keys(remote.Mapping)) {
		if _, has := data[name]; !has {
			all.add(at+"/mapping", "The entry %s of mapping renamed nothing: it takes only the top-level fields that allow and deny leave; move others with flatmap_filter", name)
		}
	}
}

// fieldAt returns the value at a path that leads only through objects, or nil.
func fieldAt(v any, path string) *any {
	for name := range strings.SplitSeq(path, ".") {
		object, _ := v.(map[string]any)
		inner, has := object[name]
		if !has {
			return nil
		}
		v = inner
	}
	return &v
}

// hint says where a response has the field that a path ends with.
func hint(data any, path string) string {
	switch found := strings.TrimPrefix(search(data, path[strings.LastIndexByte(path, '.')+1:]), "."); {
	case strings.Contains(found, "*"):
		return ": it does not look into lists; use flatmap_filter, where the field is " + found
	case found != "":
		return "; the response has " + found
	}
	return " of this response"
}

// search returns the path of a field with that name in any case, with a dot before each part, or "".
func search(v any, name string) string {
	list, _ := v.([]any)
	for _, item := range list {
		if path := search(item, name); path != "" {
			return ".*" + path
		}
	}
	object, _ := v.(map[string]any)
	for _, key := range slices.Sorted(maps.Keys(object)) {
		if strings.EqualFold(key, name) {
			return "." + key
		} else if path := search(object[key], name); path != "" {
			return "." + key + path
		}
	}
	return ""
}
