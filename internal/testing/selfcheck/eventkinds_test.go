package selfcheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestEventKinds holds the kinds of events, which docs/reference/events.md lists, against
// the code: each is made somewhere, and none is made that is not among them.
func TestEventKinds(t *testing.T) {
	kinds := map[string]bool{} // whether it is made
	file, err := parser.ParseFile(token.NewFileSet(), "internal/logs/events/kinds.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for name, o := range file.Scope.Objects {
		if o.Kind == ast.Con {
			kinds[name] = false
		}
	}
	if len(kinds) < 40 {
		t.Fatalf("internal/logs/events/kinds.go has %d kinds; want all of them", len(kinds))
	}
	for _, dir := range []string{"gateway", "licensing", "manager", "membership", "otlp", "rollout", "internal/telemetry"} {
		err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			files := token.NewFileSet()
			f, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			for _, made := range kindsMade(f) {
				if _, ok := kinds[made]; !ok {
					t.Errorf("%s makes an event of kind %s, which internal/logs/events/kinds.go does not have", path, made)
				}
				kinds[made] = true
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for name, made := range kinds {
		if !made {
			t.Errorf("events.%s is documented, and nothing makes it", name)
		}
	}
}

// kindsMade lists the constants of package events that f uses, but where it compares
// with them, and kinds that it writes as text.
func kindsMade(f *ast.File) (made []string) {
	var compared []ast.Node
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BinaryExpr:
			compared = append(compared, n.X, n.Y)
		case *ast.CaseClause:
			for _, e := range n.List {
				compared = append(compared, e)
			}
		case *ast.KeyValueExpr:
			key, _ := n.Key.(*ast.Ident)
			text, _ := n.Value.(*ast.BasicLit)
			if key != nil && key.Name == "Kind" && text != nil && strings.Contains(text.Value, ".") {
				made = append(made, text.Value)
			}
		case *ast.SelectorExpr:
			pkg, _ := n.X.(*ast.Ident)
			if pkg == nil || pkg.Name != "events" || slices.Contains(compared, ast.Node(n)) || notKinds[n.Sel.Name] {
				break
			}
			made = append(made, n.Sel.Name)
		}
		return true
	})
	return made
}

// notKinds is what else package events exports.
var notKinds = map[string]bool{"Log": true, "Open": true, "Options": true, "Filter": true, "DefaultKeep": true, "MaxEventBytes": true}
