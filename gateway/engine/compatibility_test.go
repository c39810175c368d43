package engine

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/describe"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

var update = flag.Bool("update", false, "rewrite the files that are generated from the table")

// The generated files are those of the table.
func TestReference(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/compatibility.md")
	if err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string][]byte{
		"docs/reference/compatibility.md":      describe.Compatibility(page),
		"api/configschema/krakend.schema.json": describe.Schema(),
		"internal/schema/blocks/blocks.json":   describe.Blocks(),
		"docs/reference/own-keys.md":           describe.OwnKeys(),
		"web/src/blocks.json":                  describe.Blocks(),
	} {
		if got, _ := os.ReadFile("../../" + file); bytes.Equal(got, want) {
			continue
		} else if !*update {
			t.Errorf("%s is not current: run make reference, and raise the schema's version if it became stricter", file)
		} else if err := os.WriteFile("../../"+file, want, 0o644); err != nil {
			t.Error(err)
		}
	}
}

// A step in a phase that the chain lacks would never run, and one of another kind would run elsewhere.
func TestStepsFollowTheChain(t *testing.T) {
	b := &builder{modules: table.Modules}
	steps, last := b.withModules(b.chain()), 0
	for i, s := range steps {
		fields, kinds := reflect.ValueOf(s), 0
		for kind := 1; kind < fields.NumField(); kind++ { // Step declares them in the order of a request
			if fields.Field(kind).IsNil() {
				continue
			}
			kinds++
			if kind < last {
				t.Errorf("step %d, in the phase %q: a %s comes after a %s", i, s.Phase, fields.Type().Field(kind).Name, fields.Type().Field(last).Name)
			}
			last = kind
		}
		if kinds != 1 {
			t.Errorf("step %d, in the phase %q, has %d functions; want 1", i, s.Phase, kinds)
		}
	}
	for _, m := range table.Modules {
		for _, s := range m.Steps {
			if s.Phase == "" || !slices.ContainsFunc(steps, func(in module.Step) bool { return in.Phase == s.Phase }) {
				t.Errorf("%s: the chain has no phase %q", m.Namespaces[0].Name, s.Phase)
			}
		}
	}
}

// namesBlocks are the folders that may name the blocks of modules, with the reason.
var namesBlocks = map[string]string{
	"bench":                                 "it writes configurations",
	"cmd/internal/demo":                     "it writes configurations",
	"internal/testing/fleet":                "it writes configurations",
	"gateway/krakendtest":                   "it stands in for KrakenD",
	"e2e/stockgateway":                      "it stands in for KrakenD",
	"otlp":                                  "its advice quotes the block of KrakenD's exporter",
	"gateway/advice":                        "each of KrakenD's numbered rules is about one block",
	"internal/schema/krakendfile/endpoints": "the flags of an endpoint edit its limits and its validator",
	"internal/schema/effective":             "it knows which blocks KrakenD runs, and what their settings mean there",
	"internal/schema/mistakes":              "its rules hold for KrakenD too",
	"internal/auth/credentials":             "the manager lists the API keys of a revision",
	"manager/internal/oncall/fixedrules":    "a warning tells the team of a stock KrakenD where a setting belongs",
}

// Whoever needs to know something about a block asks its descriptor, not its name.
func TestOnlyModulesNameTheirBlocks(t *testing.T) {
	named := map[string][]string{} // folders, by block
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		folder, _ := filepath.Rel("../..", path)
		if err != nil || d.IsDir() && (namesBlocks[folder] != "" || d.Name() == "node_modules" || d.Name() == "testdata") {
			return cmp.Or(err, fs.SkipDir)
		} else if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		text, err := os.ReadFile(path)
		for _, n := range table.Namespaces {
			if n.Support == module.Supported && strings.Contains(n.Name, "/") && bytes.Contains(text, []byte(strconv.Quote(n.Name))) {
				named[n.Name] = slices.Compact(append(named[n.Name], filepath.Dir(folder)))
			}
		}
		return err
	})
	if err != nil || len(named) == 0 {
		t.Fatalf("found %d blocks: %v", len(named), err)
	}
	for name, folders := range named {
		if len(folders) != 1 || filepath.Dir(folders[0]) != "gateway/engine/internal/modules" {
			t.Errorf("%s is named in %v; want only its module", name, folders)
		}
	}
}

