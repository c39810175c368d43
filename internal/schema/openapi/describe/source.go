package describe

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// source holds what reflection cannot see of package api: comments and constants.
type source struct {
	comments  map[string]string // by "Type" and "Type.Field"
	keys      map[string]string // the JSON key, by "Type.Field"
	constants map[string]string // the value of each string constant
	enums     map[string][]any  // the values of constants, by "api.Type"
}

func readSource(root string) (*source, error) {
	s := &source{map[string]string{}, map[string]string{}, map[string]string{}, map[string][]any{}}
	paths, err := filepath.Glob(filepath.Join(root, "api", "*.go"))
	if err != nil {
		return nil, err
	}
	for _, path := range slices.DeleteFunc(paths, func(p string) bool { return strings.HasSuffix(p, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, decl := range file.Decls {
			if g, ok := decl.(*ast.GenDecl); ok {
				s.addDeclaration(g)
			}
		}
	}
	return s, nil
}

func (s *source) addDeclaration(g *ast.GenDecl) {
	for _, spec := range g.Specs {
		switch spec := spec.(type) {
		case *ast.TypeSpec:
			s.comments[spec.Name.Name] = g.Doc.Text()
			if fields, ok := spec.Type.(*ast.StructType); ok {
				s.addFields(spec.Name.Name, fields.Fields.List)
			}
		case *ast.ValueSpec:
			if g.Tok != token.CONST || len(spec.Values) != 1 {
				continue
			}
			if lit, ok := spec.Values[0].(*ast.BasicLit); ok && lit.Kind == token.STRING {
				value, _ := strconv.Unquote(lit.Value) // the parser has checked it
				s.constants[spec.Names[0].Name] = value
				if typ, ok := spec.Type.(*ast.Ident); ok {
					s.enums["api."+typ.Name] = append(s.enums["api."+typ.Name], value)
				}
			}
		}
	}
}

// addFields gives a field without a comment the last comment above it, if that names the field.
func (s *source) addFields(typ string, fields []*ast.Field) {
	var above string
	for _, f := range fields {
		if f.Tag == nil || len(f.Names) != 1 {
			continue
		}
		name, comment := f.Names[0].Name, f.Doc.Text()+f.Comment.Text()
		if comment != "" {
			above = comment
		} else if slices.Contains(goName.FindAllString(above, -1), name) {
			comment = above
		}
		s.comments[typ+"."+name] = comment
		s.keys[typ+"."+name], _, _ = strings.Cut(reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("json"), ",")
	}
}

func (s *source) typeComment(typ string) string {
	if rest, ok := strings.CutPrefix(s.comments[typ], typ+" "); ok {
		return typ + " " + s.inJSONTerms(typ, rest)
	}
	return s.inJSONTerms(typ, s.comments[typ])
}

func (s *source) fieldComment(typ, field string) string {
	return s.inJSONTerms(typ, s.comments[typ+"."+field])
}

// goName matches what may be a name in Go. "Version 0.1.0" is none.
var goName = regexp.MustCompile(`\b(Version \d|[A-Z]\w*(\.[A-Z]\w*)?|[Nn]il)\b`)

// inJSONTerms joins the lines of a comment, and replaces Go's names of fields and constants by
// what stands in the JSON.
func (s *source) inJSONTerms(typ, comment string) string {
	return goName.ReplaceAllStringFunc(strings.Join(strings.Fields(comment), " "), func(name string) string {
		owner, _, qualified := strings.Cut(name, ".")
		switch {
		case strings.EqualFold(name, "nil"):
			return "null"
		case qualified && s.keys[name] != "":
			return "`" + owner + "." + s.keys[name] + "`"
		case s.keys[typ+"."+name] != "":
			return "`" + s.keys[typ+"."+name] + "`"
		case s.constants[name] != "":
			return strconv.Quote(s.constants[name])
		}
		return name
	})
}
