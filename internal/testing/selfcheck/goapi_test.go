package selfcheck

import (
	"cmp"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/released"
)

// TestGoAPI makes each new exported name a deliberate step. `make reference` leaves the
// list alone for that reason.
func TestGoAPI(t *testing.T) {
	const file = "internal/testing/selfcheck/testdata/go-api.txt"
	api := currentGoAPI(t)
	lines := slices.Sorted(maps.Keys(api))
	if *update {
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string]bool{}
	for line := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n") {
		listed[line] = true
		if !api[line] {
			t.Errorf("- %s", line)
		}
	}
	for _, line := range lines {
		if !listed[line] {
			t.Errorf("+ %s", line)
		}
	}
	if t.Failed() {
		t.Errorf("the exported names differ from %s. A released name stays forever, so unexport what users do not need, "+
			"or move it under internal/. Then run: go test ./internal/testing/selfcheck -run TestGoAPI -update", file)
	}
}

// A type may move and leave an alias, and a field may get a JSON key.
func TestReleasedGoNames(t *testing.T) {
	api, aliases := currentGoAPI(t), map[string]string{}
	for line := range api {
		if name, target, ok := strings.Cut(line, " alias "); ok {
			aliases[name] = target
		}
	}
	typeName := regexp.MustCompile(`binnacle[\w/]*\.\w+`)
	canonical := func(line string) string {
		name, rest, _ := strings.Cut(strings.ReplaceAll(line, "interface{}", "any"), " ")
		return name + " " + typeName.ReplaceAllStringFunc(rest, func(s string) string {
			s = cmp.Or(aliases[s], s)
			if own := path.Ext(s); !token.IsExported(own[1:]) || strings.Contains(s, "/internal/") { // no user can name its package
				return own
			}
			return s
		})
	}
	present := map[string]bool{}
	for line := range api {
		untagged, _, _ := strings.Cut(line, " json:")
		present[canonical(line)], present[canonical(untagged)] = true, true
	}
	released.Require(t, "go", func(entry string) bool { return present[canonical(entry)] })
}

// goAPI has one line for each fact that another module can rely on.
type goAPI map[string]bool

func currentGoAPI(t *testing.T) goAPI {
	t.Helper()
	api, err := loadGoAPI()
	if err != nil {
		t.Fatal(err)
	}
	return api
}

// loadGoAPI reads the compiler's export data. It keeps the settings of the environment,
// so that it shares the build cache of the tests.
var loadGoAPI = sync.OnceValues(func() (goAPI, error) {
	var paths []string
	for _, dir := range publicPackages {
		paths = append(paths, path.Join(module, dir))
	}
	list := exec.Command("go", append([]string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, paths...)...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		pkg, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[pkg] = file
	}
	compiled := importer.ForCompiler(token.NewFileSet(), "gc", func(pkg string) (io.ReadCloser, error) { return os.Open(files[pkg]) })
	api := goAPI{}
	for _, pkg := range paths {
		p, err := compiled.Import(pkg)
		if err != nil {
			return nil, err
		}
		for _, name := range p.Scope().Names() {
			if token.IsExported(name) {
				api.addObject(qualifier(p)+"."+name, p.Scope().Lookup(name))
			}
		}
	}
	return api, nil
})

func (api goAPI) add(words ...string) { api[strings.Join(words, " ")] = true }

func (api goAPI) addObject(name string, o types.Object) {
	switch o := o.(type) {
	case *types.TypeName:
		t := types.Unalias(o.Type())
		if o.IsAlias() {
			api.add(name, "alias", typeText(t))
		}
		api.addType(name, t)
	case *types.Const:
		api.add(name, "const", typeText(o.Type()))
	default: // a function may become a variable
		api.add(name, "value", typeText(o.Type()))
	}
}

func (api goAPI) addType(name string, t types.Type) {
	var receiver types.Type = types.NewPointer(t)
	switch u := t.Underlying().(type) {
	case *types.Struct:
		api.add(name, "type struct")
		fields := len(api)
		api.addFields(name, t, u)
		if len(api) > fields && types.Comparable(t) { // callers do not compare opaque types
			api.add(name, "comparable")
		}
	case *types.Interface: // a new method would break implementations
		var methods []string
		for m := range u.Methods() {
			methods = append(methods, m.Name())
		}
		api.add(name, "type interface{"+strings.Join(methods, "; ")+"}")
		receiver = t
	default:
		api.add(name, "type", typeText(u))
	}
	for m := range types.NewMethodSet(receiver).Methods() {
		if m.Obj().Exported() {
			api.add(name+"."+m.Obj().Name(), "method", typeText(m.Type()))
		}
	}
}

// addFields adds the fields of s that can be selected on outer, including promoted ones.
func (api goAPI) addFields(name string, outer types.Type, s *types.Struct, parents ...*types.Struct) {
	for i := range s.NumFields() {
		f := s.Field(i)
		if selected, _, _ := types.LookupFieldOrMethod(outer, true, nil, f.Name()); f.Exported() && selected == f {
			text := typeText(f.Type())
			if key, _, _ := strings.Cut(reflect.StructTag(s.Tag(i)).Get("json"), ","); key != "" {
				text += " json:" + key
			}
			api.add(name+"."+f.Name(), "field", text)
		}
		t := f.Type()
		if p, ok := t.(*types.Pointer); ok {
			t = p.Elem()
		}
		if inner, ok := t.Underlying().(*types.Struct); ok && f.Embedded() && !slices.Contains(parents, inner) {
			api.addFields(name, outer, inner, append(parents, s)...)
		}
	}
}

func qualifier(p *types.Package) string { return strings.Replace(p.Path(), module, "binnacle", 1) }

func typeText(t types.Type) string { return types.TypeString(withoutParamNames(t), qualifier) }

func withoutParamNames(t types.Type) types.Type {
	sig, ok := t.(*types.Signature)
	if !ok {
		return t
	}
	unnamed := func(tuple *types.Tuple) *types.Tuple {
		var vars []*types.Var
		for v := range tuple.Variables() {
			vars = append(vars, types.NewParam(0, nil, "", withoutParamNames(v.Type())))
		}
		return types.NewTuple(vars...)
	}
	return types.NewSignatureType(nil, nil, nil, unnamed(sig.Params()), unnamed(sig.Results()), sig.Variadic())
}
