package selfcheck

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api/configschema"
	"github.com/binnacle-project/binnacle/internal/testing/released"
)

// referencePage returns a page of docs/reference. Other tests keep it equal to the code.
func referencePage(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile("docs/reference/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// A route may admit more callers than it did, but not fewer.
func TestReleasedRoutes(t *testing.T) {
	page, roles := referencePage(t, "api.md"), []string{"open", "viewer", "operator", "admin"}
	released.Require(t, "routes", func(entry string) bool {
		route, callers, _ := strings.Cut(entry, " | ")
		_, row, _ := strings.Cut(page, "\n| `"+route+"` | ")
		cell, _, _ := strings.Cut(row, " |")
		was, now := strings.Split(callers, " or "), strings.Split(cell, " or ") // a role, then rights
		return slices.Contains(roles[:slices.Index(roles, was[0])+1], now[0]) && subset(was[1:], now[1:])
	})
}

func TestWithdrawnNamesHaveAnUpgradeStep(t *testing.T) {
	flagOrGoName := regexp.MustCompile(`--[\w-]+|\bapi\.[\w.]+`)
	changes := strings.Split(readText(t, "CHANGELOG.md"), "\n## ")[1]
	steps := readText(t, "docs/upgrading.md")
	for _, entry := range released.Withdrawn {
		name := cmp.Or(flagOrGoName.FindString(entry), entry)
		if !strings.Contains(changes, "`"+name+"`") || !strings.Contains(steps, name) {
			t.Errorf("%q is withdrawn; want `%s` in the newest part of the changelog, and a step in docs/upgrading.md", entry, name)
		}
	}
}

func TestReleasedEvents(t *testing.T) {
	page := referencePage(t, "events.md")
	released.Require(t, "events", func(kind string) bool { return strings.Contains(page, "\n| `"+kind+"` |") })
}

// This test covers the names that are spelled out in the code. TestReleasedBehavior in e2e
// looks for the others in a running cluster.
func TestReleasedMetrics(t *testing.T) {
	inCode, _ := metricsInCode(t)
	released.Require(t, "metrics", func(name string) bool {
		_, ok := inCode[name]
		return ok
	})
}

// Scripts cut tables by position, so a table may only gain columns at its end. This test covers the headers that are
// spelled out in the code.
func TestReleasedTables(t *testing.T) {
	var code strings.Builder
	for _, path := range goFiles(t) {
		if strings.HasPrefix(path, "cmd/") && !strings.HasSuffix(path, "_test.go") {
			code.WriteString(readText(t, path))
		}
	}
	released.Require(t, "tables", func(header string) bool {
		columns := regexp.QuoteMeta(strings.ReplaceAll(header, " | ", `\t`))
		return regexp.MustCompile(`"(\\[nt])?` + columns + `["\\]`).MatchString(code.String())
	})
}

// A key may take more types than it did. A key without any takes all.
func TestReleasedSchema(t *testing.T) {
	var schema any
	if err := json.Unmarshal(configschema.JSON, &schema); err != nil {
		t.Fatal(err)
	}
	keys := schemaKeys{}
	keys.collect("service", schema)
	released.Require(t, "schema", func(entry string) bool {
		fields := strings.Fields(entry)
		return slices.ContainsFunc(keys[fields[0]], func(types []string) bool {
			return len(types) == 0 || len(fields) > 1 && subset(fields[1:], types)
		})
	})
}

// schemaKeys maps a key's path to its alternatives, each a list of types or values.
type schemaKeys map[string][][]string

var schemaWord = regexp.MustCompile(`[^\s\[\]]+`)

func (keys schemaKeys) collect(at string, schema any) {
	switch s := schema.(type) {
	case []any:
		for _, alternative := range s {
			keys.collect(at, alternative)
		}
	case map[string]any:
		properties, _ := s["properties"].(map[string]any)
		for name, property := range properties {
			keys[at+"."+name] = append(keys[at+"."+name], schemaTypes(property))
			keys.collect(at+"."+name, property)
		}
		definitions, _ := s["$defs"].(map[string]any)
		for name, definition := range definitions {
			keys.collect(name, definition)
		}
		keys.collect(at+"[]", s["items"])
		keys.collect(at, []any{s["additionalProperties"], s["anyOf"], s["oneOf"], s["allOf"]})
	}
}

func schemaTypes(property any) []string {
	p, _ := property.(map[string]any)
	for _, keyword := range []string{"type", "$ref", "enum"} {
		if p[keyword] != nil {
			return schemaWord.FindAllString(fmt.Sprint(p[keyword]), -1)
		}
	}
	return nil
}

func subset(some, all []string) bool {
	return !slices.ContainsFunc(some, func(s string) bool { return !slices.Contains(all, s) })
}
