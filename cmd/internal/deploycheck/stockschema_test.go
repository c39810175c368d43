//go:build slow && !race

package deploycheck_test

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/api/configschema"
	"github.com/binnacle-project/binnacle/cmd/internal/deploycheck"
	"github.com/binnacle-project/binnacle/internal/testing/stock"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// This file draws edits from the schema of configurations, and not from a list of the mistakes that somebody knows.

var schemaEdits = flag.Int("schema-edits", 0, "number of edits of TestEditsFromTheSchema (default 40, and 200 in a bulk run); there are about 1,300")

// stockBlocks are those whose libraries the stock gateway has.
var stockBlocks = []string{
	"router", "security/cors", "telemetry/opentelemetry", "auth/validator", "proxy", "qos/ratelimit/router",
	"backend/http", "qos/circuit-breaker", "qos/ratelimit/proxy", "validation/cel",
}

// untried are the keys that the test sets itself, or that need more than it has.
var untried = []string{"port", "listen_ip", "plugin", "async_agent", "$schema"}

// A place is the way to a value of a file, by keys and indexes.
type place []any

func (p place) with(step any) place { return append(slices.Clone(p), step) }

// in returns the value of a file, or nil.
func (p place) in(value any) any {
	for _, step := range p {
		switch owner := value.(type) {
		case object:
			value = owner[fmt.Sprint(step)]
		case []any:
			value = owner[step.(int)]
		}
	}
	return value
}

// A keyEdit changes one key of workingFile.
type keyEdit struct {
	name  string
	apply func(file object)
}

// samples has values of each type of the schema.
var samples = map[string][]any{
	"string": {"other", "5"}, "integer": {0, 5}, "number": {0, 0.5}, "boolean": {true, false},
	"array": {[]any{"other"}}, "object": {object{"other": "x"}},
}

// otherValues returns some of the type of a value.
func otherValues(value any) []any {
	switch v := value.(type) {
	case string:
		return []any{"", v + "x", strings.ToUpper(v), v[:len(v)-1]}
	case float64:
		return []any{0, -1, v * 10}
	case bool:
		return []any{!v}
	case []any:
		return []any{[]any{}, v[1:], append(slices.Clone(v), v[0])}
	}
	return []any{object{}}
}

// otherTypes returns a value as people mistype it.
func otherTypes(value any) []any {
	switch v := value.(type) {
	case string:
		return []any{5, []any{v}}
	case []any:
		return []any{v[0], true}
	case object:
		return []any{[]any{v}, true}
	}
	return []any{fmt.Sprint(value), []any{value}}
}

// editsOfKey returns those of one key of an object. outer is the object around that, or nil.
func editsOfKey(file object, at, outer place, key string, shape object) (all []keyEdit) {
	add := func(what string, apply func(owner, file object)) {
		all = append(all, keyEdit{fmt.Sprint(what, " at ", at.with(key)), func(file object) { apply(at.in(file).(object), file) }})
	}
	set := func(values []any) {
		for _, v := range values {
			add("set "+string(encode(v)), func(owner, _ object) { owner[key] = decode[any](encode(v)) })
		}
	}
	value, isSet := at.in(file).(object)[key]
	if !isSet {
		types, isList := shape["type"].([]any)
		if !isList {
			types = []any{shape["type"]}
		}
		own, _ := types[0].(string)
		set(samples[own])
		if len(samples[own]) > 0 {
			set(otherTypes(decode[any](encode(samples[own][0])))[:1])
		}
		return all
	}
	add("remove", func(owner, _ object) { delete(owner, key) })
	add("misspell", func(owner, _ object) {
		owner[key[:len(key)-2]+key[len(key)-1:]] = owner[key]
		delete(owner, key)
	})
	if outer != nil {
		add("misplace", func(owner, file object) {
			outer.in(file).(object)[key] = owner[key]
			delete(owner, key)
		})
	}
	set(slices.DeleteFunc(slices.Concat(otherValues(value), otherTypes(value)), func(v any) bool { return string(encode(v)) == string(encode(value)) }))
	return all
}

