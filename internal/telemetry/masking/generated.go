package masking

import (
	"strings"

	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// This file has the second step of masking a series: the keys in the path of a call, and in headers.

// LabelEndpoint has the endpoint of a stock KrakenD's call, whose label http_route is then a url_pattern.
const LabelEndpoint = "krakend_endpoint_route"

// A callKind says which label of a series has a url_pattern, besides those that always have one.
type callKind struct{ inRoute, inSpanName bool }

func callKindOf(label func(name string) string) callKind {
	return callKind{label(LabelEndpoint) != "", label("krakend_stage") == backendStage}
}

// generated masks the value of a label.
func generated(name, value string, of callKind) string {
	switch {
	case name == "http_route" && of.inRoute, name == "span_name" && of.inSpanName, name == "url_template", name == attrClient:
		return redact.CallPattern(value)
	case strings.Contains(name, "header") && redact.PlaceOf(name).IsHeader():
		return redact.HeaderValue(name, value)
	}
	return value
}

// AnyLabel masks the value of a label whose series is not known. It can take an endpoint for a url_pattern.
func AnyLabel(name, value string) string {
	return generated(name, Label(name, value), callKind{true, true})
}

func labelOf(attribute string) string { return strings.ReplaceAll(attribute, ".", "_") }

// withoutGenerated takes the second step for attributes.
func (s *Series) withoutGenerated(attrs wire.PointAttrs) wire.PointAttrs {
	label := func(name string) string {
		for a := range attrs.All() {
			if labelOf(a.Key) == name {
				return a.Value.View()
			}
		}
		return ""
	}
	of := callKindOf(label)
	return s.edited(attrs, label(LabelVariant), func(a wire.Attr) (wire.Value, bool) {
		return editTexts(a.Value, func(text string) string { return generated(labelOf(a.Key), text, of) })
	})
}
