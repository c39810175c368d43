package mistakes

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api/configschema"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// This file finds the values in blocks that KrakenD's libraries cannot read. Most of them go on without a word.

// A shape is a part of the schema of configurations.
type shape struct {
	Type       any               `json:"type"`
	Properties map[string]*shape `json:"properties"`
	Items      *shape            `json:"items"`
}

var shapes = sync.OnceValue(func() map[string]*shape {
	var schema struct {
		Defs map[string]*shape `json:"$defs"`
	}
	if err := json.Unmarshal(configschema.JSON, &schema); err != nil {
		panic("BUG: the schema of configurations is invalid: " + err.Error())
	}
	return schema.Defs
})

// takes reports whether a value has one of the shape's types.
func (s *shape) takes(value any) bool {
	types, isList := s.Type.([]any)
	if !isList {
		types = []any{s.Type}
	}
	var fitting []any
	switch v := value.(type) {
	case nil:
		return true
	case bool:
		fitting = []any{"boolean"}
	case string:
		fitting = []any{"string"}
	case []any:
		fitting = []any{"array"}
	case map[string]any:
		fitting = []any{"object"}
	default:
		fitting = []any{"number"}
		if n, isFloat := v.(float64); !isFloat || n == math.Trunc(n) {
			fitting = append(fitting, "integer")
		}
	}
	text, _ := value.(string)
	return s.Type == nil || effective.HasReference(text) || slices.ContainsFunc(types, func(t any) bool { return slices.Contains(fitting, t) })
}

// mistyped returns the keys that lead to the first value of another type than its shape's. They are all the schema's.
func (s *shape) mistyped(value any) (keys []string, isFound bool) {
	if s == nil {
		return nil, false
	}
	if !s.takes(value) {
		return nil, true
	}
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			if keys, isFound := s.Items.mistyped(item); isFound {
				return keys, true
			}
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			if keys, isFound := s.Properties[key].mistyped(v[key]); isFound && !strings.HasPrefix(key, "@") {
				return append([]string{key}, keys...), true
			}
		}
	}
	return nil, false
}

// durationKeys has the keys of blocks that take a duration with its unit. So does periodKeys, but binnacle-gateway
// refuses a file in which those lack one.
var (
	durationKeys = map[string][]string{
		effective.ValidatorBlock:     {"leeway", "failed_jwk_key_cooldown"},
		effective.CORSBlock:          {"max_age"},
		effective.EndpointLimitBlock: {"cleanup_period"},
	}
	periodKeys = map[string][]string{effective.EndpointLimitBlock: {"every"}, effective.BackendLimitBlock: {"every"}}
)

// ownRules lists the blocks whose wrong types have a rule that knows their effect.
var ownRules = []string{effective.ValidatorBlock, effective.ConditionsBlock, effective.TelemetryBlock}

// eachOwner calls a function for the service, each endpoint and each backend, with the name of its blocks' shape.
func (f *finder) eachOwner(do func(e *effective.Endpoint, owner effective.Settings, shapeName string)) {
	do(nil, f.File.Settings, "service_extra")
	for _, e := range f.File.Endpoints {
		do(e, e.Settings, "endpoint_extra")
		for _, c := range e.Calls {
			do(e, c.Settings, "backend_extra")
		}
	}
}

func (f *finder) blockDurations() { f.withoutUnits(durationKeys) }
func (f *finder) periods()        { f.withoutUnits(periodKeys) }

func (f *finder) withoutUnits(keys map[string][]string) {
	const sentence = `the gateway cannot read %s of %s, and takes its default; a duration needs a unit, as in "30s"`

	f.eachOwner(func(e *effective.Endpoint, owner effective.Settings, _ string) {
		for _, name := range slices.Sorted(maps.Keys(keys)) {
			for _, key := range keys[name] {
				text, _ := settingsOf(owner, name)[key].(string)
				if _, err := time.ParseDuration(text); err != nil && text != "" && !effective.HasReference(text) {
					f.say(Suspect, e, owner.PointerTo(name)+"/"+key, sentence, key, name)
				}
			}
		}
	})
}

func (f *finder) wrongTypes() { f.eachOwner(f.unreadable) }

func (f *finder) unreadable(e *effective.Endpoint, owner effective.Settings, shapeName string) {
	extra := shapes()[shapeName]
	for _, name := range slices.Sorted(maps.Keys(owner.Blocks)) {
		keys, isFound := extra.Properties[name].mistyped(owner.Blocks[name])
		if !isFound || slices.Contains(ownRules, name) || krakendfile.MeansOff(owner.Blocks[name]) {
			continue
		}
		what, effect := name, "it"
		if len(keys) > 0 {
			what = fmt.Sprintf("%s of %s", strings.Join(keys, "."), name)
		}
		if name == effective.RouterBlock {
			effect = "most of that block"
		}
		f.say(Suspect, e, owner.PointerTo(name), "%s has the wrong type, so KrakenD can ignore %s", what, effect)
	}
}