func TestNamespaceRows(t *testing.T) {
	seen := map[string]string{}
	for _, n := range table.Namespaces {
		if n.Levels == 0 {
			t.Errorf("%s: no level", n.Name)
		}
		if n.Support == module.Supported && n.Preview == 0 {
			t.Errorf("%s: decide what a preview does with it, and add it to docs/reference/preview.md", n.Name)
		}
		if shape := reflect.TypeOf(n.Shape); shape != nil && shape.Kind() == reflect.Struct {
			for _, f := range krakendfile.Fields(shape, false) {
				if f.Key[0] == '@' && !slices.ContainsFunc(n.Own, func(k module.Key) bool { return k.Name == f.Key }) {
					t.Errorf("%s: %s is not among its own keys", n.Name, f.Key)
				}
			}
		}
		for key := range n.Help {
			if !slices.ContainsFunc(krakendfile.Fields(reflect.TypeOf(n.Shape), false), func(f krakendfile.Field) bool { return f.Key == key }) {
				t.Errorf("%s: its help is about %s, which its shape lacks", n.Name, key)
			}
		}
		if n.Support != module.Supported && n.Note == "" {
			t.Errorf("%s: no reason", n.Name)
		}
		for _, name := range n.Names() {
			if other, ok := seen[name]; ok {
				t.Errorf("%s names both %s and %s", name, other, n.Name)
			}
			seen[name] = n.Name
		}
	}
}

// placed returns a configuration with one block at one level.
func placed(name string, block any, l module.Level) []byte {
	extra := map[string]any{name: block}
	backend := map[string]any{"host": []string{"http://127.0.0.1:9999"}, "url_pattern": "/"}
	endpoint := map[string]any{"endpoint": "/a", "backend": []any{backend}}
	service := map[string]any{"version": 3, "endpoints": []any{endpoint}}
	switch l {
	case module.AtService:
		service["extra_config"] = extra
	case module.AtEndpoint:
		endpoint["extra_config"] = extra
	case module.AtBackend:
		backend["extra_config"] = extra
	}
	b, err := json.Marshal(service)
	if err != nil {
		panic(err)
	}
	return b
}

// What Check and Warnings say of every name at every level is what the table
// says.
func TestChecksFollowTheTable(t *testing.T) {
	for _, n := range krakendNamespaces() {
		for _, name := range n.Names() {
			for _, l := range []module.Level{module.AtService, module.AtEndpoint, module.AtBackend} {
				raw := placed(name, map[string]any{}, l)
				where := fmt.Sprintf("%s at %s", name, l)
				faults, warnings := Check(t.Context(), raw), Warnings(raw)
				about := func(f string) bool { return strings.Contains(f, fmt.Sprintf("%q", n.Name)) }
				var refusals, ignores []string
				for _, f := range faults {
					if about(f.Message) && strings.Contains(f.Message, "not supported") {
						refusals = append(refusals, f.Message)
						if f.Line == 0 || !strings.Contains(f.Path, krakendfile.EscapePointer(name)) {
							t.Errorf("%s: the fault does not say where: %+v", where, f)
						}
					}
				}
				for _, f := range warnings {
					if about(f.Message) {
						ignores = append(ignores, f.Message)
					}
				}
				unused := n.Unused != nil && (n.Support != module.Refused || l == module.AtService)
				wantIgnored := n.Support == module.Ignored || n.Support == module.Supported && n.Levels&l == 0 && !n.Is(module.Exclusive) || unused
				if (len(refusals) > 0) != (n.Support == module.Refused && !unused) {
					t.Errorf("%s is %s: refusals %q", where, n.Support, refusals)
				}
				if (len(ignores) > 0) != wantIgnored {
					t.Errorf("%s is %s (%s): warnings %q", where, n.Support, n.Levels, ignores)
				}
			}
		}
	}
}

