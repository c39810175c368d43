package selfcheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"testing"
)

// TestNoStatementHidesInAnIf wants the condition of each if to use a result of its statement.
func TestNoStatementHidesInAnIf(t *testing.T) {
	files := token.NewFileSet()
	for _, path := range goFiles(t) {
		f, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(f) {
			if s, ok := n.(*ast.IfStmt); ok && s.Init != nil && !usesResult(s.Cond, s.Init) {
				t.Errorf("%s: the condition uses no result of the statement; give that statement its own line", files.Position(s.Pos()))
			}
		}
	}
}

func usesResult(condition ast.Expr, statement ast.Stmt) bool {
	var results []string
	switch s := statement.(type) {
	case *ast.AssignStmt:
		for _, left := range s.Lhs {
			results = append(results, types.ExprString(left))
		}
	case *ast.IncDecStmt:
		results = append(results, types.ExprString(s.X))
	}
	for n := range ast.Preorder(condition) {
		if e, ok := n.(ast.Expr); ok && slices.Contains(results, types.ExprString(e)) {
			return true
		}
	}
	return false
}
