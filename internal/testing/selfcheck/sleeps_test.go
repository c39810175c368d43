package selfcheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// realTime begins the comment on a sleep that is an input of its test, such as the latency
// of a backend or the length of an outage.
const realTime = "// Real time: "

// TestNoFixedSleeps checks that no test sleeps in order to wait for something. The drills
// are exempt, because they follow a schedule.
func TestNoFixedSleeps(t *testing.T) {
	files, packages := token.NewFileSet(), map[string][]*ast.File{}
	for _, path := range goFiles(t) {
		if !strings.HasSuffix(path, "_test.go") {
			continue
		}
		f, err := parser.ParseFile(files, path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		if len(f.Comments) == 0 || f.Comments[0].List[0].Text != "//go:build drill" {
			packages[filepath.Dir(path)] = append(packages[filepath.Dir(path)], f)
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(packages)) {
		for _, at := range fixedSleeps(files, packages[dir]) {
			t.Errorf("%s sleeps in real time: use testkit.WaitFor, testkit.Receive or testing/synctest. If the delay is an input of the test, end the line with %q and the reason", at, realTime)
		}
	}
}

func TestFixedSleeps(t *testing.T) {
	files := token.NewFileSet()
	f, err := parser.ParseFile(files, "a_test.go", `package a
func TestReal(t *testing.T)     { time.Sleep(1); slow() }
func TestAfter(t *testing.T)    { <-time.After(1) }
func slow()                     { time.Sleep(1) }
func TestInput(t *testing.T)    { time.Sleep(1) } // Real time: a slow client.
func TestTimeout(t *testing.T)  { select { case <-time.After(1): } }
func TestBubble(t *testing.T)   { inBubble(t, func() { time.Sleep(1); b.live() }) }
func inBubble(t *testing.T)     { synctest.Test(t, f) }
func (b *bench) live()          { time.Sleep(1) }`, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	var lines []int
	for _, at := range fixedSleeps(files, []*ast.File{f}) {
		lines = append(lines, at.Line)
	}
	if want := []int{2, 3, 4}; !slices.Equal(lines, want) {
		t.Errorf("got sleeps in the lines %v; want %v", lines, want)
	}
}

// fixedSleeps returns the sleeps of a package that have neither a bubble nor a reason.
func fixedSleeps(files *token.FileSet, pkg []*ast.File) (found []token.Position) {
	bubbled := bubbledFunctions(pkg)
	for _, f := range pkg {
		explained := map[int]bool{}
		for _, c := range f.Comments {
			explained[files.Position(c.Pos()).Line] = strings.HasPrefix(c.List[0].Text, realTime)
		}
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && bubbled[fn.Name.Name] {
				continue
			}
			ast.PreorderStack(d, nil, func(n ast.Node, stack []ast.Node) bool {
				if sleeps(n, stack) && !explained[files.Position(n.Pos()).Line] {
					found = append(found, files.Position(n.Pos()))
				}
				return true
			})
		}
	}
	return found
}

// sleeps reports whether n is time.Sleep(d), or <-time.After(d) other than as a case of a select.
func sleeps(n ast.Node, stack []ast.Node) bool {
	if s, ok := n.(*ast.ExprStmt); ok {
		if c, ok := stack[len(stack)-1].(*ast.CommClause); ok && c.Comm == s {
			return false
		}
		u, ok := s.X.(*ast.UnaryExpr)
		return ok && calls(u.X, "time", "After")
	}
	return calls(n, "time", "Sleep")
}

// bubbledFunctions returns the names of the functions that start a synctest bubble, of their
// callers, and of all that those use. Methods of one name count as one function.
func bubbledFunctions(pkg []*ast.File) map[string]bool {
	uses, usedBy := map[string][]string{}, map[string][]string{}
	var starters []string
	for _, f := range pkg {
		for _, d := range f.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			name := fn.Name.Name
			if fn.Recv != nil && fn.Name.IsExported() { // it may be called through an interface
				receiver := strings.TrimPrefix(types.ExprString(fn.Recv.List[0].Type), "*")
				uses[receiver] = append(uses[receiver], name)
			}
			for n := range ast.Preorder(fn) {
				if id, ok := n.(*ast.Ident); ok {
					uses[name], usedBy[id.Name] = append(uses[name], id.Name), append(usedBy[id.Name], name)
				} else if calls(n, "synctest", "Test") {
					starters = append(starters, name)
				}
			}
		}
	}
	return reachable(uses, slices.Collect(maps.Keys(reachable(usedBy, starters))))
}

func reachable(edges map[string][]string, queue []string) map[string]bool {
	seen := map[string]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		if name := queue[0]; !seen[name] {
			seen[name], queue = true, append(queue, edges[name]...)
		}
	}
	return seen
}

func calls(n ast.Node, pkg, function string) bool {
	call, ok := n.(*ast.CallExpr)
	return ok && types.ExprString(call.Fun) == pkg+"."+function
}