// Wrong types and unknown keys are said, not skipped.
func TestBlockShapes(t *testing.T) {
	for name, c := range map[string]struct {
		level module.Level
		block string
		fault string // part of it; empty for none
		warns string // part of the path; empty for none
	}{
		"qos/ratelimit/router":    {module.AtEndpoint, `{"client_max_rate": "5", "strategy": "ip"}`, "client_max_rate: want a number, found", ""},
		"qos/ratelimit/proxy":     {module.AtBackend, `{"max_rate": 1, "capacity": 1.5}`, "capacity: want a whole number, found 1.5", ""},
		"qos/circuit-breaker":     {module.AtBackend, `{"Max_errors": 1, "interval": 1}`, "", "/Max_errors"},
		"qos/http-cache":          {module.AtBackend, `[]`, "want an object", ""},
		"security/http":           {module.AtService, `{"allowed_hosts": "a.example"}`, "allowed_hosts: want a list", ""},
		"security/cors":           {module.AtService, `{"max_age": 12}`, "max_age: want a string", ""},
		"security/bot-detector":   {module.AtEndpoint, `{"patterns": ["("]}`, "error parsing regexp", ""},
		"auth/client-credentials": {module.AtBackend, `{"token_url": "nowhere"}`, "want the address of the token endpoint", ""},
		"auth/validator":          {module.AtEndpoint, `{"alg": "HS1", "jwk_url": "https://a.example"}`, "unknown algorithm HS1", ""},
		"auth/signer":             {module.AtEndpoint, `{"alg": "HS256", "jwk_url": "http://a.example"}`, "jwk_url is not https", ""},
		"auth/revoker":            {module.AtService, `{"N": 10, "P": 0.1, "ttl": 0, "hash_name": "optimal"}`, "ttl, the token lifetime in seconds, is missing", ""},
		"modifier/lua-endpoint":   {module.AtService, `{"pre": "local x = = 1"}`, "the script does not parse", ""},
		"modifier/lua-proxy":      {module.AtEndpoint, `{"pre": 1}`, "pre: want a string", ""},
		"modifier/lua-backend":    {module.AtBackend, `{"pots": "x()"}`, "", "/pots"},
		"telemetry/logging":       {module.AtService, `{"level": 1}`, "level: want a string", ""},
		"telemetry/gelf":          {module.AtService, `{"enable_tcp": true}`, "address is missing", ""},
		"validation/cel":          {module.AtBackend, `[{"check_expr": "req_method == "}]`, "invalid condition: line 1 column 15 of the expression: Syntax error", ""},
		"modifier/martian":        {module.AtBackend, `{"fifo.Group": {"modifiers": [{"header.Modifier": {"nam": "X-A"}}]}}`, `header.Modifier has only the keys scope name value: found "nam"`, ""},
		"validation/json-schema":  {module.AtEndpoint, `{"type": "objekt"}`, "does not compile", ""},
	} {
		t.Run(name, func(t *testing.T) {
			var block any
			if err := json.Unmarshal([]byte(c.block), &block); err != nil {
				t.Fatal(err)
			}
			raw := placed(name, block, c.level)
			var texts []string
			for _, f := range Check(t.Context(), raw) {
				texts = append(texts, f.String())
				if f.Line == 0 {
					t.Errorf("a fault without a line: %+v", f)
				}
			}
			if got := strings.Join(texts, "; "); c.fault == "" && got != "" || !strings.Contains(got, c.fault) {
				t.Errorf("Check(%s): got %q; want %q", raw, got, c.fault)
			}
			var paths []string
			for _, f := range Warnings(raw) {
				paths = append(paths, f.Path)
			}
			if got := strings.Join(paths, " "); c.warns == "" && got != "" || !strings.HasSuffix(got, c.warns) {
				t.Errorf("Warnings(%s): at %q; want %q", raw, got, c.warns)
			}
		})
	}
}

// krakendNamespaces returns the namespaces that are not Binnacle's own.
func krakendNamespaces() []*module.Namespace {
	return slices.DeleteFunc(slices.Clone(table.Namespaces), func(n *module.Namespace) bool { return krakendfile.IsComment(n.Name) })
}
