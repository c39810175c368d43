package describe

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
)

// schema is the part of JSON Schema that the API needs. The zero value allows anything.
type schema struct {
	Ref         string          `json:"$ref,omitempty"`
	Description string          `json:"description,omitempty"`
	Type        any             `json:"type,omitempty"` // a name, or a name and "null"
	Format      string          `json:"format,omitempty"`
	Enum        []any           `json:"enum,omitempty"`
	OneOf       []*schema       `json:"oneOf,omitempty"`
	Items       *schema         `json:"items,omitempty"`
	Required    []string        `json:"required,omitempty"`
	Properties  object[*schema] `json:"properties,omitempty"`
	Values      *schema         `json:"additionalProperties,omitempty"`
}

const refPrefix = "#/components/schemas/"

// Go's types cannot express these facts about fields.
var (
	// neverNull lists the slices and maps that the manager always fills in.
	neverNull = []string{
		"List.Items", "AuditList.Items", "Alerts.Firing", "Alerts.Receivers", "Alert.Labels", "Alert.Annotations", "Silence.Matchers",
		"Health.Summary", "Health.Attention", "ManagerGroup.Managers", "ManagerGroup.Attention",
	}
	// values lists the values of plain strings that clients branch on.
	values = map[string][]any{
		"Me.Role": {"nobody", "viewer", "operator", "admin"}, "NewToken.Kind": {"join", "api"},
		"LicenseSummary.State": {"valid", "warning", "expired", "missing"}, "LeaseInfo.State": {"valid", "warning", "fallen"},
	}
	// optional lists the fields that Go always writes, but that a request may leave out.
	optional = []string{"NewRollout.Strategy"}
)

// schemas turns Go types into schemas of what encoding/json writes for them.
type schemas struct {
	source *source
	named  map[string]*schema
	errs   []error
}

// of returns the schema of v's type. A *spec.Schema stands for itself.
func (s *schemas) of(v any) any {
	if given, ok := v.(*spec.Schema); ok {
		return given
	}
	return s.ofType(reflect.TypeOf(v))
}

func (s *schemas) ofType(t reflect.Type) *schema {
	switch t {
	case reflect.TypeFor[time.Time]():
		return &schema{Type: "string", Format: "date-time"}
	case reflect.TypeFor[netip.Addr]():
		return &schema{Type: "string"}
	case reflect.TypeFor[[]byte]():
		return &schema{Type: "string", Format: "byte"}
	case reflect.TypeFor[json.RawMessage](), reflect.TypeFor[any]():
		return &schema{}
	}
	switch t.Kind() {
	case reflect.Bool:
		return &schema{Type: "boolean"}
	case reflect.Int, reflect.Int32, reflect.Int64, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return &schema{Type: "integer", Format: "int64"}
	case reflect.Float64:
		return &schema{Type: "number", Format: "double"}
	case reflect.String:
		if enum := s.source.enums[t.String()]; enum != nil {
			return s.ref(t.Name(), func(out *schema) { *out = schema{Type: "string", Enum: enum, Description: s.typeComment(t)} })
		}
		return &schema{Type: "string"}
	case reflect.Pointer:
		return s.ofType(t.Elem())
	case reflect.Slice:
		return &schema{Type: "array", Items: s.ofType(t.Elem())}
	case reflect.Map:
		return &schema{Type: "object", Values: s.ofType(t.Elem())}
	case reflect.Struct:
		return s.ofStruct(t)
	}
	s.errs = append(s.errs, fmt.Errorf("type %v has no schema: add a case to internal/schema/openapi/describe/schemas.go", t))
	return &schema{}
}

// ref refers to a named schema, which define fills in on first use.
func (s *schemas) ref(name string, define func(*schema)) *schema {
	if s.named[name] == nil {
		s.named[name] = &schema{}
		define(s.named[name])
	}
	return &schema{Ref: refPrefix + name}
}

func (s *schemas) ofStruct(t reflect.Type) *schema {
	name, description := t.Name(), ""
	if baseName(t) == "List" {
		item := t.Field(0).Type.Elem().Name()
		name, description = item+"List", "A list of "+item+" objects."
	}
	return s.ref(name, func(out *schema) {
		out.Type, out.Description = "object", cmp.Or(description, s.typeComment(t))
		s.addFields(out, t)
	})
}

func (s *schemas) typeComment(t reflect.Type) string {
	comment := s.source.typeComment(baseName(t))
	if comment == "" {
		s.errs = append(s.errs, fmt.Errorf("type %v is not described: declare it in package api with a doc comment, then run make reference", t))
	}
	return comment
}

// lists are the fields that hold several values of their enumeration, and others, separated by commas.
var lists = []string{"TrafficList.By"}

// addFields adds the fields of t to out, including those of embedded structs.
func (s *schemas) addFields(out *schema, t reflect.Type) {
	for f := range t.Fields() {
		key, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		if key == "-" || !f.IsExported() {
			continue
		}
		if f.Anonymous && key == "" {
			s.addFields(out, f.Type)
			continue
		}
		field, id := s.ofType(f.Type), baseName(t)+"."+f.Name
		if slices.Contains(lists, id) {
			field = s.ofType(reflect.TypeFor[string]())
		}
		field.Enum = values[id]
		omitted := strings.Contains(options, "omit")
		if !omitted && !slices.Contains(optional, id) {
			out.Required = append(out.Required, key)
		}
		if k := f.Type.Kind(); !omitted && !slices.Contains(neverNull, id) && (k == reflect.Pointer || k == reflect.Slice || k == reflect.Map) {
			field = orNull(field)
		}
		field.Description = s.source.fieldComment(baseName(t), f.Name)
		out.Properties = append(out.Properties, member[*schema]{key, field})
	}
}

func orNull(s *schema) *schema {
	if s.Ref != "" {
		return &schema{OneOf: []*schema{s, {Type: "null"}}}
	}
	if name, ok := s.Type.(string); ok {
		s.Type = []string{name, "null"}
	}
	return s
}

// baseName returns the name of t without its type arguments.
func baseName(t reflect.Type) string {
	name, _, _ := strings.Cut(t.Name(), "[")
	return name
}
