package configfile

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"text/template"

	"github.com/Masterminds/sprig/v3"
)

// maxRepeat bounds what a template repeats and counts, so that a slip does not
// take the machine's memory.
const maxRepeat = 100_000

// functions returns what templates can call besides Go's own: those of sprig, as
// in KrakenD, and KrakenD's two. The environment is the one that was given, and
// nothing is looked up on the network.
func functions(include, env func(name string) (string, error)) template.FuncMap {
	m := sprig.TxtFuncMap()
	delete(m, "getHostByName")
	m["env"] = env
	m["expandenv"] = func(text string) (out string, err error) {
		out = os.Expand(text, func(name string) string {
			value, missing := env(name)
			err = cmp.Or(err, missing)
			return value
		})
		return out, err
	}
	m["include"] = include
	m["marshal"] = func(v any) (string, error) { b, err := json.Marshal(v); return string(b), err }
	m["keys"], m["values"] = sortedKeys, sortedValues
	m["html"], m["js"] = template.HTMLEscaper, template.JSEscaper // Go's own, which limits.bound must see.
	boundLoops(m)
	printDigitsInFunctions(m)
	return m
}

// sortedKeys replaces sprig's keys, whose random order would make a new revision of
// each push of the same template.
func sortedKeys(dicts ...map[string]any) []string {
	keys := []string{}
	for _, d := range dicts {
		keys = append(keys, slices.Sorted(maps.Keys(d))...)
	}
	return keys
}

// sortedValues returns the values of dict in the order of their keys.
func sortedValues(dict map[string]any) []any {
	values := []any{}
	for _, k := range sortedKeys(dict) {
		values = append(values, dict[k])
	}
	return values
}

// boundLoops limits the functions whose output grows with a numeric argument.
func boundLoops(m template.FuncMap) {
	steps := m["untilStep"].(func(from, to, step int) []int)
	untilStep := func(from, to, step int) ([]int, error) {
		if step != 0 && (to-from)/step > maxRepeat {
			return nil, fmt.Errorf("from %d to %d by %d: too many steps", from, to, step)
		}
		return steps(from, to, step), nil
	}
	m["untilStep"] = untilStep
	m["until"] = func(n int) ([]int, error) {
		if n < 0 {
			return untilStep(0, n, -1)
		}
		return untilStep(0, n, 1)
	}
	seq := m["seq"].(func(...int) string)
	m["seq"] = func(params ...int) (string, error) {
		for _, n := range params {
			if n > maxRepeat || n < -maxRepeat {
				return "", fmt.Errorf("seq to %d: too many steps", n)
			}
		}
		return seq(params...), nil
	}
	m["repeat"] = func(n int, s string) (string, error) {
		if n < 0 || n > maxRepeat || n*len(s) > maxBytes {
			return "", fmt.Errorf("repeat %d times: the count is too large", n)
		}
		return strings.Repeat(s, n), nil
	}
}
