package selfcheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"strings"
	"testing"
)

var logMethod = regexp.MustCompile(`^((Debug|Info|Warn|Error)(Context)?|Log|With|Any|String)$`)

// TestErrorLogKey checks that errors are logged under "err" and never under
// "error", so that one search of the logs finds them all.
func TestErrorLogKey(t *testing.T) {
	files := token.NewFileSet()
	for _, path := range goFiles(t) {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		f, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(f) {
			if call, ok := n.(*ast.CallExpr); ok && logsUnderError(call) {
				t.Errorf(`%s logs under the key "error"; want "err"`, files.Position(call.Pos()))
			}
		}
	}
}

func logsUnderError(call *ast.CallExpr) bool {
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || !logMethod.MatchString(method.Sel.Name) {
		return false
	}
	for i := len(call.Args) - 2; i >= 0; i -= 2 { // the arguments end with pairs of key and value
		if key, ok := call.Args[i].(*ast.BasicLit); ok && key.Value == `"error"` {
			return true
		}
	}
	return false
}