// editsFromSchema returns those of each key that the schema has for the objects of a file.
func editsFromSchema(file object) (all []keyEdit) {
	schema := decode[object](configschema.JSON)
	var walk func(at, outer place, shape object)
	walk = func(at, outer place, shape object) {
		if ref, isRef := shape["$ref"].(string); isRef {
			shape = schema["$defs"].(object)[strings.TrimPrefix(ref, "#/$defs/")].(object)
		}
		switch value := at.in(file).(type) {
		case []any:
			items, _ := shape["items"].(object)
			for i := range value {
				walk(at.with(i), outer, items)
			}
		case object:
			properties, _ := shape["properties"].(object)
			isExtra := len(at) > 0 && at[len(at)-1] == "extra_config"
			for _, key := range slices.Sorted(maps.Keys(properties)) {
				isRead := !strings.HasPrefix(key, "@") && (!isExtra || slices.Contains(stockBlocks, key))
				if isRead && (len(at) > 0 || !slices.Contains(untried, key)) {
					inner, _ := properties[key].(object)
					all = append(all, editsOfKey(file, at, outer, key, inner)...)
					walk(at.with(key), at, inner)
				}
			}
		}
	}
	walk(place{}, nil, schema)
	return all
}

// The scores of TestEditsFromTheSchema.
const (
	stopped   = "stopped"
	notJudged = "not judged"
	cleared   = "CLEARED"
)

func scoreOf(t *testing.T, edited object, endpoints []string) (score string, r deploycheck.Report) {
	in := deploycheck.Input{MinDays: 7, History: api.UseHistory{Days: 30}}
	for _, name := range endpoints {
		use := api.EndpointUse{Endpoint: name, Requests: 1000, Durations: []api.DurationBucket{{UpTo: 0.01, Requests: 1000}}}
		in.History.Endpoints = append(in.History.Endpoints, use)
	}
	var err error
	if in.Old, err = deploycheck.Read("old.json", []byte(workingFile)); err != nil {
		t.Fatal(err)
	}
	if in.New, err = deploycheck.Read("new.json", encode(edited)); err != nil {
		return stopped, deploycheck.Report{Reason: err.Error()}
	}
	switch r = deploycheck.Check(in); {
	case r.Result != api.VerdictPass:
		return stopped, r
	case strings.Contains(r.Reason, notJudged):
		return notJudged, r
	}
	return cleared, r
}

// TestEditsFromTheSchema serves each edit with the stock gateway. One is harmful if it leaves an endpoint without a
// request that is served in full, and harmless if no response and no call differs.
func TestEditsFromTheSchema(t *testing.T) {
	program := stock.Program(t)
	working := decode[object]([]byte(workingFile))
	usual := visit(t, program, working)
	if len(usual.served) != len(working["endpoints"].([]any)) {
		t.Fatalf("the working file serves only %v: %q", usual.served, usual.seen)
	}
	edits := editsFromSchema(working)
	dice := rand.New(rand.NewPCG(*firstSeed, 0))
	dice.Shuffle(len(edits), func(i, j int) { edits[i], edits[j] = edits[j], edits[i] })
	edits = edits[:min(len(edits), cmp.Or(*schemaEdits, testkit.Bulk(200, 40)))]

	var mu sync.Mutex
	counts := map[string]map[string]int{harmful: {}, harmless: {}, different: {}}
	t.Run("edit", func(t *testing.T) {
		for i, edit := range edits {
			t.Run(fmt.Sprint(i), func(t *testing.T) {
				t.Parallel()
				file := clone(working)
				edit.apply(file)
				score, report := scoreOf(t, file, usual.served)
				effect := visit(t, program, file).comparedWith(usual)
				if effect == harmful && score == cleared { // A busy machine can time a request out.
					effect = visit(t, program, file).comparedWith(usual)
				}
				t.Logf("%s, %s: %s: %s %+v", effect, score, edit.name, report.Reason, report.Lines())
				if effect == harmful && score == cleared {
					t.Error("the check finds no harm, and has judged all")
				}
				mu.Lock()
				defer mu.Unlock()
				counts[effect][score]++
			})
		}
	})
	t.Logf("of %d edits: %v", len(edits), counts)
}
