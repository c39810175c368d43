// Package spec has the terms in which a route describes its parameters, its body and its
// responses. Package describe turns them into OpenAPI.
package spec

// Operation is all that the description says about a route. See feature.Route for the fields.
type Operation struct {
	Pattern string
	Role    string // empty if the route is open to all
	Right   string

	ID, Tag, Summary, Command, Details string

	Params    []Param
	Body      Content
	Responses []Response
	Errors    []int
}

// NoCommand is the command of a route that is meant for browsers or other programs.
const NoCommand = "–"

// Schema is the JSON Schema of a parameter, or of a body that has no Go type.
type Schema struct {
	Type    string  `json:"type,omitempty"`
	Format  string  `json:"format,omitempty"`
	Enum    []any   `json:"enum,omitempty"`
	Default any     `json:"default,omitempty"`
	Minimum any     `json:"minimum,omitempty"`
	Maximum any     `json:"maximum,omitempty"`
	Items   *Schema `json:"items,omitempty"`
	Values  *Schema `json:"additionalProperties,omitempty"`
}

// Common schemas.
var (
	Text     = &Schema{Type: "string"}
	Boolean  = &Schema{Type: "boolean"}
	Number   = &Schema{Type: "integer", Format: "int64", Minimum: 0}
	Binary   = &Schema{Type: "string", Format: "binary"}
	Anything = &Schema{}
	Document = &Schema{Type: "object", Values: Anything}
)

// OneOf is a string with the given values, of which the first is the default.
func OneOf(values ...any) *Schema { return &Schema{Type: "string", Enum: values, Default: values[0]} }

// Param is a parameter in the form of OpenAPI.
type Param struct {
	Name        string  `json:"name"`
	In          string  `json:"in"`
	Description string  `json:"description"`
	Required    bool    `json:"required,omitempty"`
	Schema      *Schema `json:"schema"`
}

// Path describes a wildcard. A pattern that ends in a slash has the wildcard "path" there.
func Path(name string, s *Schema, description string) Param {
	return Param{Name: name, In: "path", Description: description, Required: true, Schema: s}
}

// Query describes a parameter of the query.
func Query(name string, s *Schema, description string) Param {
	return Param{Name: name, In: "query", Description: description, Schema: s}
}

// Header describes a header of the request.
func Header(name, description string) Param {
	return Param{Name: name, In: "header", Description: description, Schema: Text}
}

// Required returns p as a required parameter.
func Required(p Param) Param {
	p.Required = true
	return p
}

// Limit describes the parameter that bounds a list.
func Limit(byDefault, most int) Param {
	return Query("limit", &Schema{Type: "integer", Default: byDefault, Minimum: 1, Maximum: most}, "The maximum number of items.")
}

// Content maps media types to a value of the body's Go type, or to a *Schema.
type Content map[string]any

// JSON is content of the type of v.
func JSON(v any) Content { return Content{"application/json": v} }

// Form is the content of an HTML form.
var Form = Content{"application/x-www-form-urlencoded": Document}

// Response describes a response that is no error.
type Response struct {
	Status  int
	Text    string
	Content Content
	ETag    bool // it has that header
}

// OK is the status 200 with JSON of the type of v.
func OK(v any) []Response { return OKAs("application/json", v) }

// OKAs is OK for another media type.
func OKAs(mediaType string, v any) []Response {
	return []Response{{Status: 200, Text: "Success.", Content: Content{mediaType: v}}}
}

// Created is the status 201 with JSON of the type of v.
func Created(v any) []Response { return []Response{{Status: 201, Text: "Created.", Content: JSON(v)}} }

// Foreign is for APIs that other projects define, including their parameters and errors.
var Foreign = OKAs("*/*", Anything)
