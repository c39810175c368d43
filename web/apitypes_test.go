package web

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestAPITypes holds src/api.ts equal to the Go package api. Each interface must
// have the fields of the struct of the same name, with the same JSON types, and a
// field that Go may omit must be optional. Each union of strings must list the
// constants of its Go type.
func TestAPITypes(t *testing.T) {
	goAPI, page := readGoAPI(t), readPageAPI(t)
	if len(page.interfaces) < 40 {
		t.Fatalf("found %d interfaces in src/api.ts; it has more", len(page.interfaces))
	}
	for _, name := range slices.Sorted(maps.Keys(page.interfaces)) {
		if strings.HasPrefix(name, "Jaeger") {
			continue // Jaeger defines these
		}
		want, got := goAPI.fields(name), page.fields(name)
		if len(want) == 0 {
			t.Errorf("%s: package api has no such struct", name)
			continue
		}
		for _, key := range slices.Sorted(maps.Keys(want)) {
			if g, w := got[key], want[key]; page.plain(g.typ) != w.typ || w.optional && !g.optional {
				t.Errorf("%s: want the field `%s%s;`", name, key, w)
			}
			delete(got, key)
		}
		for key := range got {
			t.Errorf("%s: Go has no field %q", name, key)
		}
	}
	for name, got := range page.unions {
		want := goAPI.constants[name]
		if slices.Sort(want); !slices.Equal(got, want) {
			t.Errorf("%s: got %s; want %s", name, got, want)
		}
	}
}

// jsonField is a field's type in TypeScript's notation.
type jsonField struct {
	typ      string
	optional bool
}

func (f jsonField) String() string {
	if f.optional {
		return "?: " + f.typ
	}
	return ": " + f.typ
}

// goTypes holds the declarations of package api, and those of the root package
// with the prefix "binnacle.".
type goTypes struct {
	types     map[string]ast.Expr
	constants map[string][]string // quoted values, by type
}

func readGoAPI(t *testing.T) goTypes {
	g := goTypes{map[string]ast.Expr{}, map[string][]string{}}
	for prefix, pattern := range map[string]string{"": "../api/*.go", "binnacle.": "../*.go"} {
		paths, _ := filepath.Glob(pattern) // fails only for a malformed pattern
		for _, path := range paths {
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for node := range ast.Preorder(file) {
				g.add(prefix, node)
			}
		}
	}
	return g
}

func (g goTypes) add(prefix string, node ast.Node) {
	switch n := node.(type) {
	case *ast.TypeSpec:
		g.types[prefix+n.Name.Name] = n.Type
	case *ast.ValueSpec:
		if typ, ok := n.Type.(*ast.Ident); ok && len(n.Values) == 1 {
			g.constants[prefix+typ.Name] = append(g.constants[prefix+typ.Name], types.ExprString(n.Values[0]))
		}
	}
}

// fields returns what encoding/json writes for a struct.
func (g goTypes) fields(name string) map[string]jsonField {
	s, ok := g.types[name].(*ast.StructType)
	if !ok {
		return nil
	}
	fields := map[string]jsonField{}
	for _, f := range s.Fields.List {
		if f.Tag != nil {
			key, options, _ := strings.Cut(reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("json"), ",")
			fields[key] = jsonField{g.typeScript(f.Type), strings.Contains(options, "omit")}
		} else if f.Names == nil {
			maps.Copy(fields, g.fields(g.typeScript(f.Type)))
		}
	}
	delete(fields, "-")
	return fields
}

var goNumber = regexp.MustCompile(`^(u?int|float)\d*$`)

func (g goTypes) typeScript(e ast.Expr) string {
	name := types.ExprString(e)
	switch {
	case name == "time.Time" || name == "netip.Addr" || name == "[]byte":
		return "string"
	case name == "json.RawMessage" || name == "any":
		return "unknown"
	case name == "bool":
		return "boolean"
	case goNumber.MatchString(name):
		return "number"
	}
	switch e := e.(type) {
	case *ast.StarExpr:
		return g.typeScript(e.X)
	case *ast.ArrayType:
		return g.typeScript(e.Elt) + "[]"
	case *ast.MapType:
		return fmt.Sprintf("Record<string, %s>", g.typeScript(e.Value))
	}
	if _, isStruct := g.types[name].(*ast.StructType); isStruct || g.types[name] == nil {
		return name
	}
	return g.typeScript(g.types[name])
}

// pageTypes holds the declarations of src/api.ts, which has one field a line.
type pageTypes struct {
	interfaces map[string]pageInterface
	unions     map[string][]string // quoted values, sorted
}

type pageInterface struct{ extends, body string }

var (
	tsInterface = regexp.MustCompile(`(?ms)^export interface (\w+)(?:<\w+>)?(?: extends (\w+))? \{(.*?)^\}`)
	tsField     = regexp.MustCompile(`(?m)^  (\w+)(\??): (.*);`)
	tsUnion     = regexp.MustCompile(`(?m)^export type (\w+) = (".*");`)
	tsPartial   = regexp.MustCompile(`^Partial<(.*)>$`)
	tsTerm      = regexp.MustCompile(`".*"|\w+`)
)

func readPageAPI(t *testing.T) pageTypes {
	source, err := os.ReadFile("src/api.ts")
	if err != nil {
		t.Fatal(err)
	}
	p := pageTypes{map[string]pageInterface{}, map[string][]string{}}
	for _, m := range tsInterface.FindAllStringSubmatch(string(source), -1) {
		p.interfaces[m[1]] = pageInterface{m[2], m[3]}
	}
	for _, m := range tsUnion.FindAllStringSubmatch(string(source), -1) {
		p.unions[m[1]] = slices.Sorted(strings.SplitSeq(m[2], " | "))
	}
	return p
}

func (p pageTypes) fields(name string) map[string]jsonField {
	fields := map[string]jsonField{}
	if base := p.interfaces[name].extends; base != "" {
		fields = p.fields(base)
	}
	for _, m := range tsField.FindAllStringSubmatch(p.interfaces[name].body, -1) {
		fields[m[1]] = jsonField{m[3], m[2] == "?"}
	}
	return fields
}

// plain removes from a type what Go's types cannot tell: whether a pointer or
// slice is ever nil, and which values a string takes.
func (p pageTypes) plain(typ string) string {
	typ = tsPartial.ReplaceAllString(strings.TrimSuffix(typ, " | null"), "$1")
	return tsTerm.ReplaceAllStringFunc(typ, func(term string) string {
		if term[0] == '"' || p.unions[term] != nil {
			return "string"
		}
		return term
	})
}
