package selfcheck

import (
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
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/released"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestReleasedGoNames requires the names of the promised packages. A field may get a JSON key.
// With -update it records the names of this checkout, which is a step of a release.
func TestReleasedGoNames(t *testing.T) {
	api, err := loadGoAPI()
	if err != nil {
		t.Fatal(err)
	}
	if *update {
		text := strings.Join(slices.Sorted(maps.Keys(api)), "\n") + "\n"
		testkit.Golden(t, "internal/testing/released/testdata/names/go.txt", text, true)
		return
	}
	present := maps.Clone(api)
	for line := range api {
		untagged, _, _ := strings.Cut(line, " json:")
		present[untagged] = true
	}
	released.Require(t, "go", func(entry string) bool { return present[entry] })
}

// goAPI has one line for each fact that another module can rely on.
type goAPI map[string]bool

// loadGoAPI reads the compiler's export data. It keeps the settings of the environment,
// so that it shares the build cache of the tests.
func loadGoAPI() (goAPI, error) {
	var paths []string
	for _, dir := range promisedPackages {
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
}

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
