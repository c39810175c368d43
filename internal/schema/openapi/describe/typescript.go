package describe

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// TypeScript returns a declaration for each schema of the description.
//
// The public generators need the compiler API of TypeScript 5, which the page's compiler lacks.
func (d *Description) TypeScript() string {
	var b strings.Builder
	b.WriteString("// Code generated from the OpenAPI description by `make reference`. DO NOT EDIT.\n")
	for _, name := range slices.Sorted(maps.Keys(d.schemas.named)) {
		s := d.schemas.named[name]
		fmt.Fprintf(&b, "\n%s", docComment("", s.Description))
		if s.Properties == nil {
			fmt.Fprintf(&b, "export type %s = %s;\n", name, typeScript(s))
			continue
		}
		fmt.Fprintf(&b, "export interface %s {\n", name)
		for _, p := range s.Properties {
			mark := "?"
			if slices.Contains(s.Required, p.key) {
				mark = ""
			}
			fmt.Fprintf(&b, "%s  %s%s: %s;\n", docComment("  ", p.value.Description), p.key, mark, typeScript(p.value))
		}
		b.WriteString("}\n")
	}
	return b.String()
}

func docComment(indent, text string) string {
	if text == "" {
		return ""
	}
	return indent + "/** " + strings.ReplaceAll(text, "*/", `*\/`) + " */\n"
}

func typeScript(s *schema) string {
	if s.Ref != "" {
		return strings.TrimPrefix(s.Ref, refPrefix)
	}
	var union []string
	for _, v := range s.Enum {
		union = append(union, fmt.Sprintf("%q", v))
	}
	for _, one := range s.OneOf {
		union = append(union, typeScript(one))
	}
	if names, ok := s.Type.([]string); ok {
		for _, name := range names {
			union = append(union, typeScript(&schema{Type: name, Items: s.Items, Values: s.Values}))
		}
	}
	if union != nil {
		return strings.Join(union, " | ")
	}
	switch s.Type {
	case nil:
		return "unknown"
	case "integer":
		return "number"
	case "array":
		return typeScript(s.Items) + "[]"
	case "object":
		return "Record<string, " + typeScript(s.Values) + ">"
	}
	return s.Type.(string)
}
