package engine

import (
	"cmp"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// schemaPlace is an object of KrakenD's schemas: a line of testdata/krakend-keys.txt at one level.
type schemaPlace struct{ level, path string }

var schemaLevels = map[string]module.Level{"service": module.AtService, "endpoint": module.AtEndpoint, "backend": module.AtBackend, "agent": module.AtAgent}

// with returns a configuration that has a key at p, and the key's pointer.
func (p schemaPlace) with(key string, value any) (raw []byte, pointer string) {
	backend := jsonObject{"host": []string{"http://127.0.0.1:10"}, "url_pattern": "/"}
	route := jsonObject{"endpoint": "/a", "backend": []any{backend}}
	service := jsonObject{"version": 3, "endpoints": []any{route}}
	owner := service
	switch p.level {
	case "endpoint":
		owner, pointer = route, "/endpoints/0"
	case "backend":
		owner, pointer = backend, "/endpoints/0/backend/0"
	case "agent":
		owner, pointer = jsonObject{"backend": []any{backend}}, "/async_agent/0"
		service["async_agent"] = []any{owner}
	}
	steps := strings.Split(p.path, ">")
	if steps[0] == "." {
		steps = steps[1:]
	} else if steps[0] != module.ExtraConfig {
		steps = slices.Insert(steps, 0, module.ExtraConfig)
	}
	if strings.Contains(p.path+key, "redis") { // the block counts only if a limit uses it
		route[module.ExtraConfig] = jsonObject{"qos/ratelimit/router/redis": jsonObject{}}
	}
	for _, step := range steps {
		name, isList := strings.CutSuffix(step, "[]")
		inner := jsonObject{}
		owner[name], pointer = inner, pointer+"/"+krakendfile.EscapePointer(name)
		if isList {
			owner[name], pointer = []any{inner}, pointer+"/0"
		}
		owner = inner
	}
	owner[key] = value
	return []byte(module.JSONText(service)), pointer + "/" + krakendfile.EscapePointer(key)
}

// A key that gets only a warning is dropped. So each key must be read or refused, or else the table
// must say why traffic is the same without it.
func TestEveryKeyOfKrakenD(t *testing.T) {
	text, err := os.ReadFile("testdata/krakend-keys.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) == 0 || words[0] == "#" {
			continue
		}
		for l := range strings.SplitSeq(words[0], ",") {
			p := schemaPlace{l, words[1]}
			// Silence about a key shows that it is read only where another key would be noticed.
			raw, _ := p.probe("made_up")
			if faults, warnings := check(t.Context(), raw); !strings.Contains(module.JSONText(append(faults, warnings...)), "made_up") {
				t.Errorf("%v: an unknown key is not reported", p)
			}
			for _, key := range words[2:] {
				if why := p.dropped(t, key); why != "" && !p.listed(key) {
					t.Errorf("%v: %s is neither read nor refused, and the table gives no reason: %s", p, key, why)
				}
			}
		}
	}
}

// probe is with for a word of the file.
func (p schemaPlace) probe(key string) (raw []byte, pointer string) {
	if key, value, ok := strings.Cut(key, "="); ok {
		return p.with(key, value)
	} else if key == "grpc" { // the block counts only if it serves something
		return p.with(key, jsonObject{"server": jsonObject{"services": []any{jsonObject{"name": "a"}}}})
	} else if p.path == module.ExtraConfig {
		return p.with(key, jsonObject{})
	}
	return p.with(key, []any{[]any{jsonObject{"a": 1}}}) // it fits no key, and does not mean "off"
}

// dropped returns the warning about a key that has no fault, or "".
func (p schemaPlace) dropped(t *testing.T, key string) string {
	raw, pointer := p.probe(key)
	faults, warnings := check(t.Context(), raw)
	at := func(f api.Fault) bool { return f.Path == pointer }
	// A block that is read may have warnings about what it lacks.
	if n := table.Find(key); p.path == module.ExtraConfig && n != nil && n.Support == module.Supported && n.Levels&schemaLevels[p.level] != 0 {
		return ""
	}
	if i := slices.IndexFunc(warnings, at); i >= 0 && !slices.ContainsFunc(faults, func(f api.Fault) bool { return strings.HasPrefix(f.Path, pointer) }) {
		return cmp.Or(warnings[i].Detail, warnings[i].Message)
	}
	return ""
}

// listed reports whether the table has a reason for ignoring a key.
func (p schemaPlace) listed(key string) bool {
	if p.path == module.ExtraConfig || key == "plugin" { // KrakenD 3 has moved that key there
		n := table.Find(key)
		return n != nil && (n.Support == module.Ignored || n.IgnoredAt&schemaLevels[p.level] != 0)
	}
	name, _, _ := strings.Cut(p.path, ">")
	if n := table.Find(name); n != nil {
		u := n.FindUnread(key)
		return u != nil && u.Support == module.Ignored && u.Note != ""
	}
	return false
}
