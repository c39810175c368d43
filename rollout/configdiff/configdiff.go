// Package configdiff compares two gateway configurations: JSON by endpoint and field,
// and any other text by line. Results are bounded, so that a page can show them. Secrets
// are masked.
package configdiff

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/schema/exactjson"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

const (
	// maxDiffValue bounds a value that is shown.
	maxDiffValue = 200
	// maxDiffFields bounds the fields shown of one endpoint or of the service.
	maxDiffFields = 100
)

// The changes of an endpoint.
const (
	Added   = "added"
	Removed = "removed"
	Changed = "changed"
)

// JSON compares two configurations: endpoints by their route.Identity,
// everything else by field. Both lists are never nil.
func (c Change) JSON() ([]api.EndpointDiff, []api.FieldDiff, error) {
	old, errBefore := c.old.split()
	now, errAfter := c.now.split()
	if err := cmp.Or(errBefore, errAfter); err != nil {
		return nil, nil, err
	}
	oldEnds, newEnds := maps.Clone(old.endpoints), now.endpoints
	for was, is := range renamed(oldEnds, newEnds) {
		oldEnds[is] = oldEnds[was]
		delete(oldEnds, was)
	}
	ends := []api.EndpointDiff{}
	for _, name := range slices.Sorted(maps.Keys(oldEnds)) {
		if _, ok := newEnds[name]; !ok {
			ends = append(ends, api.EndpointDiff{Endpoint: name, Change: Removed})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(newEnds)) {
		was, ok := oldEnds[name]
		if !ok {
			ends = append(ends, api.EndpointDiff{Endpoint: name, Change: Added})
			continue
		}
		if reflect.DeepEqual(was, newEnds[name]) { // as most are, and this is much faster
			continue
		}
		if fields := diffValues("", was, newEnds[name], nil); len(fields) > 0 {
			ends = append(ends, api.EndpointDiff{Endpoint: name, Change: Changed, Fields: limitFields(fields)})
		}
	}
	order := map[string]int{Removed: 0, Changed: 1, Added: 2}
	slices.SortStableFunc(ends, func(a, b api.EndpointDiff) int {
		return cmp.Or(cmp.Compare(order[a.Change], order[b.Change]), strings.Compare(a.Endpoint, b.Endpoint))
	})
	service := limitFields(diffValues("", old.top, now.top, nil))
	if service == nil {
		service = []api.FieldDiff{}
	}
	return ends, service, nil
}

// renamed maps the old names of endpoints to their new ones, where clients see no difference.
func renamed(before, after map[string]any) map[string]string {
	added, names := map[string]string{}, map[string]string{}
	for name := range after {
		if before[name] == nil {
			added[route.Identity(name)] = name
		}
	}
	for name := range before {
		if is, ok := added[route.Identity(name)]; ok && after[name] == nil {
			names[name] = is
		}
	}
	return names
}

// Renamed maps the old names of the endpoints and of the API keys that have only got another name to the new ones.
func (c Change) Renamed() (endpoints, keys map[string]string) {
	old, _ := c.old.split() // what is not JSON has none
	now, _ := c.now.split()
	return renamed(old.endpoints, now.endpoints), credentials.KeysIn(c.Before).RenamedIn(credentials.KeysIn(c.After))
}

// splitConfig returns the endpoints of a configuration by "GET /users/{id}", and
// the rest.
func splitConfig(raw []byte) (parts, error) {
	var rest map[string]any
	if err := exactjson.Unmarshal([]byte(credentials.MaskSecrets(string(raw))), &rest); err != nil {
		return parts{}, err
	}
	exactjson.Narrow(rest) // 1.0 equals 1
	endpoints := make(map[string]any)
	for key, v := range rest {
		if !strings.EqualFold(key, "endpoints") {
			continue
		}
		delete(rest, key)
		list, _ := v.([]any)
		for i, e := range list {
			endpoints[endpointName(e, i)] = e
		}
	}
	return parts{rest, endpoints}, nil
}

func endpointName(e any, i int) string {
	fields, _ := e.(map[string]any)
	path, method := "", "GET"
	for key, v := range fields {
		s, _ := v.(string)
		switch {
		case strings.EqualFold(key, "endpoint"):
			path = "/" + strings.TrimPrefix(s, "/")
		case strings.EqualFold(key, "method") && s != "":
			method = strings.ToUpper(s)
		}
	}
	if path == "" {
		path = "#" + strconv.Itoa(i)
	}
	return method + " " + path
}

// diffValues appends what differs between two JSON values, below a pointer. Lists
// are compared by position.
func diffValues(pointer string, before, after any, out []api.FieldDiff) []api.FieldDiff {
	switch b := before.(type) {
	case map[string]any:
		a, ok := after.(map[string]any)
		if !ok {
			break
		}
		keys := make(map[string]bool, len(a)+len(b))
		for k := range b {
			keys[k] = true
		}
		for k := range a {
			keys[k] = true
		}
		for _, k := range slices.Sorted(maps.Keys(keys)) {
			was, had := b[k]
			is, has := a[k]
			below := pointer + "/" + krakendfile.EscapePointer(k)
			switch {
			case !had:
				out = append(out, api.FieldDiff{Path: below, After: valueText(is)})
			case !has:
				out = append(out, api.FieldDiff{Path: below, Before: valueText(was)})
			default:
				out = diffValues(below, was, is, out)
			}
		}
		return out
	case []any:
		a, ok := after.([]any)
		if !ok {
			break
		}
		for i := range max(len(a), len(b)) {
			below := pointer + "/" + strconv.Itoa(i)
			switch {
			case i >= len(b):
				out = append(out, api.FieldDiff{Path: below, After: valueText(a[i])})
			case i >= len(a):
				out = append(out, api.FieldDiff{Path: below, Before: valueText(b[i])})
			default:
				out = diffValues(below, b[i], a[i], out)
			}
		}
		return out
	}
	if was, is := encode(before), encode(after); was != is {
		out = append(out, api.FieldDiff{Path: pointer, Before: truncate(was), After: truncate(is)})
	}
	return out
}

func valueText(v any) string { return truncate(encode(v)) }

func truncate(s string) string {
	if len(s) > maxDiffValue {
		return strings.ToValidUTF8(s[:maxDiffValue], "") + " …"
	}
	return s
}

func limitFields(fields []api.FieldDiff) []api.FieldDiff {
	if len(fields) <= maxDiffFields {
		return fields
	}
	more := len(fields) - maxDiffFields
	return append(fields[:maxDiffFields:maxDiffFields], api.FieldDiff{Path: fmt.Sprintf("… and %d more", more)})
}

// Lines compares two texts by line. It returns one hunk from the first difference to the
// last, with three lines of context.
func Lines(before, after string) string {
	a, b := strings.Split(credentials.MaskSecrets(before), "\n"), strings.Split(credentials.MaskSecrets(after), "\n")
	head := 0
	for head < min(len(a), len(b)) && a[head] == b[head] {
		head++
	}
	tail := 0
	for tail < min(len(a), len(b))-head && a[len(a)-1-tail] == b[len(b)-1-tail] {
		tail++
	}
	if head == len(a) && head == len(b) {
		return ""
	}
	const around = 3
	var out strings.Builder
	from := max(0, head-around)
	fmt.Fprintf(&out, "@@ -%d,%d +%d,%d @@\n", head+1, len(a)-tail-head, head+1, len(b)-tail-head)
	write := func(mark string, lines []string) {
		for _, l := range lines {
			out.WriteString(mark + l + "\n")
		}
	}
	write(" ", a[from:head])
	write("-", a[head:len(a)-tail])
	write("+", b[head:len(b)-tail])
	write(" ", a[len(a)-tail:min(len(a), len(a)-tail+around)])
	const most = 64 << 10
	if out.Len() > most {
		return strings.ToValidUTF8(out.String()[:most], "") + "\n… (truncated)\n"
	}
	return out.String()
}

func encode(v any) string {
	b, _ := json.Marshal(v) // v was decoded from JSON, so this cannot fail
	return string(b)
}
