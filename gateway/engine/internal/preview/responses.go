package preview

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
)

// maxDifferences bounds the breaking differences of one response or one endpoint, and also the others.
const maxDifferences = 100

// ignoredHeaders differ by nature, or repeat what the status and the body say.
var ignoredHeaders = []string{"Age", "Connection", "Content-Length", "Date", "X-Krakend-Completed"}

// diffResponses compares the responses of two finished replays.
func diffResponses(was, is *replay, known Names) []difference {
	var out []difference
	from, to := was.outcome, is.outcome
	if from.Status != to.Status || from.Status < http.StatusBadRequest && from.Reason != to.Reason {
		d := differs(api.DiffStatus, "", breaksClients(from, to))
		d.From, d.To, d.Reason, d.Detail = from.Status, to.Status, string(to.Reason), to.Detail
		out = append(out, d)
	}
	live := is.sentCalls()
	if from.Status != to.Status || live && to.Status >= http.StatusBadRequest { // errors of other calls have other texts
		return out
	}
	for _, d := range diffNamed(was.header, is.header, api.DiffHeaderLost, api.DiffHeaderAdded, api.DiffHeaderValue) {
		if slices.Contains(ignoredHeaders, d.Name) || live && d.Kind == api.DiffHeaderValue && isVolatile(d.Name, was.header.Get(d.Name), is.header.Get(d.Name)) {
			continue
		}
		if d.Kind == api.DiffHeaderValue {
			d.Breaking = d.Name == "Location" && !live || d.Name == "Content-Type" && mediaType(was.header) != mediaType(is.header)
		}
		out = append(out, d)
	}
	return slices.Concat(out, lostCookies(was, is), diffBodies(was, is, known))
}

// lostCookies compares the names in Set-Cookie, unless the whole header is lost.
func lostCookies(was, is *replay) (out []difference) {
	kept := cookieNames(is.header)
	for _, name := range cookieNames(was.header) {
		if len(kept) == 0 || slices.Contains(kept, name) {
			continue
		}
		d := differs(api.DiffCookieLost, masked, true)
		if maskName(name) != masked && !was.sample.repeats(name) {
			d.Name, d.unsure = name, true
		}
		out = append(out, d)
	}
	return out
}

func cookieNames(h http.Header) (names []string) {
	for _, line := range h.Values("Set-Cookie") {
		pair, _, _ := strings.Cut(line, ";")
		name, _, named := strings.Cut(pair, "=")
		if !named {
			name = ""
		}
		names = append(names, strings.TrimSpace(name))
	}
	return names
}

func diffBodies(was, is *replay, known Names) []difference {
	from, _ := was.content()
	to, opaque := is.content()
	if bytes.Equal(from, to) {
		return nil
	}
	live := is.sentCalls()
	before, wasData := decode(was.header, from)
	after, isData := decode(is.header, to)
	if !wasData || !isData {
		// Another call may well return other text. The same one must not.
		return []difference{differs(api.DiffBody, "", len(from) > 0 && (!live || wasData && !opaque || len(to) == 0))}
	}
	f := fieldDiffer{known: known, sample: was.sample, live: live, seen: map[difference]bool{}}
	f.compare(fieldPath{}, before, after)
	return f.found
}

// content returns the body of the response, decompressed if the client accepts its encoding.
func (r *replay) content() (content []byte, opaque bool) {
	accepted := strings.ToLower(strings.Join(r.sample.Header.Values("Accept-Encoding"), ","))
	if !strings.Contains(accepted, contentEncoding(r.header)) {
		return r.body.Bytes(), false
	}
	return decompress(r.header, r.body.Bytes())
}

// breaksClients reports whether a change of the outcome is a new failure, another kind of
// success, or an end to a refusal.
func breaksClients(from, to Outcome) bool {
	switch {
	case from.Status == to.Status:
		return from.Reason == ""
	case from.Status < http.StatusBadRequest:
		return true
	case isRefusal(from) && to.Status < http.StatusBadRequest:
		return true
	}
	return from.Status < http.StatusInternalServerError && to.Status >= http.StatusInternalServerError
}

// fieldDiffer compares decoded bodies.
type fieldDiffer struct {
	known  Names
	sample *sample
	// live says that the two bodies come from different calls, so times and the like may differ.
	// Otherwise only the configuration can have changed a value.
	live  bool
	found []difference
	seen  map[difference]bool
	count [2]int // of other and of breaking differences
}

// fieldPath names a field as it may be shown, such as items[].price.
type fieldPath struct {
	text, last string
	unsure     bool
}

const maxPathBytes = 200

func (f *fieldDiffer) add(kind string, at fieldPath, breaking bool) {
	d := differs(kind, cmp.Or(at.text, "."), breaking)
	d.unsure = at.unsure
	count := &f.count[0]
	if breaking {
		count = &f.count[1]
	}
	if !f.seen[d] && *count < maxDifferences {
		f.seen[d], f.found = true, append(f.found, d)
		*count++
	}
}

func (f *fieldDiffer) compare(at fieldPath, was, is any) {
	switch {
	case was != nil && is == nil:
		f.add(api.DiffFieldLost, at, true)
		return
	case was != nil && reflect.TypeOf(was) != reflect.TypeOf(is):
		f.add(api.DiffFieldType, at, true)
		return
	}
	switch was := was.(type) {
	case map[string]any:
		f.compareObjects(at, was, is.(map[string]any))
	case []any:
		f.compareLists(at, was, is.([]any))
	default:
		if !sameScalar(was, is) && (!f.live || !isVolatile(at.last, was, is)) {
			f.add(api.DiffFieldValue, at, !f.live && was != nil)
		}
	}
}

// sameScalar takes 1.50 for 1.5, because encoders spell numbers differently.
func sameScalar(was, is any) bool {
	a, isNumber := was.(json.Number)
	if !isNumber || was == is || !strings.ContainsAny(string(a)+string(is.(json.Number)), ".eE") {
		return was == is
	}
	x, errX := a.Float64()
	y, errY := is.(json.Number).Float64()
	return errX == nil && errY == nil && x == y
}

func (f *fieldDiffer) compareObjects(at fieldPath, was, is map[string]any) {
	byData := keyedByData(was) || keyedByData(is)
	for _, key := range slices.Sorted(maps.Keys(was)) {
		if v, ok := is[key]; ok {
			f.compare(f.below(at, key, byData), was[key], v)
		} else {
			f.add(api.DiffFieldLost, f.below(at, key, byData), true)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(is)) {
		if _, ok := was[key]; !ok {
			f.add(api.DiffFieldAdded, f.below(at, key, byData), false)
		}
	}
}

func (f *fieldDiffer) compareLists(at fieldPath, was, is []any) {
	element := at
	if len(at.text) < maxPathBytes {
		element.text += "[]"
	}
	switch {
	case len(was) > 0 && len(is) == 0:
		f.add(api.DiffFieldLost, element, true)
	case len(was) != len(is):
		f.add(api.DiffFieldValue, at, !f.live)
	}
	for i := range min(len(was), len(is)) {
		f.compare(element, was[i], is[i])
	}
}

func (f *fieldDiffer) below(at fieldPath, key string, byData bool) fieldPath {
	name := key
	if !f.known[key] {
		name = maskName(key)
		if byData || f.sample.repeats(key) {
			name = masked
		}
		at.unsure = at.unsure || name != masked
	}
	at.last = key
	if len(at.text) < maxPathBytes {
		at.text = strings.TrimPrefix(at.text+"."+name, ".")
	}
	return at
}
